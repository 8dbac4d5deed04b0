package httpapi

import (
	"fmt"
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server"
)

// readApplied parses a policy that is being applied. One that an earlier release stored, and that is
// invalid today, only gets a warning while it is unchanged, so that it stops no other policy of its directory.
func (o *API) readApplied(r *http.Request, text string) (p *policy.Policy, warnings []string, err error) {
	p, invalid := command.ParseStored(text)
	if invalid == nil {
		return p, p.Warnings(o.server.WallTime()), nil
	}
	if p, err := policy.Outline([]byte(text)); err == nil {
		if old, err := o.policyNamed(r, p.Name); err == nil && command.SamePolicy(old.Policy, text) {
			return p, []string{"warning: the policy cannot run: " + invalid.Error()}, nil
		}
	}
	return nil, nil, &server.RefusedError{Code: reason.InvalidPolicy, Reason: invalid.Error()}
}

// checkRunnable refuses to run a stored policy that is invalid today.
func checkRunnable(p api.StoredPolicy) error {
	if _, err := command.ParseStored(p.Policy); err != nil {
		return &server.RefusedError{Code: reason.InvalidPolicy, Reason: fmt.Sprintf("policy %s cannot run: %v", p.Name, err), Hint: `correct it, then run "afloat apply"`}
	}
	return nil
}

// resumeRestored resumes an applied policy if a restore has suspended it. Its paused rollouts stay
// paused: the file says that the policy is still wanted, but not that they were not reverted after the backup.
func (o *API) resumeRestored(r *http.Request, who audit.Actor, out *api.AppliedPolicy, dryRun bool) error {
	if out.Result == "created" {
		return nil
	}
	if err := o.server.AwaitRestore(r.Context()); err != nil {
		return err
	}
	p, err := o.policyNamed(r, out.Name)
	if err != nil || p.State != api.PolicySuspended || p.Reason != server.SuspendedByRestore {
		return err
	}
	out.Resumed = true
	for _, run := range p.Rollouts {
		if run.Phase == string(api.RolloutPaused) {
			out.Warnings = append(out.Warnings, fmt.Sprintf(`warning: rollout %[1]s stays paused; check it, then run "afloat rollout resume %[1]s"`, run.ID))
		}
	}
	if dryRun {
		return nil
	}
	change := state.PolicyChange{Name: p.Name, Kind: state.PolicyResume}
	_, err = o.server.Command(r.Context(), who, state.Command{Verb: state.Policy, Reason: "applied after a restore", Standing: &change})
	return err
}
