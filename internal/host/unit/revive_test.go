package unit

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestDownAndRevive(t *testing.T) {
	fixed := filepath.Join(t.TempDir(), "fixed")
	start := "[Service]\nExecStart=sh -c '[ -e " + fixed + " ] || exit 3; exec sleep 1000'\n"
	s := manager(t, map[string]string{
		"basic.target":    "[Unit]\nWants=limited.service loop.service job.service idle.service fixed.service\n",
		"limited.service": start + "Restart=always\nRestartSec=1ms\n[Unit]\nStartLimitIntervalSec=1h\nStartLimitBurst=2\n",
		"loop.service":    start + "Restart=always\nRestartSec=1h\n",
		"job.service":     "[Service]\nType=oneshot\nExecStart=false\n",
		"idle.service":    "[Service]\nExecStart=true\n",
		"fixed.service":   "[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=sleep 1000\n",
	})
	down := func() error {
		all, err := s.Services(t.Context())
		names := map[State][]string{}
		for _, service := range all {
			if !service.Task {
				names[service.State] = append(names[service.State], service.Name)
			}
		}
		return fmt.Errorf("failed %v, looping %v (%w)", names[Failed], names[Looping], err)
	}
	until(t, down, "failed [limited.service], looping [loop.service]")
	if err := os.WriteFile(fixed, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	names := []string{"fixed.service", "idle.service", "limited.service", "loop.service"}
	if err := s.Revive(t.Context(), names); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		until(t, func() error { return s.Up(t.Context(), name) }, "")
	}
	until(t, down, "failed [], looping []")
	if all, err := s.Services(t.Context(), "loop.service", "missing.service"); err != nil || len(all) != 1 || all[0].State != Running || all[0].Age > time.Hour || all[0].Restarts != 0 {
		t.Errorf("got %+v (%v)", all, err)
	}
}

func TestReviveOpensASocketThatItsServiceHasFailed(t *testing.T) {
	for name, startedMeanwhile := range map[string]bool{"the service has failed": false, "a package's script has started it": true} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := manager(t, map[string]string{
				"basic.target": "[Unit]\nWants=door.socket\n",
				"door.socket":  "[Unit]\nDefaultDependencies=no\n[Socket]\nListenStream=" + dir + "/socket\n",
				"door.service": "[Unit]\nDefaultDependencies=no\nStartLimitIntervalSec=1h\nStartLimitBurst=2\n" +
					"[Service]\nExecStart=sh -c '[ -e " + dir + "/fixed ] && exec sleep 1000'\n",
			})
			states := func() error {
				all, err := s.Services(t.Context(), "door.service", "door.socket")
				if len(all) != 2 {
					return fmt.Errorf("%v (%w)", all, err)
				}
				return fmt.Errorf("service %s, socket %s", all[0].State, all[1].State)
			}
			until(t, states, "service stopped, socket running")
			conn, err := net.Dial("unix", dir+"/socket")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			until(t, states, "service failed, socket failed")
			if err := os.WriteFile(dir+"/fixed", nil, 0o644); err != nil {
				t.Fatal(err)
			}
			if startedMeanwhile {
				for _, verb := range []string{"reset-failed", "start"} {
					if _, err := s.Ask(t.Context(), "systemctl", verb, "door.service"); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := s.Revive(t.Context(), []string{"door.service"}); err != nil {
				t.Fatal(err)
			}
			until(t, states, "service running, socket running")
		})
	}
}

func TestReviveOpensASocketBesideItsRunningService(t *testing.T) {
	for _, names := range [][]string{{"door.socket"}, {"door.service", "door.socket"}} {
		s := manager(t, map[string]string{
			"basic.target": "[Unit]\nWants=door.service\n",
			"door.socket":  "[Unit]\nDefaultDependencies=no\n[Socket]\nListenStream=" + t.TempDir() + "/socket\n",
			"door.service": "[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=sleep 1000\n",
		})
		until(t, func() error { return s.Up(t.Context(), "door.service") }, "")
		for range 2 { // the second time, the socket is open
			if err := s.Revive(t.Context(), names); err != nil {
				t.Fatal(err)
			}
			until(t, func() error {
				return errors.Join(s.Back(t.Context(), "door.socket", ""), s.Back(t.Context(), "door.service", ""))
			}, "")
		}
	}
}

func TestServicesLeavesOutOnlyStoppedOnesAndTasks(t *testing.T) {
	s := manager(t, map[string]string{
		"basic.target":   "[Unit]\nWants=ended.service\n",
		"ended.service":  "[Service]\nExecStart=true\n",
		"slow.service":   "[Service]\nType=notify\nTimeoutStartSec=infinity\nExecStart=sleep 1000\n",
		"task.service":   "[Service]\nType=oneshot\nExecStart=sleep 1000\n",
		"queued.service": "[Unit]\nWants=slow.service task.service\nAfter=slow.service\n[Service]\nExecStart=sleep 1000\n",
	})
	if err := s.Restart(t.Context(), "queued.service"); err != nil {
		t.Fatal(err)
	}
	states := func(names ...string) func() error {
		return func() error {
			all, err := s.Services(t.Context(), names...)
			states := map[string]State{}
			for _, service := range all {
				states[service.Name] = service.State
			}
			return fmt.Errorf("%v (%w)", states, err)
		}
	}
	until(t, states("ended.service"), "map[ended.service:stopped]")
	until(t, states("task.service"), "map[task.service:starting]")
	until(t, states(), "map[queued.service:starting slow.service:starting]")
}
