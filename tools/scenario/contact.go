package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/backup"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

const cloneSession = server.FirstSession + 1

var loopback = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}

// credentials are what a host's agent keeps from its join.
type credentials struct {
	pair       nkeys.KeyPair
	enrollment *wire.Enrollment
	issued     time.Time
	// outdated is set if the host's orders name another enrollment record.
	outdated bool
	// refused is when the server last refused a renewal.
	refused time.Time
}

// contact is the state of a host's line to the server.
type contact struct {
	cutOff bool
	// cloned is set while a copy of the host runs on the same network, and cloneConnected once that has reported.
	cloned, cloneConnected bool
	// cloneMayAct is set if the server has ever let the copy start an order.
	cloneMayAct bool
	last        wire.Report
	epoch       uint64 // the highest of its orders
}

// savedBackup is the last backup of a script.
type savedBackup struct {
	file []byte
	keys backup.Identities
}

// renew does what agents do over HTTPS: those that the server does not accept, or whose enrollment
// record is outdated, prove their keys.
func (w *world) renew(ctx context.Context) error {
	for i, h := range w.hosts {
		c := w.credentials[h.id]
		due := h.removed || w.backup != nil && (c.outdated || w.now().Sub(c.issued) > enrol.UserLife*2/3)
		reaches := !h.cutOff && !h.destroyed && w.agents.Online(i)
		if !due || !reaches || w.now().Sub(c.refused) < time.Hour || w.neverRenew {
			continue
		}
		req := wire.RenewRequest{Version: wire.Version, Host: h.id, Nonce: w.server.Nonce().Nonce}
		if c.enrollment != nil && !h.claims[noEnrollment] {
			req.Enrollment = &c.enrollment.Record
		}
		var err error
		if req.NKey, err = c.pair.PublicKey(); err != nil {
			return err
		}
		if req.Sig, err = c.pair.Sign(wire.RenewBytes(h.id, req.NKey, req.Nonce)); err != nil {
			return err
		}
		reply, err := w.server.Renew(ctx, req, loopback)
		if _, refused := errors.AsType[*problem.RefusedError](err); refused {
			c.refused = w.now()
			continue
		}
		if err != nil {
			return fmt.Errorf("renew the credentials of %s: %w", h.name, err)
		}
		c.enrollment, c.issued, c.outdated = reply.Enrollment, w.now(), false
		if h.removed {
			w.due = earlier(w.due, w.now().Add(time.Second))
		}
	}
	return nil
}

// noteEnrollment follows a host's removal and return.
func (w *world) noteEnrollment(l server.Link, i int) {
	h, enrolled := w.hosts[i], l.Enrolled(w.hosts[i].id)
	if h.removed && enrolled {
		h.seen, h.ahead = w.now(), false
		w.agents.Resend(i)
	}
	h.removed = !enrolled
	if c := w.credentials[h.id]; enrolled && w.backup != nil {
		c.outdated = c.enrollment == nil || c.enrollment.Digest != l.EnrollmentDigest(h.id)
	}
}

// speakForClone stands for the messages of a host and its copy since the last step.
func (w *world) speakForClone(l server.Link, h *host) {
	if !h.cloned || !h.connected {
		h.cloneConnected = false
		return
	}
	if !h.cloneConnected {
		r := h.last
		r.Boot, r.Crashes = "copy", []wire.Crash{{ID: "boot-" + r.Boot, Kind: wire.CrashUnorderedBoot, Boot: r.Boot}}
		h.cloneMayAct = h.cloneMayAct || l.Ask(h.id, cloneSession)
		l.ReportFrom(cloneSession, r)
		h.cloneConnected = true
	}
	const turns = 5
	for range turns {
		h.cloneMayAct = l.Ask(h.id, cloneSession) || h.cloneMayAct
		l.Ask(h.id, server.FirstSession)
	}
}

// switched reads the optional "off" after the hosts of a statement.
func switched(l line) (on bool, err error) {
	if l.arg(1, "off") != "off" {
		return false, fmt.Errorf(`%q follows the hosts; only "off" may`, l.args[1])
	}
	return len(l.args) == 1, nil
}

