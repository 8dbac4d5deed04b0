package power

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Load is people and hosts that have a server do things, and take down what it has
// acknowledged. It goes on from server to server.
type Load struct {
	t      *testing.T
	dir    string
	key    ed25519.PrivateKey // the publisher's
	ledger Ledger
	count  atomic.Int64 // names things
}

func newLoad(t *testing.T) *Load {
	t.Helper()
	l := &Load{t: t, dir: t.TempDir()}
	var err error
	_, l.key, err = ed25519.GenerateKey(nil)
	check(t, err)
	_, public, err := bundle.EncodeKeys(l.key)
	check(t, err)
	check(t, os.WriteFile(l.publisher(), public, 0o600))
	return l
}

func (l *Load) publisher() string { return filepath.Join(l.dir, "publisher.pub") }

func (l *Load) name(kind string) string { return fmt.Sprintf("%s_%d", kind, l.count.Add(1)) }

// run has people at work for a while, until the power goes. It says what the disk
// had been told by then.
func (l *Load) run(s *Server, d time.Duration) int {
	l.t.Helper()
	first := &person{Load: l, on: s}
	first.tidy()
	check(l.t, first.failed)
	var working sync.WaitGroup
	over := make(chan struct{})
	for _, work := range []func(*person){(*person).hosts, (*person).hosts, (*person).hosts, (*person).keys, (*person).rollouts} {
		working.Go(func() {
			p := &person{Load: l, on: s}
			for p.failed == nil {
				work(p)
			}
			select {
			case <-over:
			default:
				l.t.Errorf("refused before the power went: %v", p.failed)
			}
		})
	}
	<-time.After(d)
	close(over)
	told := s.off(l.t)
	working.Wait()
	return told
}

// person does one thing after the other on a server, until one fails: then the rest
// does nothing.
type person struct {
	*Load
	on     *Server
	failed error
}

// post asks for something that may change these facts.
func (p *person) post(path string, in, out any, facts ...*Fact) {
	if p.failed != nil {
		return
	}
	p.ledger.end(facts...)
	p.failed = p.on.post(path, in, out)
}

// knows notes what the server has just acknowledged. It must be on its audit trail, too.
func (p *person) knows(what, entry string, holds func(*Seen) bool) *Fact {
	if p.failed != nil {
		return nil
	}
	p.ledger.note("audit of "+entry, func(s *Seen) bool { return s.Trail[entry] })
	return p.ledger.note(what, holds)
}

// What facts are called that the power may leave half way.
const (
	isStopped = " stopped everything"
	ofRollout = " of rollout "
)

// tidy ends what was half way when the power went.
func (p *person) tidy() {
	var now api.Status
	var rollouts []api.Rollout
	if p.failed = errors.Join(p.on.get(api.PathStatus, &now), p.on.get(api.PathRollouts, &rollouts)); p.failed != nil {
		return
	}
	if now.Stopped != "" {
		p.post(api.PathResume, api.StopRequest{Reason: "the power is back"}, nil, p.ledger.about(isStopped)...)
	}
	for _, r := range rollouts {
		if r.State == "running" || r.State == "paused" {
			p.post(api.PathRolloutDo, api.ControlRolloutRequest{ID: r.ID, Verb: api.VerbAbort, Reason: "the power is back"}, nil, p.ledger.about(ofRollout+r.ID)...)
		}
	}
}

// hosts lets one in, labels it, and shuts it out again.
func (p *person) hosts() {
	var made api.CreatedToken
	p.post(api.PathTokens, api.CreateTokenRequest{Mode: api.ModeAct}, &made)
	valid := p.knows("token "+made.ID, "token.create "+made.ID, func(s *Seen) bool { return s.Tokens[made.ID] == "valid" })
	id := p.join(made, p.name("host"), valid)
	p.knows("use of token "+made.ID, "host.join token "+made.ID, func(s *Seen) bool { return s.Tokens[made.ID] == "used up" })
	joined := p.knows("host "+string(id), "host.join token "+made.ID, func(s *Seen) bool { return s.Hosts[id].ID == string(id) })
	var labelled *Fact
	for range 3 {
		rack := p.name("rack")
		p.post(api.PathHostLabel, api.LabelRequest{Host: string(id), LabelChange: api.LabelChange{Set: fleet.Labels{"rack": rack}}}, nil, labelled)
		labelled = p.knows("label of host "+string(id), "host.label "+string(id), func(s *Seen) bool { return s.Hosts[id].Labels["rack"] == rack })
	}
	p.post(api.PathHostRevoke, api.RevokeHostRequest{ID: string(id)}, nil, joined, labelled)
	p.knows("revocation of host "+string(id), "host.revoke "+string(id), func(s *Seen) bool { return s.Hosts[id].ID == "" })
}

// join is what an agent does first.
func (p *person) join(made api.CreatedToken, name string, facts ...*Fact) fleet.HostID {
	if p.failed != nil {
		return ""
	}
	p.ledger.end(facts...)
	id, err := agent.Join(context.Background(), agent.JoinOptions{Folder: p.folder(name), Server: made.Server, Token: made.Token,
		PublisherKey: p.publisher(), Settings: agent.Settings{Name: name, Ceiling: fleet.ModeAct}})
	p.failed = err
	return id.Host
}

