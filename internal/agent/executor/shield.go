package executor

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/modprobe"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// shields keep the blocks of kernel modules, and the history that those rest on.
type shields struct {
	host    *modprobe.Host // nil: this agent blocks nothing
	tree    shield.Tree    // nil while it is not known
	read    time.Duration  // CLOCK_BOOTTIME at which that was read
	history shield.History
	saved   shield.History
	seen    *wire.Shield // nil for not known
	trouble string
}

const (
	historyFile = "module-history.json"
	// shieldsHold is how long the kernel's modules are taken to stay, and a history without news unsaved.
	shieldsHold = time.Hour
)

// Shield returns what the host reports about its blocks, nil if that is not known.
func (h *Executor) Shield() *wire.Shield { return h.hands.shields.seen }

// look notes which modules are loaded, and returns what blocks go by.
func (s *shields) look(state string, o converge.Observed, now time.Duration) (shield.Host, error) {
	if o.Problem != "" {
		return shield.Host{}, errors.New(o.Problem)
	}
	loaded, err := s.host.Loaded()
	if err == nil {
		err = s.note(filepath.Join(state, historyFile), o.Boot, now, loaded)
	}
	if err == nil && (s.tree == nil || now-s.read > shieldsHold) {
		s.tree, err = s.host.Tree(o.Kernel.Release)
		s.read = now
	}
	return shield.Host{Tree: s.tree, Usage: s.history.Usage(s.tree)}, err
}

// note adds a look to the history. One that cannot be read begins anew, and so says too little
// for a block.
func (s *shields) note(file, boot string, now time.Duration, loaded []string) error {
	if s.history.Boot == "" {
		if data, err := safefile.ReadFile(file); err != nil || json.Unmarshal(data, &s.history) != nil {
			s.history = shield.History{}
		}
	}
	s.history = s.history.Saw(boot, now, loaded)
	news := s.saved.Boot != boot || now-s.saved.Uptime > shieldsHold
	for _, name := range loaded {
		news = news || s.saved.Last[name] != s.saved.Watched
	}
	if !news {
		return nil
	}
	err := safefile.ReplaceJSON(file, s.history, "", 0o600)
	if err == nil {
		s.saved = s.history
	}
	return err
}

// changeRules brings the blocks up to date, with an order if there is one.
func (h *Executor) changeRules(order *shield.Order) error {
	s, j := &h.hands.shields, h.Journal.State
	s.seen = nil
	o, now := h.Observe(j)
	on, blind := s.look(h.Journal.Dir, o, now)
	var gone []string
	on.Fixed, gone = converge.Lifted(j, o)
	if blind != nil {
		return s.liftBlindly(h.Journal.Dir, order, blind)
	}
	rules, err := s.host.Change(h.Journal.Dir, func(r shield.Rules) (_ shield.Rules, err error) {
		switch on.Overruled, err = s.overruled(r, order); {
		case err != nil:
			return r, err
		case order != nil:
			return r.Take(*order, on)
		case o.Stopped || converge.Mode(j.Desired, o.Ceiling) != fleet.ModeAct:
			return r, nil
		}
		return r.Without(gone...).Settle(on), nil
	})
	if err != nil {
		return s.liftBlindly(h.Journal.Dir, order, err)
	}
	s.seen = wire.NewShield(on.Usage, rules)
	return nil
}

// liftBlindly carries out an order that only lifts blocks: for that nothing needs to be known.
func (s *shields) liftBlindly(state string, order *shield.Order, blind error) error {
	if order == nil || len(order.Modules) > 0 {
		return blind
	}
	_, err := s.host.Change(state, func(r shield.Rules) (shield.Rules, error) { return r.Without(order.Rollout), nil })
	return err
}

// overruled are the modules of the rules, and of a new order, whose blocks modprobe would pass over.
func (s *shields) overruled(r shield.Rules, order *shield.Order) ([]string, error) {
	names := r.Modules()
	if order != nil {
		names = append(names, order.Modules...)
	}
	if len(names) == 0 {
		return nil, nil
	}
	c, err := s.host.Config()
	return slices.DeleteFunc(names, func(name string) bool { return !c.Overrules(name) }), err
}

// lookAtShields keeps the blocks as they should be, and finds out whether more can be ordered.
func (h *Executor) lookAtShields(context.Context) bool {
	s := &h.hands.shields
	if s.host == nil {
		return false
	}
	trouble := said(h.changeRules(nil))
	if trouble != "" && trouble != s.trouble {
		h.log.Info("cannot block kernel modules on this host", "why", trouble)
	}
	s.trouble = trouble
	return trouble == ""
}

// shield carries out an order to block modules, by what this host itself knows of them.
func (h *Executor) shield(ctx context.Context, a converge.Action) error {
	if h.hands.shields.host == nil {
		return errUnable
	}
	order, err := shield.ParseOrder(a.Object)
	if err != nil {
		return err
	}
	if err := h.announce(ctx, a); err != nil {
		return err
	}
	h.hands.shields.tree = nil // a driver may have been installed since
	return h.changeRules(&order)
}
