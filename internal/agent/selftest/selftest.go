// Package selftest proves on one host, without a server, that the agent can update it.
//
// It checks the programs that the agent calls, and then gives orders to a second executor, which has
// its own journal and package cache and no hooks. That executor's package manager sees only a
// generated archive with one package.
package selftest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/model/packages"
)

const (
	// workDir is outside the agent's state directory, which apt's own user cannot enter.
	workDir  = "/var/lib/afloat-selftest"
	lockFile = "/run/afloat-selftest.lock"
	// stepLimit bounds one step of the test.
	stepLimit = 5 * time.Minute
)

// test is one run of the self-test.
type test struct {
	host   agent.Options
	format packages.Format
	report *recorder
}

// Run tests the host, and calls progress with each result. An error means that the test has not
// started. If ctx ends, Run still removes all that it has installed.
func Run(ctx context.Context, host agent.Options, progress func(Result)) (Report, error) {
	t := &test{host: host, format: pkgdb.FormatOf("/"), report: &recorder{progress: progress}}
	switch {
	case os.Geteuid() != 0:
		return Report{}, fmt.Errorf("the self-test installs a package: %w", os.ErrPermission)
	case host.Units == nil:
		return Report{}, errors.New("the self-test needs systemd, which does not run on this host")
	case t.format == "":
		return Report{}, errors.New("the self-test needs apt or dnf, and this host has neither")
	}
	attempt, cancel := context.WithTimeoutCause(ctx, time.Second, errors.New("another self-test is running"))
	defer cancel()
	lock, err := safefile.Lock(attempt, lockFile)
	if err != nil {
		return Report{}, err
	}
	defer func() { _ = lock.Close() }() // nothing was written
	err = withAgentPaused(ctx, host.State, func(j converge.Journal) error {
		if err := t.refusal(ctx, j); err != nil {
			return fmt.Errorf("cannot start the self-test: %w", err)
		}
		t.run(ctx)
		return nil
	})
	return t.report.finish(), err
}

// withAgentPaused calls f while it holds the lock of the agent's journal, so that a running agent starts nothing.
func withAgentPaused(ctx context.Context, state string, f func(converge.Journal) error) error {
	if _, err := os.Stat(state); errors.Is(err, fs.ErrNotExist) {
		return f(converge.Journal{})
	}
	journal := disk.Journal{Dir: state}
	return journal.Do(ctx, func(tx *disk.Tx) error { return f(tx.State()) })
}

// agentBusy returns why the self-test would disturb the agent's work, or nil.
func agentBusy(j converge.Journal) error {
	const next = `; wait until "afloat-agent status" shows that it has ended`
	ordered := j.Desired.Nonce != "" && j.Desired.Nonce != j.LastSatisfied
	ended := j.Ending != nil && j.Ending.Order.Generation == j.Desired.Generation
	switch {
	case j.Update.Active(), j.Watching():
		return errors.New("a package update is in progress or under watch" + next)
	case j.Turning != converge.TurningNot:
		return errors.New("a rollout has taken the host out of rotation" + next)
	case ordered && !ended:
		return fmt.Errorf("the agent has an open order (%s)%s", j.Desired.Action, next)
	}
	return nil
}

// refusal returns why the test must not change the host now, or nil.
func (t *test) refusal(ctx context.Context, j converge.Journal) error {
	stop := filepath.Join(t.host.Config, "stop")
	if _, err := os.Lstat(stop); err == nil {
		return fmt.Errorf("the stop file %s exists; remove it first", stop)
	}
	if err := agentBusy(j); err != nil {
		return err
	}
	running, _ := boot.DetachedRunning(ctx) // the check of the programs reports a broken systemctl
	if running {
		return errors.New("a package manager that afloat started is still running; wait until it has ended")
	}
	// The work directory has no hooks, so this asks only about other package managers.
	if vetoes := t.host.Checks.Vetoes(ctx, workDir); len(vetoes) > 0 {
		return fmt.Errorf("%s; wait until it has ended", strings.Join(vetoes, "; "))
	}
	if t.format != packages.Deb {
		return nil
	}
	// The agent's installation would try to configure these.
	states, _ := boot.Here(ctx, "dpkg-query", "--show", "--showformat", "${Package} ${db:Status-Status}\n") // the listing reports a broken dpkg
	for line := range strings.Lines(states) {
		name, state, _ := strings.Cut(strings.TrimSpace(line), " ")
		finished := state == "installed" || state == "config-files" || state == "not-installed"
		if !finished && name != packageName {
			return fmt.Errorf(`dpkg has left %s %s; run "dpkg --configure -a" first`, name, state)
		}
	}
	return nil
}

func (t *test) run(ctx context.Context) {
	t.report.check("system", func() (string, error) { return t.describeSystem(ctx) })
	for _, p := range programsFor(t.format, dnfProgram()) {
		if ctx.Err() == nil {
			t.report.add(p.check(ctx, boot.Here))
		}
	}
	t.rehearse(ctx)
}