func (l *Load) folder(name string) agent.Folder {
	return agent.Folder{State: filepath.Join(l.dir, name, "state"), Config: filepath.Join(l.dir, name, "etc")}
}

// keys makes one for an operator elsewhere, and takes it back.
func (p *person) keys() {
	var made api.CreatedKey
	p.post(api.PathAccess, api.CreateKeyRequest{Name: p.name("key"), Role: "viewer"}, &made)
	valid := p.knows("key "+made.ID, "access.create "+made.ID, func(s *Seen) bool { return s.Access[made.ID] == "valid" })
	p.post(api.PathAccessEnd, api.IDRequest{ID: made.ID}, nil, valid)
	p.knows("revocation of key "+made.ID, "access.revoke "+made.ID, func(s *Seen) bool { return s.Access[made.ID] == "revoked" })
}

// rollouts adds a live patch, rolls it out, aborts that, withdraws the patch, and
// stops everything for a moment.
func (p *person) rollouts() {
	name := p.name("fix")
	digest := p.bundle(name)
	present := p.knows("bundle "+name, "bundle.add "+string(digest), func(s *Seen) bool { return s.Bundles[digest] == "present" })
	var r api.Rollout
	p.post(api.PathRollouts, api.StartRolloutRequest{Policy: fmt.Sprintf("name: %s\ntarget: {live: %s}\nwaves: [{size: 100%%}]\n", name, name)}, &r)
	p.knows("start of "+r.ID, "rollout.start "+r.ID, func(s *Seen) bool { return s.Rollouts[r.ID] != "" })
	p.command(r.ID, name)
	p.post(api.PathWithdraw, api.IDRequest{ID: string(digest), Reason: name}, nil, present)
	p.knows("withdrawal of bundle "+name, "bundle.withdraw "+string(digest), func(s *Seen) bool { return s.Bundles[digest] == "withdrawn" })
	p.post(api.PathStop, api.StopRequest{Reason: name}, nil)
	stopped := p.knows(name+isStopped, "fleet.stop "+name, func(s *Seen) bool { return strings.HasSuffix(s.Stopped, name) })
	p.post(api.PathResume, api.StopRequest{Reason: name}, nil, stopped)
	p.knows("going on after "+name, "fleet.resume "+name, func(s *Seen) bool { return !strings.HasSuffix(s.Stopped, name) })
}

// bundle adds a live patch for the agents' kernel to the catalog.
func (p *person) bundle(name string) bundle.Digest {
	if p.failed != nil {
		return ""
	}
	module := agenttest.ModuleOf(name)
	file, err := bundle.Seal(p.key, bundle.Manifest{Kind: bundle.KindLive, Name: name, Module: module, Kernel: agenttest.DefaultID(), Replace: true},
		agenttest.Module{Name: module}.Bytes())
	if err == nil {
		err = p.on.call(http.MethodPost, api.PathBundles, file, nil)
	}
	p.failed = err
	return bundle.DigestOf(file)
}

// command changes a rollout's state until it is over.
func (p *person) command(id, reason string) {
	var is *Fact
	for _, step := range []struct {
		verb api.RolloutVerb
		to   []string
	}{
		{api.VerbPause, []string{"paused"}},
		{api.VerbResume, []string{"running", "complete"}},
		{api.VerbAbort, []string{"aborted", "reverting", "reverted"}}, // the last two when its live patch is withdrawn
	} {
		p.post(api.PathRolloutDo, api.ControlRolloutRequest{ID: id, Verb: step.verb, Reason: reason}, nil, is)
		is = p.knows(string(step.verb)+ofRollout+id, fmt.Sprintf("rollout.%s %s", step.verb, id),
			func(s *Seen) bool { return slices.Contains(step.to, s.Rollouts[id]) })
	}
}

// agents lets hosts join that go on whatever becomes of their server.
func (l *Load) agents(s *Server, n int) {
	l.t.Helper()
	p := &person{Load: l, on: s}
	var made api.CreatedToken
	p.post(api.PathTokens, api.CreateTokenRequest{Mode: api.ModeAct, Uses: n}, &made)
	for range n {
		name := p.name("agent")
		p.join(made, name)
		check(l.t, p.failed)
		l.agent(name)
	}
}

// agent runs a host that has joined until the test ends.
func (l *Load) agent(name string) {
	l.t.Helper()
	kernel, err := agenttest.NewKernel(filepath.Join(l.dir, name, "kernel"))
	check(l.t, err)
	daemon, err := agent.New(agent.Options{Folder: l.folder(name), Kernel: kernel, Machine: kernel, Crash: kernel, Log: slog.New(slog.DiscardHandler),
		Limits: converge.Limits{Stall: 10 * time.Second, Proven: 500 * time.Millisecond},
		Timing: agent.Timing{Orders: time.Second, Beat: 500 * time.Millisecond, Look: 50 * time.Millisecond, Ack: 2 * time.Second}})
	check(l.t, err)
	ctx, stop := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() {
		if err := daemon.Run(ctx); err != nil {
			l.t.Error(err)
		}
	})
	l.t.Cleanup(func() { stop(); run.Wait() })
}
