package full

import (
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// condition is a state of a rollout that a test waits for.
type condition struct {
	name string
	met  func(api.RolloutDetail) bool
}

var (
	complete   = inState(api.RolloutComplete)
	oneSoaking = condition{"one host is soaking", func(d api.RolloutDetail) bool { return d.Phases[string(api.HostSoaking)] == 1 }}
)

func inState(state api.RolloutState) condition {
	return condition{"the state is " + string(state), func(d api.RolloutDetail) bool { return d.State == state }}
}

// stoppedBy is met once a stop rule has held or reverted the rollout.
func stoppedBy(code string) condition {
	return condition{"rule " + code + " stops it", func(d api.RolloutDetail) bool { return slices.Contains([]string{d.Code, d.Rule, d.HoldRule}, code) }}
}

// hostFailed is met once a host has failed with a reason that contains text.
func hostFailed(text string) condition {
	return condition{"a host has failed with " + text, func(d api.RolloutDetail) bool {
		return slices.ContainsFunc(d.Members, func(h api.RolloutHost) bool { return h.Phase == api.HostFailed && strings.Contains(h.Reason, text) })
	}}
}

// mentions is met once a reason of the rollout, a wave or a host contains text.
func mentions(text string) condition {
	return condition{"a reason contains " + text, func(d api.RolloutDetail) bool { return strings.Contains(reasons(d), text) }}
}

// reasons returns all reasons in a rollout's status, one per line.
func reasons(d api.RolloutDetail) string {
	all := append([]string{d.Reason}, d.Reasons...)
	for _, w := range d.Waves {
		all = append(all, w.Reason)
	}
	for _, l := range d.Lacks {
		all = append(all, l.Reason)
	}
	for _, h := range d.Members {
		all = append(all, h.Reason)
	}
	return strings.Join(all, "\n")
}

// status returns the status of a rollout. It fails if the server does not answer.
func (f *fleet) status(id string) (d api.RolloutDetail, err error) {
	cmd := exec.CommandContext(f.Context(), "../../bin/afloat", "rollout", "status", id, "-o", "json")
	cmd.Env = f.env
	out, _ := cmd.Output() // the exit code is 3 for a rollout that has failed
	err = json.Unmarshal(out, &d)
	return d, err
}

// untilRollout polls a rollout until it meets a condition, and returns its status at that time.
// It gives up before the limit if the rollout has come to a standstill.
func (f *fleet) untilRollout(limit time.Duration, id string, want condition) api.RolloutDetail {
	f.Helper()
	var d api.RolloutDetail
	var idle standstill
	met, began := false, time.Now()
	polltest.Within(limit, 2*time.Second, func() bool {
		var err error
		d, err = f.status(id)
		met = err == nil && want.met(d)
		return met || idle.lasts(d.Rollout, time.Now())
	})
	if !met {
		status, _ := f.try("rollout", "status", id, "--verbose")
		f.Fatalf("rollout %s: gave up after %s waiting until %s:\n%s", id, time.Since(began).Round(time.Second), want.name, status)
	}
	return d
}

// decode runs a command that must succeed, and decodes its JSON output.
func decode[T any](f *fleet, args ...string) (v T) {
	f.Helper()
	if err := json.Unmarshal([]byte(f.local("", "../../bin/afloat", append(args, "-o", "json")...)), &v); err != nil {
		f.Fatalf("afloat %s: %v", strings.Join(args, " "), err)
	}
	return v
}
