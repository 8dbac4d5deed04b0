package policy

import (
	"errors"
	"fmt"

	"github.com/afloat-project/afloat/internal/base/syntax"
)

// Error says where a policy is wrong.
type Error struct {
	Line, Column int // from 1; 0 when the place is not known
	Msg          string
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return "policy: " + e.Msg
	}
	return fmt.Sprintf("policy: line %d, column %d: %s", e.Line, e.Column, e.Msg)
}

// text is a scalar with its place.
type text struct {
	s      string
	at     *syntax.Position
	stored bool // from a stored policy, which keeps its meaning even where that is ambiguous
}

// part is a part of the text, at its place.
func (t text) part(s string) text { return text{s: s, at: t.at, stored: t.stored} }

func (t text) errorf(format string, args ...any) error {
	e := &Error{Msg: fmt.Sprintf(format, args...)}
	if t.at != nil {
		e.Line, e.Column = t.at.Line, t.at.Column
	}
	return e
}

// located turns the decoder's errors into *Error.
func located(err error) error {
	if _, ok := errors.AsType[*Error](err); ok {
		return err
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return &Error{Line: e.Line, Column: e.Column, Msg: e.Msg}
	}
	return &Error{Msg: err.Error()}
}
