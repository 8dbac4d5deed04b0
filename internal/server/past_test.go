package server

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// past writes into a state directory what a server leaves there that has led a
// fleet for long: hosts, and a completed rollout of a fix for each day.
type past struct {
	b     testing.TB
	s     *Server
	js    jetstream.JetStream
	now   time.Time
	state *state.State
	view  *index.View
	hosts map[fleet.HostID]*wire.Report
	ids   []fleet.HostID
	seq   uint64
	head  audit.Head
	acks  []jetstream.PubAckFuture
}

func newPast(b testing.TB, dir string, hosts, days int, archive bool, extras ...func(*past)) {
	s, err := Open(b.Context(), Config{Dir: dir, NATSListen: "127.0.0.1:0", Advertise: []string{"127.0.0.1"}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	js, err := jetstream.New(s.topology.Resources().Storage, jetstream.WithPublishAsyncMaxPending(256))
	if err != nil {
		b.Fatal(err)
	}
	p := &past{b: b, s: s, js: js, now: time.Now().Add(-time.Duration(days+1) * 25 * time.Hour), state: state.New(), view: index.NewView(),
		hosts: map[fleet.HostID]*wire.Report{}, seq: s.owner.history.Last, head: s.recorder.Head()}
	if archive {
		p.view.Archive()
	}
	for i := range hosts {
		p.enrol(i)
	}
	for day := range days {
		p.day(day)
	}
	for _, extra := range extras {
		extra(p)
	}
	p.save()
	for _, r := range p.hosts {
		p.put("$KV.AFLOAT_REPORTS."+string(r.Host), store.LastReport{At: time.Now(), Report: *r})
	}
	<-js.PublishAsyncComplete()
	for _, ack := range p.acks {
		select {
		case err := <-ack.Err():
			b.Fatal(err)
		default:
		}
	}
}

func (p *past) check(err error) {
	p.b.Helper()
	if err != nil {
		p.b.Fatal(err)
	}
}

func (p *past) put(subject string, v any) {
	data, err := json.Marshal(v)
	p.check(err)
	ack, err := p.js.PublishAsync(subject, data, jetstream.WithStallWait(time.Minute))
	p.check(err)
	p.acks = append(p.acks, ack)
}

func hostN(i int) fleet.HostID { return fleet.HostID(fmt.Sprintf("01h%023d", i)) }

func (p *past) enrol(i int) {
	id := hostN(i)
	labels := fleet.Labels{"env": "prod", "rack": fmt.Sprint("r", i%200), "service": fmt.Sprint("s", i%50)}
	p.put("$KV.AFLOAT_HOSTS."+string(id), enrol.Registration{Host: id, Name: fmt.Sprint("host-", i), NKey: string(id), Labels: labels, Mode: fleet.ModeAct, Joined: p.now})
	p.ids = append(p.ids, id)
	p.hosts[id] = &wire.Report{Version: wire.Version, Host: id, Seq: 1, Boot: "boot-" + string(id), Kernel: testKernel, Mode: fleet.ModeAct, Phase: wire.PhaseIdle}
	p.view.Enrol(id, fmt.Sprint("host-", i), labels, fleet.ModeAct)
	p.view.Report(*p.hosts[id], p.now)
}

// day brings all hosts another fix.
func (p *past) day(n int) {
	file := fmt.Appendf(nil, "fix %d", n)
	m := bundle.Manifest{Kind: bundle.KindLive, Name: fmt.Sprint("fix-", n), Kernel: testKernel, Created: p.now}
	p.check(p.s.store.AddBundle(p.b.Context(), store.CatalogEntry{Digest: bundle.DigestOf(file), Manifest: m, State: store.BundlePresent, Added: p.now}, file))
	p.view.Bundle(bundle.DigestOf(file), m, false)
	p.now = p.now.Add(25 * time.Hour)
	p.hear()
	r, err := command.Do(p.state, p.view.Inventory, state.Command{Verb: state.Start, By: "op",
		Policy: fmt.Sprintf("name: day-%d\ntarget: {live: fix-%d}\nwaves: [{size: 1%%, soak: 1m}, {size: 100%%, soak: 1m}]\n", n, n)}, p.now)
	p.check(err)
	p.commit(r)
	for range 60 {
		p.turn()
		if p.state.Rollout(r.Command.Rollout).Phase == rollout.PhaseComplete {
			return
		}
		p.now = p.now.Add(70 * time.Second)
		p.hear()
	}
	p.b.Fatalf("rollout %s does not end: %+v", r.Command.Rollout, p.state.Rollout(r.Command.Rollout))
}

func (p *past) hear() {
	for _, id := range p.ids {
		p.view.Heard(id, p.now)
	}
}

func (p *past) turn() {
	for {
		r := control.Decide(p.state, p.view, p.now)
		if r.Empty() {
			return
		}
		p.commit(r)
	}
}

// commit stores a decision, and hosts do at once what it says.
func (p *past) commit(r state.Record) {
	for _, id := range r.Retires {
		p.put("afloat.archive."+id, explain.Final(p.state, id))
	}
	p.seq++
	p.put("afloat.log.events", store.Event{Epoch: p.s.lease.Epoch(), At: r.At, Record: &r})
	for _, e := range auditlog.EntriesOf(p.seq, r) {
		e.When = r.At
		rec, err := audit.Chain(p.head, e)
		p.check(err)
		p.head = rec.Head()
		p.put("afloat.log.audit", rec)
	}
	p.check(p.state.Apply(r))
	for _, id := range r.Hosts() {
		d, is := p.state.Desired(id), p.hosts[id]
		if is.Generation < d.Generation {
			is.Seq++
			is.Generation, is.Phase, is.Live = d.Generation, wire.PhaseApplied, []wire.LivePatch{{Name: "afloat", Enabled: true, Bundle: d.Live}}
			p.view.Report(*is, p.now)
		}
	}
}

// save leaves a few hundred events behind the snapshot, as a server does.
func (p *past) save() {
	data, err := p.state.Snapshot()
	p.check(err)
	p.check(p.s.store.SaveSnapshot(p.b.Context(), store.Snapshot{Seq: p.seq, Data: data}, 0))
}

// TestRetiredRolloutsAreRead: a server retires what an earlier one had kept; that
// is still shown, and its id is not given again.
func TestRetiredRolloutsAreRead(t *testing.T) {
	dir := t.TempDir()
	newPast(t, dir, 3, 5, false)
	s := start(t, dir, nil)
	for left := 5; left > 3; { // hosts may go back to the two before the last
		all, err := s.Rollouts(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		left = len(all)
	}
	page, next, err := s.Retired(t.Context(), 0)
	if err != nil || next != 0 || len(page) != 2 || page[0].ID != "r2" || page[1].ID != "r1" {
		t.Fatalf("retired: %+v, next %d, %v", page, next, err)
	}
	st, _, err := s.Rollout(t.Context(), "r1")
	if err != nil || st.Phase != rollout.PhaseComplete || st.Tally.Have != 3 || st.Name != "day-0" {
		t.Errorf("status of r1: %+v, %v", st, err)
	}
	_, err = s.Command(t.Context(), operator, state.Command{Verb: state.Revert, Rollout: "r1"})
	if err == nil || !strings.Contains(err.Error(), "is retired") {
		t.Errorf("revert of r1: %v", err)
	}
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start,
		Policy: "name: again\ntarget: {live: fix-4}\nwaves: [{size: 100%}]\n"})
	if err != nil || id != "r6" {
		t.Errorf("the next rollout is %q, %v", id, err)
	}
}

// TestLeaveFleet leaves the state directory of a server with many hosts, for whoever starts one on it.
func TestLeaveFleet(t *testing.T) {
	dir, hosts := os.Getenv("AFLOAT_FLEET"), 0
	if dir == "" {
		t.Skip("only make bench-web runs it")
	}
	if _, err := fmt.Sscan(os.Getenv("AFLOAT_HOSTS"), &hosts); err != nil {
		t.Fatal(err)
	}
	newPast(t, dir, hosts, 1, true, (*past).addUpdates, (*past).addCVEs)
}

// TestPastServer is the server that BenchmarkHistory starts in a process of its
// own, over the state directory that it made.
func TestPastServer(t *testing.T) {
	dir := os.Getenv("AFLOAT_PAST")
	if dir == "" {
		t.Skip("only BenchmarkHistory runs it")
	}
	began := time.Now()
	s := start(t, dir, func(c *Config) { c.Log = slog.New(slog.DiscardHandler) })
	took := time.Since(began)
	if err := tell(t.Context(), s.Server, func(o *owner) {
		runtime.LockOSThread() // so that what the owner takes can be told apart
		for _, id := range o.view.Hosts() {
			o.view.Heard(id, time.Now())
		}
		o.dirty = true
	}); err != nil {
		t.Fatal(err)
	}
	s.joins(t, 0) // the first one after a start finds nothing prepared
	var blocked []time.Duration
	for i := range 9 {
		blocked = append(blocked, s.joins(t, i+1))
	}
	slices.Sort(blocked)
	runtime.GC() // pools are emptied by the second one
	debug.FreeOSMemory()
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	var size, resident, fromFiles int
	if _, err := fmt.Sscan(string(statm), &size, &resident, &fromFiles); err != nil {
		t.Fatal(err)
	}
	page := float64(os.Getpagesize()) / 1e6
	fmt.Printf("figures %f %f %f %f\n", took.Seconds(), blocked[len(blocked)-1].Seconds()*1e3, float64(resident)*page, float64(resident-fromFiles)*page)
}

// joins lets a host join, report, and get what the others have. It returns how
// much time that took of the goroutine that answers everybody.
func (s *Server) joins(t *testing.T, i int) time.Duration {
	id := hostN(1_000_000 + i)
	var before, after time.Duration
	err := tell(t.Context(), s, func(o *owner) {
		before = threadTime(t)
		o.hosts.Set(enrol.Registration{Host: id, Name: "late", Labels: fleet.Labels{"env": "prod"}, Mode: fleet.ModeAct})
		o.hosts.Heard(id, wire.Report{Version: wire.Version, Host: id, Seq: 1, Boot: "b", Kernel: testKernel, Mode: fleet.ModeAct, Phase: wire.PhaseIdle}, time.Now())
	})
	for until := time.Now().Add(time.Second); err == nil && time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
		err = tell(t.Context(), s, func(*owner) { after = threadTime(t) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return after - before
}

func threadTime(t *testing.T) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_THREAD, &u); err != nil {
		t.Error(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

type figures struct{ start, join, memory, anonymous float64 }

func figuresOf(b *testing.B, dir string) (f figures) {
	cmd := exec.Command(os.Args[0], "-test.run", "^TestPastServer$", "-test.v")
	cmd.Env = append(os.Environ(), "AFLOAT_PAST="+dir)
	out, err := cmd.CombinedOutput()
	_, line, found := strings.Cut(string(out), "figures ")
	if err != nil || !found {
		b.Fatalf("%v: %s", err, out)
	}
	if _, err := fmt.Sscan(line, &f.start, &f.join, &f.memory, &f.anonymous); err != nil {
		b.Fatal(err)
	}
	return f
}

// BenchmarkHistory: what 500 completed rollouts cost a server with 10,000 hosts,
// beside one whose hosts have had their first.
func BenchmarkHistory(b *testing.B) {
	hosts, days := 10_000, 500
	if text := os.Getenv("AFLOAT_HISTORY"); text != "" { // "500 1000": a smaller one
		if _, err := fmt.Sscan(text, &days, &hosts); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		fresh, old := b.TempDir(), b.TempDir()
		newPast(b, fresh, hosts, 1, true)
		newPast(b, old, hosts, days, true)
		f, o := figuresOf(b, fresh), figuresOf(b, old)
		fmt.Printf("bench history_start_fresh %.2f s\nbench history_start %.2f s\n", f.start, o.start)
		fmt.Printf("bench history_join_fresh %.2f ms\nbench history_join %.2f ms\n", f.join, o.join)
		fmt.Printf("bench history_memory_fresh %.0f MB\nbench history_memory %.0f MB\nbench history_memory_ratio %.2f x\n", f.memory, o.memory, o.memory/f.memory)
		fmt.Printf("bench history_anonymous_fresh %.0f MB\nbench history_anonymous %.0f MB\n", f.anonymous, o.anonymous) // without the program's own file
	}
}
