// Command afloat-agent is the small daemon on each host.
package main

import (
	"errors"
	"os"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agentcmd"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/host/exchange"
	"github.com/afloat-project/afloat/internal/host/keyring"
	"github.com/afloat-project/afloat/internal/host/livepatch"
	"github.com/afloat-project/afloat/internal/host/modprobe"
	"github.com/afloat-project/afloat/internal/host/netconsole"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/host/usage"
	"github.com/afloat-project/afloat/internal/host/vendorpatch"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "run" { // as in afloat-agent.service
		agent.AvoidHugePages()
	}
	os.Exit(agentcmd.Main(thisHost, os.Args[1:]))
}

func thisHost() (agent.Options, error) {
	k, err := livepatch.Open()
	program, unknown := os.Executable()
	o := agent.Options{
		Kernel: k, Machine: boot.Machine{}, Crash: crash.Machine{Kmsg: crash.Kmsg{Path: "/dev/kmsg"}}, Checks: probe.OfThisHost(program),
	}
	o.Facts = func() (wire.Facts, error) { return probe.Facts("/") }
	o.ModuleTrust, o.Outside = keyring.Trust, boot.Here
	o.Usage = func(uptime time.Duration) *wire.Usage { return usage.Read(os.DirFS("/"), uptime) }
	o.UpdateStamp = func() string { return probe.UpdateStamp("/") }
	o.Boots, o.Container = boot.OfThisHost(update.KernelPackages()), boot.InContainer("/")
	if units := unit.OfThisHost(); units != nil {
		o.Units, o.Outside = units, boot.BySystemd
	}
	o.NewUpdater, o.Vendor = update.OfThisHost, vendorpatch.OfThisHost(k)
	o.Modprobe = &modprobe.Host{Root: "/"}
	o.Console = netconsole.Sender{Root: "/", Run: boot.Here}
	o.Modules = func(f agent.Folder) executor.Modules { return exchange.HelperOfThisHost(program, f.Config, f.State) }
	return o, errors.Join(err, unknown)
}
