package full

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// regressionLimit bounds one update. A search may wait for all of verify-within more than once.
const regressionLimit = 45 * time.Minute

// regressionRun is a case on a lone host or on a fleet.
type regressionRun struct {
	*fleet
	c regression
	// image is the root directory that the hosts have started from.
	image string
	// offered are the files of the hosts' archive.
	offered []string
	// server is nil for a lone host, and in a fleet until its first update. It appends its notifications to notifications.
	server        *api.Client
	notifications string
	result        regressionResult
}

// regressionResult is how an update has ended.
type regressionResult struct {
	// text is what "afloat-agent update" or "afloat rollout status" has printed as its result.
	text string
	// code and hints are those of a lone host's run.
	code  int
	hints []signals.Hint
	// held is set for a rollout that is held.
	held bool
}

func (f *fleet) regressionsScript(name string) string {
	f.Helper()
	text, err := os.ReadFile("testdata/regressions/" + name + ".sh")
	f.must(err)
	return string(text)
}

// newRegressionRun returns hosts that work, and have run the case's clients for its history.
func newRegressionRun(t *testing.T, c regression, hosts int) *regressionRun {
	t.Helper()
	r := &regressionRun{c: c}
	r.fleet, r.image = idleHosts(t, hosts, c.debian, c.imagePackages())
	r.everywhere(r.regressionsScript("install"))
	r.everywhere(c.setup)
	r.onAll(r.Hosts(), `systemctl daemon-reload
[ $# = 0 ] || systemctl enable --quiet --no-reload "$@"
for unit; do systemctl restart "$unit" || { journalctl --no-pager -n 30; exit 1; }; done`, c.units...)
	if r.wantWorking(); t.Failed() {
		t.Fatal("the case does not work before the update")
	}
	if c.clients != "" {
		r.onAll(r.Hosts(), `printf '%s\n' "$1" >/root/clients
systemd-run --quiet --unit=clients -p StandardOutput=null -p StandardError=null sh -c 'while sleep 1; do sh /root/clients; done'`, c.clients)
	}
	r.pause(c.history)
	return r
}

func (r *regressionRun) alone() bool { return len(r.Hosts()) == 1 }

// offer adds updates to the hosts' archive. It skips an unset one.
func (r *regressionRun) offer(updates ...repack) {
	r.Helper()
	for _, p := range updates {
		if p.name != "" {
			older, newer := r.repacked(r.image, r.c.debian, p)
			r.offered = slices.Concat(r.offered, older, newer)
		}
	}
	r.everywhere(r.newArchive(r.offered...).subscribe())
}

// update makes one run of the lone host, or one rollout, and sets the result.
func (r *regressionRun) update() {
	r.Helper()
	if r.alone() {
		r.result = r.updateAlone(r.Hosts()[0], r.c.watch)
		return
	}
	r.join()
	const policy = "name: security-%d\ntarget: {packages: security}\nschedule: \"Tue 09:00 UTC\"\n"
	r.awaitRollout(r.runNow(fmt.Sprintf(policy, len(r.offered)) + twoCanaries(r.c.watch)))
}

// twoCanaries returns waves that start with two single hosts, because a hint needs two changed hosts and unchanged peers.
func twoCanaries(soak time.Duration) string {
	return fmt.Sprintf("waves: [{name: canary, size: 1, soak: %[1]s}, {name: second, size: 1, soak: %[1]s}, {size: 100%%, soak: 0s}]\n", soak)
}

// runHints is the part of a lone host's run that has its hints.
type runHints struct {
	Hints []signals.Hint `json:"hints"`
}

func (f *fleet) updateAlone(h *lab.Host, watch time.Duration) regressionResult {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), regressionLimit)
	defer cancel()
	out, err := h.Exec(ctx, "afloat-agent", "update", "--watch="+watch.String())
	f.must(err)
	f.Logf("afloat-agent update exits with %d:\n%s%s", out.Code, out.Stderr, out.Stdout)
	var history struct {
		Last runHints `json:"last"`
	}
	f.must(json.Unmarshal([]byte(f.script(h, "cat /var/lib/afloat/runs.json")), &history))
	return regressionResult{text: out.Stdout, code: out.Code, hints: history.Last.Hints}
}

// join starts the server, joins the hosts to it, and waits until they report their updates.
func (r *regressionRun) join() {
	r.Helper()
	if r.server == nil {
		program := filepath.Join(r.writeFiles(map[string]string{"notify": "#!/bin/sh\ncat >>\"$0.log\"\n"}), "notify")
		r.server, r.notifications = r.startEmptyServer("--notifications=exec:"+program), program+".log"
		for _, h := range r.Hosts() {
			token, err := r.server.CreateToken(r.Context(), api.CreateTokenRequest{Mode: api.ModeAct})
			r.must(err)
			r.script(h, fmt.Sprintf("afloat-agent join --packages --server %s --token %s", token.Server, token.Token))
		}
	}
	r.soon("all hosts report their updates", func() bool {
		updates, err := r.server.Updates(r.Context(), api.UpdateQuery{})
		return err == nil && updates.Summary.NeedSecurity.Count == len(r.Hosts())
	})
}

