package settings

import (
	"errors"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/syntax"
)

// sections are the mappings of agent.yaml that have fixed keys. The first is the top level.
var sections = [][]string{nil, {"rotation"}, {"rotation", "health_url"}, {"rotation", "haproxy"}, {"restarts"}, {"standalone"}}

// explainMisplaced says where an unknown key belongs, if another section reads it.
func explainMisplaced(err error) error {
	unknown, ok := errors.AsType[*syntax.UnknownFieldError](err)
	if !ok {
		return err
	}
	for _, path := range sections {
		n := &syntax.Node{}
		for _, key := range slices.Backward(append(slices.Clip(path), unknown.Field.Key)) {
			n = &syntax.Node{Kind: syntax.Mapping, Fields: []syntax.Field{{Key: key, Value: n}}}
		}
		if _, refused := errors.AsType[*syntax.UnknownFieldError](n.EachField(New(new(string), new(string)).readers())); refused {
			continue
		}
		unknown.Hint = "move it under " + strings.Join(path, ".")
		if path == nil {
			unknown.Hint = "move it to the top level"
		}
		break
	}
	return err
}
