package browser

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/test/nextstep"
)

// TestHostJobs does the jobs that concern one host or one run, each in three clicks from its page.
func TestHostJobs(t *testing.T) {
	t.Parallel()
	o := operator{demo: startDemo(t), screen: desktop}
	o.tab = o.demo.signIn(t)
	for _, job := range []struct {
		name, page string
		do         func(operator)
	}{
		{"fix not offered", "/hosts/web-7", operator.updateWithoutOffer},
		{"update", "/hosts/cache-10", operator.updateHost},
		{"reboot", "/hosts/web-8", operator.rebootHost},
		{"pause", "/hosts/web-9", operator.pauseHost},
		{"resume", "/hosts/web-9", operator.resumeHost},
		{"skip", "/", operator.skipRun},
	} {
		t.Run(job.name, func(t *testing.T) {
			o.in(t).open(job.page)
			job.do(o)
			if o.clicks > maxClicks {
				t.Errorf("the job takes %d clicks, and the limit is %d", o.clicks, maxClicks)
			}
		})
	}
}

func (o operator) updateWithoutOffer() {
	o.follow("#head", "Update")
	o.sees("#effects", "its package sources do not offer curl")
}

func (o operator) updateHost() {
	o.follow("#head", "Update")
	o.sees("h1", "Update cache-10 now?")
	o.sees("#effects", "With the safeguards of")
	o.look("host-update")
	o.follow("main form", "Update now")
	o.sees("h1", "fix-security")
	o.shows("cache-10", "rollout", "status", "--verbose", "fix-security")
}

func (o operator) rebootHost() {
	o.follow("#head", "Reboot")
	if hosts := o.texts("#effects .figure"); !slices.Equal(hosts, []string{"1"}) {
		o.Errorf("the plan counts %q hosts", hosts)
	}
	o.follow("main form", "Reboot now")
	o.sees("h1", "fix-reboot")
	o.shows("web-8", "rollout", "status", "--verbose", "fix-reboot")
}

func (o operator) pauseHost() {
	o.click("#head", "Pause")
	o.fill("#pause-reason", "<b>load test</b>")
	o.follow("#pause", "Pause")
	o.sees("#paused", "<b>load test</b>")
	o.look("host-paused")
	o.shows("paused: web-9", "status")
}

func (o operator) resumeHost() {
	o.follow("#head", "Resume")
	o.sees("#timeline", "Resumed")
	if status := o.demo.afloat("status"); strings.Contains(status, "paused: web-9") {
		o.Errorf("the host is still paused:\n%s", status)
	}
}

func (o operator) skipRun() {
	before, err := o.demo.Policy(o.Context(), "weekly-security")
	check(o.T, err)
	o.follow("#work", "weekly-security")
	o.follow("#policy-head", "Skip next run")
	o.sees("#policy-details", "Skipped")
	o.look("policy-skipped")
	after, err := o.demo.Policy(o.Context(), "weekly-security")
	if check(o.T, err); !after.Next.Equal(before.NextRuns[1]) {
		o.Errorf("the next run is at %s, want %s", after.Next, before.NextRuns[1])
	}
}

// TestNextSteps runs the steps that the troubled demo offers. One may end the cause of another, so those
// that read go first, and fixes are only planned. The demo's own status says which others are still on offer.
func TestNextSteps(t *testing.T) {
	t.Parallel()
	demo := startDemo(t)
	offered := func() []nextstep.Step {
		now, err := demo.Overview(t.Context())
		check(t, err)
		steps := nextstep.OfStatus(now)
		for _, host := range demo.hostsWithDistinctTroubles(t) {
			steps = append(steps, nextstep.OfExplanation(host, demo.afloat("host", "explain", host))...)
		}
		return nextstep.Distinct(steps)
	}
	var changing []nextstep.Step
	for _, step := range offered() {
		switch {
		case step.Reads():
			demo.runStep(t, step, step.Line())
		case step.Plans():
			demo.runStep(t, step, step.Line()+" --dry-run")
		default:
			changing = append(changing, step)
		}
	}
	if len(changing) == 0 {
		t.Error("no step changes anything")
	}
	for _, step := range changing {
		if slices.ContainsFunc(offered(), func(s nextstep.Step) bool { return s.Command == step.Command }) {
			demo.runStep(t, step, step.Line())
		}
	}
}

// hostsWithDistinctTroubles returns one host for each reason why a fix is missing.
func (s *server) hostsWithDistinctTroubles(t *testing.T) (names []string) {
	t.Helper()
	report, err := s.Needs(t.Context(), api.NeedQuery{})
	check(t, err)
	seen := map[string]bool{}
	for _, n := range report.Needs {
		if host := n.Hosts.Names[0]; !seen[n.Code] && !slices.Contains(names, host) {
			seen[n.Code], names = true, append(names, host)
		}
	}
	return names
}

func (s *server) runStep(t *testing.T, step nextstep.Step, line string) {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `afloat() { "$0" "$@"; }; `+line, program)
	cmd.Env, cmd.Stderr = append(os.Environ(), "AFLOAT_SOCKET="+s.socket), &stderr
	stdout, _ := cmd.Output() // the exit code tells
	if err := step.Judge(cmd.ProcessState.ExitCode(), string(stdout)); err != nil {
		t.Errorf("%v\n%s", err, &stderr)
	}
}
