package attention

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// maxAlertUpdates is the limit of api.Alert.Updates.
const maxAlertUpdates = 100

// OfLeftover is for hosts that keep a blocked version, or a running rollout whose version was blocked.
func OfLeftover(x explain.Leftover) api.Alert {
	shared, advice := SharedVersion(x), ""
	a := api.Alert{Code: string(reason.BadTarget), Rollout: x.From, Hosts: shared.Hosts, Do: shared.Do}
	a.Lists = api.AlertLists{Key: "leftover/" + x.BlockedBy + "/" + x.From, Hosts: api.HostIDs{x.KeepIDs}, Waiting: api.HostIDs{x.WaitingIDs}}
	a.Lists.Cause.Rollout = x.BlockedBy
	switch {
	case x.Keep == 0:
		a.Do, a.Or, advice = "afloat rollout status "+x.From, []string{"afloat rollout abort " + x.From + command.KeepRevertFlag(x.TakesBack) + " --reason WHY"}, "; abort that rollout"
	case a.Do == "":
		a.Host, a.Do, advice = x.Names[0], Command("afloat host explain", x.Names[0], ""), "; roll out another version"
	default:
		a.Step = api.StepRevert
	}
	for _, update := range x.Updates[:min(len(x.Updates), maxAlertUpdates)] {
		a.Updates = append(a.Updates, string(update))
	}
	if a.Step == api.StepRevert && len(a.Updates) > 0 {
		a.Step, a.Subjects = api.StepUndo, a.Updates
		if len(a.Updates) == 1 { // undo takes one package
			a.Do = Command("afloat undo", a.Updates[0], "")
		}
	}
	if len(x.Blocks) > 0 {
		a.Or, advice = append(a.Or, state.AllowCommand(x.Blocks...)), advice+"; if the version was not at fault, unblock it"
	}
	a.Text = fmt.Sprintf("blocked %s: %s%s", state.Bad{Rollout: x.BlockedBy}.Origin(), shared.Text, advice)
	return a
}

// SharedVersion converts a leftover to its API form.
func SharedVersion(x explain.Leftover) api.SharedVersion {
	return api.SharedVersion{Rollout: x.From, Versions: x.Versions, Hosts: api.HostSample{Count: x.Keep, Names: x.Names},
		Waiting: x.Waiting, Text: x.Text(), Do: revertCommand(x)}
}

// revertCommand returns the command that takes a leftover from its hosts, or "". It spares the rollout's other updates.
func revertCommand(x explain.Leftover) string {
	if x.Keep == 0 || !x.Revertible {
		return ""
	}
	words := []string{"afloat rollout revert", x.From}
	for _, update := range x.Updates[:min(len(x.Updates), command.MaxNamedPackages)] {
		words = append(words, "--package "+Quote(string(update))) // hosts choose the names
	}
	return fmt.Sprintf("%s --reason 'blocked since %s'", strings.Join(words, " "), cmp.Or(x.BlockedBy, "an undo"))
}

// KeepText names the hosts that a stopped revert has not reached.
func KeepText(u *api.RolloutUndo) string {
	n := u.Total - u.Done - u.Failed - u.Reverting
	if n <= 0 {
		return "no other host has the change"
	}
	return humanize.Count(n, "host") + " (" + humanize.List(u.Keep, 3, n) + ") " + humanize.Plural(n, "keeps", "keep") + " the change"
}