// awaitRollout waits until a rollout has been at rest for restTime, and sets the result.
func (r *regressionRun) awaitRollout(id string) {
	r.Helper()
	var d api.RolloutDetail
	since := time.Now()
	rested := polltest.Within(regressionLimit, time.Second, func() bool {
		var err error
		d, err = r.server.Rollout(r.Context(), id)
		r.must(err)
		if !idle(d) {
			since = time.Now()
		}
		return time.Since(since) >= restTime
	})
	text, _ := r.try("rollout", "status", id) // it fails for a rollout that did
	if r.Log(text); !rested {
		r.Fatalf("rollout %s has not come to rest", id)
	}
	r.result = regressionResult{text: text, held: d.State == api.RolloutHeld}
}

// notification returns the lone host's mail, or all that the server has sent once it has sent something.
func (r *regressionRun) notification() string {
	r.Helper()
	if r.alone() {
		return r.script(r.Hosts()[0], "cat /var/mail/all")
	}
	var text []byte
	polltest.Within(90*time.Second, time.Second, func() bool {
		text, _ = os.ReadFile(r.notifications) // it is missing until then
		return len(text) > 0
	})
	return string(text)
}

func (r *regressionRun) blocks() []noiseBlock {
	r.Helper()
	if r.alone() {
		return r.blocksOn(r.Hosts()[0])
	}
	return r.serverBlocks()
}

func (r *regressionRun) sourceOf(p repack) string {
	r.Helper()
	return r.script(r.Hosts()[0], "dpkg-query --show --showformat '${source:Package}' "+p.name)
}

// hostsWith returns the names of the hosts on which an update is installed and configured.
func (r *regressionRun) hostsWith(p repack) []string {
	r.Helper()
	return namesWhere(r.Hosts(), func(h *lab.Host) bool {
		return strings.HasSuffix(r.versionOn(h, p.name), repackSuffix+" install ok installed")
	})
}

// everHad reports whether dpkg has begun to install an update on a host.
func (r *regressionRun) everHad(h *lab.Host, p repack) bool {
	r.Helper()
	return r.script(h, fmt.Sprintf(`grep -a ' upgrade %s:.*%s$' /var/log/dpkg.log || true`, p.name, repackSuffix)) != ""
}

// wantEverywhere checks that all hosts have an update, unless it is unset.
func (r *regressionRun) wantEverywhere(p repack) {
	r.Helper()
	if p.name != "" && len(r.hostsWith(p)) != len(r.Hosts()) {
		r.Errorf("only %v have the update of %s, want all hosts", r.hostsWith(p), p.name)
	}
}

func (r *regressionRun) wantWorking() {
	r.Helper()
	for _, h := range r.Hosts() {
		if err := r.becomesTrue(h, r.c.works); err != nil {
			r.Errorf("%s does not work: %v\n%s", h.Name, err, r.script(h, "journalctl --no-pager -n 30"))
		}
	}
}

// wantExitCode checks the exit code of a lone host.
func (r *regressionRun) wantExitCode(want int) {
	r.Helper()
	if r.alone() && r.result.code != want {
		r.Errorf("the exit code is %d, want %d", r.result.code, want)
	}
}

// undoneLines prints the lines of dpkg's log in which an older version replaces a newer one.
const undoneLines = `grep -a ' upgrade ' /var/log/dpkg.log | while read -r _ _ _ name from to; do
  dpkg --compare-versions "$from" le "$to" || echo "$name $from -> $to"
done`

func (r *regressionRun) wantNothingUndone() {
	r.Helper()
	r.wantExitCode(0)
	r.wantNoUndoOrBlock()
}

// wantNoUndoOrBlock also rules out an undo that a later installation has hidden.
func (r *regressionRun) wantNoUndoOrBlock() {
	r.Helper()
	for _, h := range r.Hosts() {
		if lines := r.script(h, undoneLines); lines != "" {
			r.Errorf("%s has undone updates:\n%s", h.Name, lines)
		}
	}
	if blocks := r.blocks(); len(blocks) > 0 {
		r.Errorf("updates are blocked: %+v", blocks)
	}
}

func (r *regressionRun) wantTexts(what, text string, parts ...string) {
	r.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			r.Errorf("%s does not contain %q:\n%s", what, part, text)
		}
	}
}

// wantUndoCommand checks that a text has an undo command that covers the bad update.
func (r *regressionRun) wantUndoCommand(what, text string) {
	r.Helper()
	command := fmt.Sprintf(`afloat(-agent)? undo( [\w.+=-]+)* (%s|%s)([^\w-]|$)`, regexp.QuoteMeta(r.c.bad.name), regexp.QuoteMeta(r.sourceOf(r.c.bad)))
	if !regexp.MustCompile(command).MatchString(text) {
		r.Errorf("%s has no command that undoes %s:\n%s", what, r.c.bad.name, text)
	}
}