func (r *runner) cutOff(ctx context.Context, l line) error {
	on, err := switched(l)
	if err != nil {
		return err
	}
	return r.operate(ctx, func() error {
		return r.each(l.args[0], func(i int) {
			h := r.hosts[i]
			h.cutOff = on
			if !on {
				r.agents.Resend(i)
				return
			}
			h.connected, h.orders.Permit = false, false
			r.agents.Order(i, h.orders)
		})
	})
}

func (r *runner) clone(ctx context.Context, l line) error {
	on, err := switched(l)
	if err != nil {
		return err
	}
	return r.operate(ctx, func() error { return r.each(l.args[0], func(i int) { r.hosts[i].cloned = on }) })
}

func (r *runner) takeBackup(ctx context.Context, _ line) error {
	private, public, err := backup.KeyFiles(nil)
	if err != nil {
		return err
	}
	to, err := backup.ParseRecipients(public)
	if err != nil {
		return err
	}
	saved := &savedBackup{}
	if saved.keys, err = backup.ParseIdentities(private); err != nil {
		return err
	}
	return r.operate(ctx, func() error {
		if err := r.server.SaveSimulated(ctx); err != nil {
			return err
		}
		file, err := r.server.Backup(ctx, admin, to)
		if err != nil {
			return err
		}
		saved.file, err = io.ReadAll(file)
		r.backup = saved
		return errors.Join(err, file.Close())
	})
}

func (r *runner) restore(ctx context.Context, l line) error {
	switch {
	case l.arg(0, "no-suspend") != "no-suspend":
		return fmt.Errorf(`unknown option %q; only "no-suspend" may follow`, l.args[0])
	case r.backup == nil:
		return errors.New(`"restore" needs an earlier "backup"`)
	case r.auditor != nil || r.comparer != nil:
		return errors.New(`"check" and "track" cannot follow a restore; use "check-contact"`)
	}
	if r.contacts != nil {
		r.contacts.restored(len(l.args) == 0)
	}
	err := r.restartAfter(ctx, 10*time.Minute, func() error {
		if err := errors.Join(os.RemoveAll(r.dir), os.Mkdir(r.dir, 0o700)); err != nil {
			return err
		}
		root, err := os.OpenRoot(r.dir)
		if err != nil {
			return err
		}
		return errors.Join(backup.Restore(bytes.NewReader(r.backup.file), r.backup.keys, root),
			statedir.MarkRestored(root, statedir.Restore{At: r.now(), NoSuspend: len(l.args) > 0}), root.Close())
	})
	if err != nil {
		return err
	}
	return r.server.Pass(ctx, func(l server.Link) {
		for _, h := range r.hosts {
			l.ProveEpoch(h.epoch)
		}
	})
}

// review is the operator's part after a restore or an outage: it resumes the rollouts and policies that stand still.
// It also allows the updates that were blocked because their canary vanished.
func (r *runner) review(ctx context.Context, _ line) error {
	if r.contacts != nil {
		r.contacts.awaitsReview = false
	}
	return r.operate(ctx, func() error {
		c := r.server.client
		rollouts, err := c.Rollouts(ctx)
		for _, x := range rollouts {
			if err == nil && (x.Paused() || x.State == api.RolloutHeld) {
				_, err = c.ControlRollout(ctx, api.ControlRolloutRequest{ID: x.ID, Verb: "resume", Reason: "reviewed"})
			}
		}
		policies, listErr := c.Policies(ctx)
		for _, p := range policies {
			if err == nil && p.State == api.PolicySuspended {
				_, err = c.ControlPolicy(ctx, p.Name, "resume", "reviewed")
			}
		}
		return errors.Join(err, listErr, allowBlocked(ctx, c))
	})
}

func allowBlocked(ctx context.Context, c *api.Client) error {
	now, err := c.Overview(ctx)
	for _, item := range now.Needs {
		for _, update := range item.Updates {
			if err == nil && item.Code == string(reason.PackageBlocked) {
				err = c.AllowTarget(ctx, update, "reviewed")
			}
		}
	}
	return err
}
