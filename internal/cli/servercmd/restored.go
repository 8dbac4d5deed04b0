package servercmd

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/backup"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

// restoreOptions are the flags of "afloat backup restore" that help to review a backup.
type restoreOptions struct{ dryRun, stopped, revoke, noSuspend bool }

func (o *restoreOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "list what the backup makes valid again, and restore nothing")
	cmd.Flags().BoolVar(&o.stopped, "stopped", false, `start the server with an emergency stop, until "afloat resume --all"`)
	cmd.Flags().BoolVar(&o.noSuspend, "no-suspend", false, "suspend no policy and pause no rollout")
	cmd.Flags().BoolVar(&o.revoke, "revoke-credentials", false, "revoke all API keys and join tokens before the server answers requests")
}

// mark leaves the instructions for the server's first start in a restored state directory.
func (o restoreOptions) mark(dir *os.Root) error {
	if err := statedir.MarkRestored(dir, statedir.Restore{At: time.Now(), RevokeCredentials: o.revoke, NoSuspend: o.noSuspend}); err != nil || !o.stopped {
		return err
	}
	stop := cluster.Open(dir)
	if stop.Stopped() != nil { // the backup's own stop keeps its reason
		return nil
	}
	const why = "the state was restored from a backup, and awaits review"
	who := audit.Actor{Kind: audit.ActorServer, Name: "restore"}
	stop.Set(cluster.NewStop(who, why, nil), nil, who, why)
	return stop.SaveHere()
}

// run restores a backup, and lists what that makes valid again. A dry run uses a temporary directory.
func (o restoreOptions) run(cmd *cobra.Command, state, key, file string) (err error) {
	doc := struct {
		output.Change
		*backup.Contents
	}{Change: output.Change{Kind: "state", Name: state, Result: "restored"}}
	text := fmt.Sprintf("restored %s; start the server on it with the same --advertise name\n", state)
	if o.dryRun {
		doc.Result, text = "unchanged", "dry run: the backup is intact, and nothing was restored\n"
		if state, err = os.MkdirTemp("", "afloat-restore-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(state)) }()
	}
	if err := restore(state, key, file, o.mark); err != nil {
		return err
	}
	contents, err := backup.List(cmd.Context(), state, time.Now())
	if err != nil && o.dryRun {
		return fmt.Errorf("list the contents of the backup: %w", err)
	}
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: cannot list what the backup makes valid again: %v\n"+
			"once the server runs, check \"afloat access list\", \"afloat token list\" and \"afloat policy list\"\n", err)
		return output.Printf(cmd, doc, "%s", text)
	}
	if o.revoke {
		contents.RevokedKeys, contents.RevokedTokens, contents.Keys, contents.Tokens = contents.Keys, contents.Tokens, nil, nil
	}
	if o.noSuspend {
		contents.ActivePolicies, contents.Policies = contents.Policies, nil
		contents.Active, contents.Paused = append(contents.Active, contents.Paused...), nil
	}
	doc.Contents = &contents
	return output.Printf(cmd, doc, "%s%s", text, o.describe(contents))
}

func (o restoreOptions) describe(c backup.Contents) string {
	var b strings.Builder
	credentials := func(keys, tokens []backup.Credential) {
		for _, k := range keys {
			fmt.Fprintf(&b, "  API key %s (%s), role %s, until %s\n", k.Name, k.ID, k.Role, humanize.Time(k.Expires.Local()))
		}
		for _, t := range tokens {
			fmt.Fprintf(&b, "  join token %s, until %s\n", t.ID, humanize.Time(t.Expires.Local()))
		}
	}
	list := func(names []string, title, next string) {
		if len(names) > 0 {
			fmt.Fprintf(&b, "\n%s: %s\n%s\n", title, strings.Join(names, ", "), next)
		}
	}
	if len(c.Keys)+len(c.Tokens)+c.Hosts > 0 {
		b.WriteString("\nThese are valid again, even if they were revoked after the backup:\n")
		credentials(c.Keys, c.Tokens)
		if c.Hosts > 0 {
			fmt.Fprintf(&b, "  the credentials of %s\n", humanize.Count(c.Hosts, "host"))
		}
		b.WriteString("Revoke them again with \"afloat access revoke\", \"afloat token revoke\" and \"afloat host revoke\".\n")
	}
	if len(c.RevokedKeys)+len(c.RevokedTokens) > 0 {
		b.WriteString("\nThese are revoked when the server starts:\n")
		credentials(c.RevokedKeys, c.RevokedTokens)
	}
	list(c.Policies, "These policies start suspended", `Check each with "afloat policy show NAME", then run "afloat policy resume NAME" or apply its file.`)
	list(c.ActivePolicies, "These policies run again, even if they were deleted after the backup", `Check them with "afloat policy list".`)
	list(c.Paused, "These rollouts were running, and start paused", `Check each with "afloat rollout status ID", then run "afloat rollout resume ID".`)
	next := "To review them first, restore with --stopped."
	if o.stopped {
		next = "Abort or revert those that should not."
	}
	list(c.Active, "These rollouts may still change hosts", next)
	list(c.Acceptances, "These accepted needs are in force", `Check them with "afloat need accepted".`)
	if o.stopped {
		b.WriteString("\nThe server starts with an emergency stop. After your review, run \"afloat resume --all\".\n")
	}
	return b.String()
}
