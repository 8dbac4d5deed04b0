package replace

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Program is the path of the owner's program.
type Program string

// What it is called for.
const (
	create  = "create"  // make a machine that replaces a host
	retire  = "retire"  // take the replaced host away
	discard = "discard" // take away the machine that was made, as the host stays
)

// Host is the one that is replaced.
type Host struct {
	ID     fleet.HostID `json:"id"`
	Name   string       `json:"name"`
	Labels fleet.Labels `json:"labels,omitempty"`
}

// Request is what the program reads.
type Request struct {
	// ID is the same each time that this replacement is asked for: there is one machine to it.
	ID    string `json:"request"`
	Image string `json:"image"` // what the new machine is made from
	Host  Host   `json:"host"`
	// Join lets the new machine's agent join; only for create.
	Join *Join `json:"join,omitempty"`
}

// Join are the arguments of `afloat-agent join`.
type Join struct {
	Server string `json:"server"`
	Token  string `json:"token"` // good for one host
}

// Machine is what create answers.
type Machine struct {
	Name string `json:"machine"` // for people
	// HAProxy are the places where work is shared out to the old machine and the new one.
	HAProxy []Pair `json:"haproxy,omitempty"`
}

// Pair is both machines in one backend.
type Pair struct {
	Socket  string `json:"socket"` // a path or HOST:PORT, where that HAProxy takes commands
	Backend string `json:"backend"`
	Old     string `json:"old"`
	New     string `json:"new"`
}

// Servers are both as package drain knows them.
func (p Pair) Servers() (old, fresh drain.Server) {
	return drain.Server{Socket: p.Socket, Backend: p.Backend, Name: p.Old}, drain.Server{Socket: p.Socket, Backend: p.Backend, Name: p.New}
}

const (
	// limit is how long a call may take: machines take minutes to make.
	limit    = 30 * time.Minute
	maxPairs = 64
)

// Create has a machine made, or finds the one that was made for this request.
func (p Program) Create(ctx context.Context, r Request) (Machine, error) {
	var m Machine
	if err := p.call(ctx, create, r, &m); err != nil {
		return m, err
	}
	return m, m.check()
}

// Retire takes the replaced host away. It is gone already if that is asked again.
func (p Program) Retire(ctx context.Context, r Request) error { return p.call(ctx, retire, r, nil) }

// Discard takes the new machine away, if there is one.
func (p Program) Discard(ctx context.Context, r Request) error { return p.call(ctx, discard, r, nil) }

func (m Machine) check() error {
	if m.Name == "" {
		return errors.New("the provider's response to create has no machine name")
	}
	if len(m.HAProxy) > maxPairs {
		return fmt.Errorf("the provider's response lists %d HAProxy entries (limit: %d)", len(m.HAProxy), maxPairs)
	}
	for _, pair := range m.HAProxy {
		if err := errors.Join(drain.CheckServer(pair.Socket, pair.Backend, pair.Old), drain.CheckServer(pair.Socket, pair.Backend, pair.New)); err != nil {
			return fmt.Errorf("the provider's response to create: %w", err)
		}
		if pair.Old == pair.New {
			return fmt.Errorf("the provider's response to create uses HAProxy server %s/%s for both the old and the new machine", pair.Backend, pair.New)
		}
	}
	return nil
}

// call runs the program. out is nil if it need not answer.
func (p Program) call(ctx context.Context, what string, in, out any) error {
	if err := hook.Executable(string(p)); err != nil {
		return err
	}
	question, err := json.Marshal(in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %s", humanize.Duration(limit)))
	defer cancel()
	var answer hook.Answer
	cmd := subprocess.Command{Args: []string{string(p), what}, AnyOwner: true, Stdin: bytes.NewReader(question), Stdout: &answer}
	if err := hook.Exec(ctx, cmd, new(hook.LastLine)); err != nil {
		return fmt.Errorf("provider %s %s: %w", p, what, err)
	}
	if out == nil {
		return nil
	}
	if err := answer.JSON(out); err != nil {
		return fmt.Errorf("provider %s %s: %w", p, what, err)
	}
	return nil
}
