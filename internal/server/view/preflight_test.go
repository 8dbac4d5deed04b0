package view

import (
	"context"
	"log/slog"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
)

const reboot = "name: all\ntarget: {kernel: 6.1.0-99-amd64}\nwaves: [{size: 100%}]\n"

// service examines a fleet of one host. between runs after the host was copied, as the event loop would.
func service(between func(*state.State)) Service {
	s, v := state.New(), inventory.NewInventory()
	v.Enrol("h1", "web-1", fleet.Labels{}, fleet.ModeAct)
	v.Report(wire.Report{Host: "h1", Boot: "b", Mode: fleet.ModeAct, Abilities: []wire.Action{wire.ActionReboot}}, time.Now())
	return Service{Log: slog.New(slog.DiscardHandler), Queries: &edge.QueryThrottle{}, Read: command.Read,
		Stopped: func() error { return nil }, AsRefusal: func(err error) error { return err },
		Copy: func(_ context.Context, c *Copier) (bool, error) {
			c.Add(s, v.Host("h1"), false)
			between(s)
			return c.Finish(s, v, time.Now())
		}}
}

// Plans wait for each other. A start waits for none of them.
func TestStartPassesPlans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		copies, finish := 0, make(chan struct{})
		s := service(func(*state.State) { copies++ })
		s.Stopped = func() error { <-finish; return nil } // only plans ask
		for range 3 {
			go func() {
				if _, err := s.Forecast(t.Context(), reboot, nil, time.Now()); err != nil {
					t.Error(err)
				}
			}()
		}
		if synctest.Wait(); copies != 1 {
			t.Errorf("%d plans run at once", copies)
		}
		if _, err := s.StartWarnings(t.Context(), reboot); err != nil {
			t.Error(err)
		}
		close(finish)
		synctest.Wait()
	})
}

func TestCopyIsRepeatedAfterRetirement(t *testing.T) {
	copies := 0
	s := service(func(s *state.State) {
		if copies++; copies == 1 {
			s.Begun++ // as if a rollout had begun and retired
		}
	})
	if _, err := s.Check(t.Context(), reboot, nil); err != nil || copies != 2 {
		t.Errorf("made %d copies, want 2: %v", copies, err)
	}
}

// The event loop changes its hosts in place, so each field that refers to memory must be copied.
func TestDecidedHostSharesNothing(t *testing.T) {
	var h state.Host
	for _, field := range reflect.ValueOf(&h).Elem().Fields() {
		switch field.Kind() {
		case reflect.Pointer:
			field.Set(reflect.New(field.Type().Elem()))
		case reflect.Slice:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		case reflect.Map:
			field.Set(reflect.MakeMap(field.Type()))
		}
	}
	copied := cloneDecided(h)
	if !reflect.DeepEqual(copied, h) {
		t.Errorf("got %+v, want %+v", copied, h)
	}
	for about, field := range reflect.ValueOf(copied).Fields() {
		kind := field.Kind()
		if (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map) && field.Pointer() == reflect.ValueOf(h).FieldByIndex(about.Index).Pointer() {
			t.Errorf("cloneDecided shares %s", about.Name)
		}
	}
}
