package vendorpatch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// canonical drives Canonical Livepatch. Its client applies the newest level of its tier whenever it
// starts or checks, unless modeFile said "no-apply" when it started. Only a reboot removes a level.
type canonical struct{ *Host }

const (
	livepatchClient = "/snap/bin/canonical-livepatch" // not on the PATH of every service
	modeFile        = "var/local/canonical_livepatch_mode"
	noApply         = "no-apply"
)

// livepatchStatus is the client's status of the running kernel.
type livepatchStatus struct {
	State, Version string
	Fixes          []struct {
		Name    string
		Patched bool
	}
}

func (c canonical) status(ctx context.Context) (livepatchStatus, error) {
	out, err := c.Run(ctx, c.Path(livepatchClient), "status", "--verbose", "--format", "json")
	var doc struct {
		Status []struct {
			Running   bool
			Livepatch livepatchStatus
		}
	}
	if unreadable := json.Unmarshal([]byte(out), &doc); unreadable != nil {
		return livepatchStatus{}, cmp.Or(err, fmt.Errorf("unexpected output of canonical-livepatch status: %w", unreadable))
	}
	for _, kernel := range doc.Status {
		if kernel.Running {
			return kernel.Livepatch, nil
		}
	}
	return livepatchStatus{}, errors.New("canonical-livepatch has no status for the running kernel")
}

// running takes the level from the module's name, which ends in the major version, if the client
// already describes a newer one.
func (c canonical) running(ctx context.Context, l loaded) (string, vendors.CVEs, error) {
	enabled := l.of(vendors.Canonical)
	if len(enabled) == 0 {
		return "", "", nil
	}
	major := ""
	for _, module := range enabled {
		if n := module[strings.LastIndexByte(module, '_')+1:]; vendors.Older(major, n) {
			major = n
		}
	}
	s, err := c.status(ctx)
	if err != nil {
		return "", "", err
	}
	memo := "canonical-" + major
	if strings.HasPrefix(s.State, "applied") && strings.HasPrefix(s.Version, major+".") {
		text := s.Version
		for _, fix := range s.Fixes {
			if fix.Patched {
				text += " " + fix.Name
			}
		}
		c.remember(memo, text)
		return s.Version, vendors.FindCVEs(text), nil
	}
	level, fixes, _ := strings.Cut(c.recall(memo), " ")
	return cmp.Or(level, major), vendors.FindCVEs(fixes), nil
}

// restart starts the client's daemon anew, and returns once it answers, and so has read modeFile.
func (c canonical) restart(ctx context.Context) (err error) {
	if _, err := c.Run(ctx, "snap", "restart", "canonical-livepatch"); err != nil {
		return err
	}
	for range 3 { // the daemon needs a moment to listen
		if _, err = c.status(ctx); err == nil || wait.Sleep(ctx, 2*time.Second) != nil {
			break
		}
	}
	return err
}

func (c canonical) refresh(ctx context.Context) error {
	_, err := c.Run(ctx, c.Path(livepatchClient), "refresh")
	return err
}

// offered checks without applying. The daemon stays in that mode until set or a boot restarts it.
func (c canonical) offered(ctx context.Context) (levels []string, err error) {
	switch mode, _ := c.read(modeFile); {
	case mode == noApply && c.wrote(modeFile):
	case unset(mode):
		if err := c.write(ctx, modeFile, noApply); err != nil {
			return nil, err
		}
		defer func() { err = cmp.Or(err, c.remove(context.WithoutCancel(ctx), modeFile)) }()
	default:
		return nil, fmt.Errorf("the administrator has switched the client off in /%s", modeFile)
	}
	if err := c.restart(ctx); err != nil {
		return nil, err
	}
	if err := c.refresh(ctx); err != nil {
		return nil, err
	}
	s, err := c.status(ctx)
	return []string{s.Version}, err
}

// save has nothing to keep: the client cannot return to an earlier level.
func (canonical) save(context.Context) error { return nil }

// set cannot remove a level. The caller finds it still running, and reboots.
func (c canonical) set(ctx context.Context, level string) error {
	if level == "" {
		return nil
	}
	if levels, err := c.offered(ctx); err != nil || levels[0] != level {
		return cmp.Or(err, errSuperseded(level))
	}
	// The daemon applies only if it starts without the guard, so that is lifted for a moment.
	if _, err := c.Run(ctx, "rm", "-f", c.Path(modeFile)); err != nil {
		return err
	}
	if err := cmp.Or(c.restart(ctx), c.write(ctx, modeFile, noApply)); err != nil {
		return err
	}
	return c.refresh(ctx)
}

func errSuperseded(level string) error {
	return fmt.Errorf("level %s is no longer the newest, and the vendor's client can apply no other", level)
}

var (
	neverChecks = lazy.Regexp(`(?m)^\s*check-interval:\s*"?0"?\s*(#.*)?$`)
	snapHeld    = lazy.Regexp(`(?m)^canonical-livepatch\s.*[\s,]held(,\S+)?\s*$`) // in the last column, Notes
	allHeld     = lazy.Regexp(`(?m)^hold: forever$`)
)

func (c canonical) autoUpdate(ctx context.Context) string {
	prints := func(r *regexp.Regexp, name string, args ...string) bool {
		out, err := c.Run(ctx, name, args...)
		return err == nil && r.MatchString(out)
	}
	switch {
	case !prints(neverChecks(), c.Path(livepatchClient), "config", "check-interval", "--format", "yaml"):
		return "check-interval of canonical-livepatch"
	case !prints(snapHeld(), "snap", "list", "canonical-livepatch") && !prints(allHeld(), "snap", "refresh", "--time"): // a refresh restarts the daemon
		return "snapd's refreshes (run: snap refresh --hold canonical-livepatch)"
	}
	return ""
}

func (canonical) guard() (string, string) { return modeFile, noApply }
