package evidence

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

var (
	joined = Settings{Within: DefaultWithin, Proven: 10 * time.Minute, Drains: true}
	lone   = Settings{Within: DefaultWithin, Proven: 10 * time.Minute, Lone: true}

	failed      = verdict.Observe(verdict.UnitFailed, "web.service", "failed")
	closed      = verdict.Observe(verdict.ListenerLost, "web.service", "closed its port")
	hostCheck   = verdict.Observe(verdict.HostCheck, "", "check")
	policyCheck = verdict.Observe(verdict.PolicyCheck, "", "check")
	backup      = []Stop{{Unit: "db.service", Requested: true}}
)

func TestTroublesAfterLooks(t *testing.T) {
	late := time.Hour
	for _, c := range []struct {
		name     string
		settings Settings
		looks    []Look
		want     []verdict.Code
	}{
		{"one sighting", joined, []Look{{Symptoms: failed}}, nil},
		{"two sightings", joined, []Look{{Symptoms: failed}, {Symptoms: failed}}, []verdict.Code{verdict.UnitFailed}},
		{"a certain symptom", joined, []Look{{Certain: failed, Partial: true}}, []verdict.Code{verdict.UnitFailed}},
		{"one service in two ways", joined, []Look{{Symptoms: closed}, {Symptoms: slices.Concat(failed, closed)}}, []verdict.Code{verdict.UnitFailed}},
		{"gone for one look", joined, []Look{{Certain: failed}, {}}, []verdict.Code{verdict.UnitFailed}},
		{"gone for two looks", joined, []Look{{Certain: failed}, {}, {}}, nil},
		{"partial looks end nothing", joined, []Look{{Certain: failed}, {Partial: true}, {Partial: true}}, []verdict.Code{verdict.UnitFailed}},
		{"a port closes once stable", joined, slices.Repeat([]Look{{Symptoms: closed, Elapsed: late}}, 2), []verdict.Code{verdict.UnitStopped}},
		{"a check during a backup", joined, slices.Repeat([]Look{{Checks: hostCheck, Stops: backup, Elapsed: late}}, 2), []verdict.Code{verdict.UnitStopped}},
		{"a lone host stops waiting", lone, slices.Repeat([]Look{{Checks: hostCheck, Stops: backup, Elapsed: late}}, 2), []verdict.Code{verdict.UnitStopped, verdict.HostCheck}},
	} {
		var w Watch
		for _, l := range c.looks {
			l.Sets = []converge.InstalledSet{{Nonce: "n"}}
			l.FaultOf = func(verdict.Symptom) converge.Fault { return converge.Fault{} }
			l.PlanOf = func(converge.InstalledSet) *converge.Plan { return nil }
			w = w.AfterLook(l, c.settings)
		}
		var got []verdict.Code
		for _, trouble := range w.Troubles {
			got = append(got, trouble.Fault.Symptom.Code)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the troubles are %v, want %v", c.name, got, c.want)
		}
	}
}

func TestResultOfChecks(t *testing.T) {
	const every, never = 10 * time.Second, 24 * time.Hour
	stopped := func(e Examination) Examination {
		e.Stops, e.Jobs, e.OtherChecksFail = backup, backup, func() bool { return false }
		return e
	}
	for _, c := range []struct {
		name     string
		settings Settings
		seen     Examination
		known    time.Duration
		fails    bool
	}{
		{"healthy", joined, Examination{}, 0, false},
		{"a failed unit needs a second look", joined, Examination{Wrong: failed, Final: true}, every, true},
		{"a loss may be temporary", joined, Examination{Wrong: failed, Lost: true}, time.Minute + every, true},
		{"a check has the whole time", joined, Examination{Wrong: hostCheck}, DefaultWithin, true},
		{"a backup excuses no restarted service", joined, stopped(Examination{Wrong: failed, Final: true, Touched: []string{"web.service"}}), every, true},
		{"a dependent service waits for the backup", lone, stopped(Examination{Wrong: failed, Dependents: []string{"web.service"}}), time.Hour, true},
		{"a drained host waits longer", joined, stopped(Examination{Wrong: hostCheck}), time.Hour, true},
		{"checks of the stopped service keep a host drained", joined, stopped(Examination{Wrong: policyCheck}), never, false},
		{"without a drain they stay unverified", lone, stopped(Examination{Wrong: policyCheck}), DefaultWithin, false},
	} {
		var j converge.Journal
		j.Update = &converge.Update{Nonce: "n", Step: converge.StepVerify}
		var v Verification
		var r Result
		for e := c.seen; ; e.Now += every {
			r, v = v.Judge(e, &j, c.settings)
			if !r.Known && e.Now < never {
				continue
			}
			if e.Now != c.known || (r.Failed != "") != c.fails {
				t.Errorf("%s: got %+v after %s, want failure %t after %s", c.name, r.Probes, e.Now, c.fails, c.known)
			}
			break
		}
	}
}
