package probe

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/host/workloads"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (h *Host) workloads() *workloads.Checker {
	return &workloads.Checker{Root: h.Root, Ask: h.Ask, Run: h.Run}
}

// StartWorkloads is workloads.Checker.Start.
func (h *Host) StartWorkloads(ctx context.Context, q signals.Query, earlier signals.Readings, tried []signals.Subject) (signals.Revived, []signals.Subject) {
	return h.workloads().Start(ctx, q, earlier, tried)
}

// EndangeredWorkloads is workloads.Checker.Endangered.
func (h *Host) EndangeredWorkloads(ctx context.Context, restarted []string, reboots bool) []string {
	if h.Bare {
		return nil
	}
	return h.workloads().Endangered(ctx, restarted, reboots)
}

// workloadHost matches the programs of the host that stay with one container or guest for all its life.
var workloadHost = lazy.Regexp(`^(containerd-shim.*|conmon|qemu-(system-.*|kvm)|kvm)$`)

// StaleWorkloads returns the names of the containers and guests whose process on the host runs code that an update has
// replaced, sorted. It asks no runtime.
func (h *Host) StaleWorkloads() (names []string) {
	if h.Bare {
		return nil
	}
	end := time.Now().Add(readLimit)
	for _, p := range systemd.HostProcesses(h.Root, workloadHost().MatchString) {
		if time.Now().After(end) {
			break
		}
		mapped, _ := safefile.Bytes(filepath.Join(p.Dir, "maps"), maxMaps) // it may have ended
		if h.replaced(p.Dir, string(mapped), end) == "" {
			continue
		}
		if name := workloadOf(filepath.Base(p.Program), p.Arguments()); name != "" {
			names = append(names, wire.Line(name, maxWorkloadName))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

const maxWorkloadName = 100

// workloadOf returns the name of the container or guest that a command line runs, or "".
func workloadOf(program string, args []string) string {
	value := func(option string) string {
		if i := slices.Index(args, option); i >= 0 && i+1 < len(args) {
			return args[i+1]
		}
		return ""
	}
	kind, name := "container ", workloads.ShortID(value("-id"))
	switch {
	case program == "conmon":
		name = value("-n")
	case value("-namespace") == "k8s.io":
		kind = "pod "
	case !strings.HasPrefix(program, "containerd-shim"):
		name, _, _ = strings.Cut(strings.TrimPrefix(value("-name"), "guest="), ",")
		return strings.TrimSpace("guest " + name)
	}
	if name == "" {
		return ""
	}
	return kind + name
}
