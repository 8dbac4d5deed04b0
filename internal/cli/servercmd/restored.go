package servercmd

import (
	"context"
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
type restoreOptions struct {
	dryRun, stopped, revoke, noSuspend bool
	revocationsFrom                    string
	revokeHosts                        []string
}

func (o *restoreOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "list what the backup makes valid again, and restore nothing")
	cmd.Flags().BoolVar(&o.stopped, "stopped", false, `start the server with an emergency stop, until "afloat resume --all"`)
	cmd.Flags().BoolVar(&o.noSuspend, "no-suspend", false, "suspend no policy and pause no rollout")
	cmd.Flags().BoolVar(&o.revoke, "revoke-credentials", false, "revoke all API keys and join tokens before the server answers requests")
	cmd.Flags().StringVar(&o.revocationsFrom, "revocations-from", "", "keep hosts and join tokens revoked as they are at this `path`: the replaced state directory, or a later backup")
	cmd.Flags().StringSliceVar(&o.revokeHosts, "revoke-host", nil, "name or ID of a `host` to revoke before the server answers requests; repeatable")
}

// mark leaves the instructions for the server's first start in a restored state directory.
func (o restoreOptions) mark(dir *os.Root, lost statedir.Revocations) error {
	if err := statedir.MarkRestored(dir, statedir.Restore{At: time.Now(), RevokeCredentials: o.revoke, NoSuspend: o.noSuspend, Revoke: lost}); err != nil || !o.stopped {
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

// readLater reads --revocations-from.
func (o restoreOptions) readLater(ctx context.Context, keys backup.Identities) (later backup.Later, err error) {
	if o.revocationsFrom == "" {
		return later, nil
	}
	if info, err := os.Stat(o.revocationsFrom); err == nil && info.IsDir() {
		return backup.LaterDir(o.revocationsFrom)
	}
	scratch, err := os.MkdirTemp("", "afloat-restore-")
	if err != nil {
		return later, err
	}
	err = restore(scratch, keys, o.revocationsFrom, func(dir *os.Root) error {
		contents, err := backup.List(ctx, dir.Name(), time.Now())
		later = backup.LaterBackup(contents)
		return err
	})
	return later, errors.Join(err, os.RemoveAll(scratch))
}

// review marks a restored directory, and returns its contents. Those are nil if they cannot be read, and no flag needs them.
func (o restoreOptions) review(cmd *cobra.Command, dir *os.Root, later backup.Later) (*backup.Contents, error) {
	if err := o.mark(dir, statedir.Revocations{}); err != nil { // at once, because the listing may be killed
		return nil, err
	}
	contents, err := backup.List(cmd.Context(), dir.Name(), time.Now())
	needed := o.dryRun || o.revocationsFrom != "" || len(o.revokeHosts) > 0
	if err != nil && needed {
		return nil, fmt.Errorf("list the contents of the backup: %w", err)
	}
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: cannot list what the backup makes valid again: %v\n"+
			"once the server runs, check \"afloat access list\", \"afloat token list\" and \"afloat policy list\"\n", err)
		return nil, nil
	}
	lost, damaged, err := contents.Revoke(later, o.revokeHosts)
	if err != nil {
		return nil, err
	}
	if damaged > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s has %s, so revocations may be missing; check the list\n", o.revocationsFrom, humanize.Count(damaged, "damaged record"))
	}
	return &contents, o.mark(dir, lost)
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
	keys, err := readKeys(key, backup.ParseIdentities)
	if err != nil {
		return err
	}
	later, err := o.readLater(cmd.Context(), keys)
	if err != nil {
		return fmt.Errorf("read the revocations of %s: %w", o.revocationsFrom, err)
	}
	var contents *backup.Contents
	err = restore(state, keys, file, func(dir *os.Root) (err error) {
		contents, err = o.review(cmd, dir, later)
		return err
	})
	if err != nil {
		return err
	}
	if contents == nil {
		return output.Printf(cmd, doc, "%s", text)
	}
	if o.revoke {
		contents.RevokedKeys, contents.RevokedTokens, contents.Keys, contents.Tokens = contents.Keys, append(contents.RevokedTokens, contents.Tokens...), nil, nil
	}
	if o.noSuspend {
		contents.ActivePolicies, contents.Policies = contents.Policies, nil
		contents.Active, contents.Paused = append(contents.Active, contents.Paused...), nil
	}
	doc.Contents = contents
	return output.Printf(cmd, doc, "%s%s", text, o.describe(*contents))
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
		if c.Hosts > 0 && o.revocationsFrom == "" {
			b.WriteString("To keep revoked hosts out from the start, restore with --revocations-from or --revoke-host.\n")
		}
	}
	if len(c.RevokedKeys)+len(c.RevokedTokens)+len(c.RevokedHosts) > 0 {
		b.WriteString("\nThese are revoked when the server starts:\n")
		credentials(c.RevokedKeys, c.RevokedTokens)
		for _, h := range c.RevokedHosts {
			fmt.Fprintf(&b, "  host %s (%s)\n", h.Name, h.ID)
		}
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
