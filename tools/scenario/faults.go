package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
)

// This file has the statements for faults that the simulated hosts and a lone server do not model.

// noEnrollment is the claim of an agent that keeps no enrollment record.
const noEnrollment = "no-enrollment"

// claims are what real agents report in such cases.
var claims = map[string]func(*wire.Report){
	"oops": func(r *wire.Report) {
		r.Crashes = append(slices.Clone(r.Crashes), wire.Crash{ID: "oops-" + r.Boot, Kind: wire.CrashOops, Boot: r.Boot, Text: "BUG: simulated"})
	},
	noEnrollment:  func(*wire.Report) {},
	"blind":       func(r *wire.Report) { r.Blind = "cannot read the kernel log" },
	"foreign-key": func(r *wire.Report) { r.OrderKey = "0123456789abcdef" },
	"empty-lists": func(r *wire.Report) {
		r.Updates = wire.Updates{Code: reason.EmptyUpdateList, Error: "cannot list updates: there are no package lists"}
	},
	"no-list": func(r *wire.Report) {
		r.Updates = wire.Updates{Code: reason.NoUpdateList, Error: "cannot list updates: apt failed"}
	},
	"blocked": func(r *wire.Report) {
		r.Phase, r.Code, r.Reason = wire.PhaseWaiting, reason.AgentBlocked, "cannot reboot: a backup holds an inhibitor"
	},
}

func (h *host) addClaims(r *wire.Report) {
	for name, on := range h.claims {
		if on {
			claims[name](r)
		}
	}
}

func (r *runner) claim(ctx context.Context, l line) error {
	if claims[l.args[1]] == nil || l.arg(2, "off") != "off" {
		return fmt.Errorf(`%q: expected one of %s, and then perhaps "off"`, l.text, strings.Join(slices.Sorted(maps.Keys(claims)), ", "))
	}
	return r.operate(ctx, func() error {
		return r.each(l.args[0], func(i int) {
			h := r.hosts[i]
			if h.claims == nil {
				h.claims = map[string]bool{}
			}
			h.claims[l.args[1]] = len(l.args) == 2
			r.agents.Resend(i)
		})
	})
}

func (r *runner) setServerFault(ctx context.Context, l line) error {
	faults, known := map[string]server.Faults{
		"store":   {Store: "cannot write to the store: no space left on device"},
		"write":   {Write: "no space left on device"},
		"cluster": {Cluster: "1 of 3 NATS nodes is offline"},
		"shard":   {Shard: "shard region=other is offline"},
		"off":     {},
	}[l.text]
	if !known {
		return fmt.Errorf("%q: expected store, write, cluster, shard or off", l.text)
	}
	return r.operate(ctx, func() error { r.server.SimulateFaults(faults); return nil })
}

// setAdvisorySource restarts the server with a file in its directory as the source of advisories.
func (r *runner) setAdvisorySource(ctx context.Context, l line) error {
	r.advisorySources = []string{filepath.Join(r.dir, l.text)}
	return r.world.restart(ctx, 0)
}

// joinAgain lets one more machine try the token of the last join, which is used up.
func (r *runner) joinAgain(ctx context.Context, l line) error {
	return r.operate(ctx, func() error {
		_, err := r.redeem(ctx, r.lastToken, l.text)
		if _, refused := errors.AsType[*problem.RefusedError](err); refused {
			return nil
		}
		return errors.Join(errors.New("the join was not refused"), err)
	})
}
