package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const oneDay = 24 * time.Hour

// The run begins on a Saturday. nginx is fixed on day 8, and has another new version on day 18.
// The fix does not wait for its minimum age, because hosts have needed it for more than twice that.
func TestWeeksOfAStandingPolicy(t *testing.T) {
	const policy = "name: web\ntarget: {packages: [nginx]}\npackages: {minAge: 7d}\nschedule: Tue 09:00\nunavailable: 20%\n"
	res, w := playPackages(t, Options{Policy: policy, Horizon: 26 * oneDay}, "bad-package", "server-crash@239h+2h")
	var got []string
	for _, run := range res.Runs {
		got = append(got, fmt.Sprintf("%dd %s %s %d", run.At/oneDay, run.Rollout, run.Phase, run.Hosts))
	}
	if want := "3d r1 reverted 2, 10d r2 complete 20, 17d   0, 24d   0"; strings.Join(got, ", ") != want {
		t.Fatalf("got %+v, want %s", res.Runs, want)
	}
	if why := res.Runs[3].Reason; !strings.Contains(why, "nginx=1.2-1: first seen less than 7d ago") {
		t.Errorf("the last week was skipped because: %s", why)
	}
	if res.Running != 20 || installedOf(w, "nginx")["1.1-1"] != 20 {
		t.Errorf("%d hosts have the last set: %v", res.Running, installedOf(w, "nginx"))
	}
}

func TestContinuousPolicyFollowsTheArchive(t *testing.T) {
	const policy = "name: all\ntarget: {packages: all}\nschedule: continuous\nunavailable: 20%\n"
	res, w := playPackages(t, Options{Policy: policy, Horizon: 3 * oneDay})
	if len(res.Runs) != 3 || installedOf(w, "libc6")["1.1-1"] != 20 {
		t.Errorf("runs: %+v, libc6: %v", res.Runs, installedOf(w, "libc6"))
	}
}

func TestScheduleWithoutARun(t *testing.T) {
	_, err := Run(Options{Policy: "name: x\ntarget: {packages: all}\nschedule: Tue 09:00\n", Fleet: Generated(3), Horizon: oneDay})
	if err == nil || !strings.Contains(err.Error(), "no scheduled time") {
		t.Errorf("got %v", err)
	}
}

func TestFeedPolicy(t *testing.T) {
	const policy = "name: x\ntarget: {live: latest, feed: main}\nschedule: continuous\nfeed: {minAge: 2d}\nwaves: [{size: 1, soak: 10m}, {size: 100%, soak: 10m}]\n"
	res, err := Run(Options{Policy: policy, Fleet: Generated(5), Horizon: 3 * time.Hour})
	if err != nil || len(res.Runs) != 1 || res.Running != 5 {
		t.Errorf("%v, %+v", err, res)
	}
}
