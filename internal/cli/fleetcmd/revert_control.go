package fleetcmd

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/view"
)

// revertFlags choose what a pause or an abort does to a revert that is under way.
type revertFlags struct{ keep, stop bool }

func (f *revertFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.keep, "keep-revert", false, "leave a revert that is under way running")
	cmd.Flags().BoolVar(&f.stop, "stop-revert", false, "also stop a revert that is under way")
}

// choice returns "" without a flag. A flag that is set to false is refused, because the server's default could be that very flag.
func (f *revertFlags) choice(cmd *cobra.Command) (api.RevertChoice, error) {
	switch {
	case f.keep && f.stop:
		return "", errors.New("--keep-revert and --stop-revert contradict each other: use one of them")
	case f.keep:
		return api.RevertKeep, nil
	case f.stop:
		return api.RevertStop, nil
	case cmd.Flags().Changed("keep-revert"), cmd.Flags().Changed("stop-revert"):
		return "", errors.New("a flag that is false does not say what becomes of a revert: use --keep-revert or --stop-revert")
	}
	return "", nil
}

// explainOldServer rewords the error of a server that has refused the choice as an unknown field.
func explainOldServer(cmd *cobra.Command, client *api.Client, choice api.RevertChoice, err error) error {
	if choice == "" || !hasStatus(err, http.StatusBadRequest) {
		return err
	}
	if _, missing := client.RevertDefault(cmd.Context()); !hasStatus(missing, http.StatusNotFound) {
		return err
	}
	return cmdutil.WithHint(fmt.Errorf("the server is too old for --%s-revert, so nothing was changed", choice),
		"upgrade it, or omit the flag: release 0.3.1 then stops a revert, and earlier ones leave it running")
}

func hasStatus(err error, status int) bool {
	refusal, ok := errors.AsType[*api.StatusError](err)
	return ok && refusal.Status == status
}

// haltCommand returns a pause or an abort that means the same on every server. It has a flag only while there is a revert to choose about.
func haltCommand(r api.Rollout, verb api.RolloutVerb, choice api.RevertChoice) string {
	plain := "afloat rollout " + string(verb) + " " + r.ID
	if !r.CanStopRevert(verb) {
		return plain
	}
	return plain + " --" + string(choice) + "-revert"
}

// endAdvice returns how to end a rollout that is still under way, or its revert.
func endAdvice(r api.Rollout) string {
	if r.State == api.RolloutReverting {
		return fmt.Sprintf(`to call its revert off, run "%s"`, haltCommand(r, api.VerbAbort, api.RevertStop))
	}
	return fmt.Sprintf(`to end it, run "%s"`, haltCommand(r, api.VerbAbort, api.RevertKeep))
}

// revertOutcome says what has become of a rollout's revert after a command, or returns "" if it has none.
func revertOutcome(r api.Rollout, verb api.RolloutVerb) string {
	u := r.Undo
	if u == nil {
		return ""
	}
	if u.Stop != "" {
		return view.StopText(u)
	}
	progress := view.Figure(u.Done, u.Total) + " " + humanize.Plural(u.Total, "host", "hosts") + " " + view.UndoVerb(r)
	if !u.Active && u.Offline == 0 {
		return "the revert has finished: " + progress
	}
	text := "the revert continues: " + progress
	if u.Offline > 0 {
		text += fmt.Sprintf(", %d offline", u.Offline)
	}
	if r.CanStopRevert(verb) {
		text += "; " + command.StopRevertHint(state.Verb(verb), r.ID)
	}
	return text
}
