// Command afloat-agent is the small daemon on each host.
package main

import (
	"errors"
	"os"

	"afloat/internal/agent"
	"afloat/internal/agent/agentcmd"
	"afloat/internal/boot"
	"afloat/internal/crash"
	"afloat/internal/exchange"
	"afloat/internal/livepatch"
	"afloat/internal/modprobe"
	"afloat/internal/netconsole"
	"afloat/internal/probe"
	"afloat/internal/unit"
)

func main() { os.Exit(agentcmd.Main(thisHost, os.Args[1:])) }

func thisHost() (agent.Options, error) {
	k, err := livepatch.Open()
	program, unknown := os.Executable()
	o := agent.Options{
		Kernel: k, Machine: boot.Machine{}, Crash: crash.Machine{Kmsg: crash.Kmsg{Path: "/dev/kmsg"}}, Boots: boot.OfThisHost(), Checks: probe.OfThisHost(program),
	}
	if units := unit.OfThisHost(); units != nil {
		o.Units = units
	}
	o.Modprobe = &modprobe.Host{Root: "/"}
	o.Console = netconsole.Sender{Root: "/", Run: boot.Here}
	o.Modules = func(f agent.Folder) agent.Modules { return exchange.HelperOfThisHost(program, f.Config, f.State) }
	return o, errors.Join(err, unknown)
}
