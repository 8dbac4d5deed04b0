// Package labcmd holds the commands that manage a lab of QEMU guests.
package labcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func NewLab() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lab",
		Short: "Run a small test fleet of virtual machines on this machine",
		Long: `Run a small test fleet of virtual machines on this machine.

A lab has a few QEMU guests, an HAProxy load balancer with retries off, and an
afloat server. Each guest runs a real kernel, the agent and a small HTTP service.

The lab's files are in one directory, and it runs until "afloat lab down".
It needs neither KVM nor root. With root, hosts can also be containers.`,
		Example: `  afloat lab demo
  afloat lab up --kernel debian:6.1.0-47-amd64
  afloat lab down`,
	}
	dir := cmd.PersistentFlags().String("dir", defaultLab(), "directory of the lab")
	cmd.AddCommand(newLabUp(dir), newLabStatus(dir), newLabExec(dir), newLabFault(dir),
		newLabLoad(dir), newLabConsole(dir), newLabDown(dir), newLabProvider(dir), newLabDemo())
	return cmd
}

func defaultLab() string {
	if dir := os.Getenv("AFLOAT_LAB"); dir != "" {
		return dir
	}
	return filepath.Join(cmdutil.DefaultState(), "lab")
}

// openLab opens the lab, and says how to make one where there is none.
func openLab(dir string) (*lab.Lab, error) {
	l, err := lab.Open(dir)
	if errors.Is(err, lab.ErrNoLab) {
		return nil, cmdutil.WithHint(err, `run "afloat lab up --dir %s" to create one`, dir)
	}
	return l, err
}

// labHint adds to an error how the missing program is installed.
func labHint(err error) error {
	if hint := lab.InstallHint(err); hint != "" {
		return cmdutil.WithHint(err, "%s", hint)
	}
	return err
}

// labRow is one host in `lab status`.
type labRow struct {
	Host     string      `json:"host"`
	State    string      `json:"state"` // up, cut, silent, off or vacant
	Kernel   string      `json:"kernel"`
	Release  string      `json:"release,omitempty"`
	BootID   string      `json:"boot_id,omitempty"`
	Uptime   float64     `json:"uptime_s,omitempty"`
	Balancer string      `json:"balancer,omitempty"` // as HAProxy sees it
	Workload string      `json:"workload"`
	PID      int         `json:"pid,omitempty"`
	Ports    map[int]int `json:"ports,omitempty"` // on 127.0.0.1, by the host's own
}

type labStatus struct {
	Dir     string   `json:"dir"`
	Service string   `json:"service"` // URL at the load balancer
	Proxy   bool     `json:"proxy"`
	Server  bool     `json:"server"`
	Socket  string   `json:"socket"`
	Stats   string   `json:"haproxy_socket"`
	Hosts   []labRow `json:"hosts"`
}

func newLabStatus(dir *string) *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show the lab's hosts, load balancer and server", Args: cobra.NoArgs,
		Example: "  afloat lab status\n  afloat lab status -o json"}
	output.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := openLab(*dir)
		if err != nil {
			return err
		}
		s := readLab(cmd.Context(), l)
		if !output.Structured(cmd) {
			fmt.Fprintf(cmd.OutOrStdout(), "service %s (%s)\nserver  %s (%s)\n\n",
				s.Service, runs(s.Proxy), s.Socket, runs(s.Server))
		}
		t := cmdutil.Table{Head: []string{"HOST", "STATE", "KERNEL", "UPTIME", "BALANCER", "WORKLOAD", "BOOT ID"}}
		for _, h := range s.Hosts {
			t.Add(h.Host, h.State, h.Kernel, humanize.Rounded(time.Duration(h.Uptime)*time.Second), h.Balancer, h.Workload, h.BootID)
		}
		return cmdutil.Write(cmd, s, t)
	}
	return cmd
}

func runs(yes bool) string {
	if yes {
		return "running"
	}
	return "not running"
}

func readLab(ctx context.Context, l *lab.Lab) labStatus {
	s := labStatus{Dir: l.Dir(), Service: l.Proxy().URL(), Proxy: l.Proxy().Running(),
		Server: l.ServerRunning(), Socket: l.ServerSocket(), Stats: l.Proxy().Socket(), Hosts: []labRow{}}
	balancer := map[string]string{}
	if backends, err := l.Proxy().Backends(ctx); err == nil { // else it is not running, which Proxy says
		for _, b := range backends {
			balancer[b.Host] = b.Status
		}
	}
	for _, h := range l.Hosts() {
		row := readLabHost(ctx, h)
		row.Balancer = balancer[h.Name]
		s.Hosts = append(s.Hosts, row)
	}
	return s
}

func readLabHost(ctx context.Context, h *lab.Host) labRow {
	row := labRow{Host: h.Name, Kernel: h.Kernel.Name, PID: h.PID(), Ports: h.Ports(), Workload: fmt.Sprintf("127.0.0.1:%d", h.WorkloadPort())}
	if row.PID == 0 {
		if row.State = "off"; h.Vacant() {
			row.State = "vacant"
		}
		return row
	}
	status, err := h.Status(ctx)
	if err != nil {
		row.State = "silent" // boots, or hangs
		return row
	}
	row.State, row.Release, row.BootID, row.Uptime = "up", status.Release, status.BootID, status.Uptime
	if h.IsCut() {
		row.State = "cut"
	}
	if h.Full() && !h.Container() { // it has two
		row.Kernel = "debian:" + status.Release
	}
	return row
}

// maxLabInput is how much a command on a host can be given on its standard input.
const maxLabInput = 64 << 20

func newLabExec(dir *string) *cobra.Command {
	var stdin bool
	cmd := &cobra.Command{
		Use:     "exec HOST -- COMMAND [ARG...]",
		Short:   "Run a command as root on a lab host",
		Long:    "Run a command as root on a lab host, and exit with that command's exit code.",
		Example: "  afloat lab exec h1 -- ls /sys/kernel/livepatch",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := labHost(*dir, args[0])
			if err != nil {
				return err
			}
			var input []byte
			if stdin {
				if input, err = io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxLabInput+1)); err != nil {
					return fmt.Errorf("read standard input: %w", err)
				}
				if len(input) > maxLabInput {
					return errors.New("standard input is too large (limit: 64 MB)")
				}
			}
			r, err := h.ExecInput(cmd.Context(), input, args[1:]...)
			fmt.Fprint(wire.Unmasked(cmd.OutOrStdout()), r.Stdout)
			fmt.Fprint(wire.Unmasked(cmd.ErrOrStderr()), r.Stderr)
			if err != nil {
				return err
			}
			if r.Code != 0 {
				return cmdutil.WithExitCode(r.Code, fmt.Errorf("%s on %s failed with exit code %d", args[1], h.Name, r.Code))
			}
			return nil
		},
	}
	cmd.Flags().BoolVarP(&stdin, "stdin", "i", false, "pass standard input to the command")
	return cmd
}

func labHost(dir, name string) (*lab.Host, error) {
	l, err := openLab(dir)
	if err != nil {
		return nil, err
	}
	h, err := l.Host(name)
	if err != nil {
		return nil, cmdutil.WithHint(err, "the lab's hosts are: %s", strings.Join(labHostNames(l), " "))
	}
	return h, nil
}

func labHostNames(l *lab.Lab) []string {
	var names []string
	for _, h := range l.Hosts() {
		names = append(names, h.Name)
	}
	return names
}

// labFaults are what can be done to a host. Each waits until it is done; only
// power-on waits for the guest.
var labFaults = map[string]func(context.Context, *lab.Host) error{
	"cut":       func(ctx context.Context, h *lab.Host) error { return h.Cut(ctx) },
	"restore":   func(ctx context.Context, h *lab.Host) error { return h.Restore(ctx) },
	"power-off": func(ctx context.Context, h *lab.Host) error { return h.PowerOff(ctx) },
	"power-on":  func(ctx context.Context, h *lab.Host) error { return errors.Join(h.Start(), h.WaitReady(ctx)) },
	"reset":     func(ctx context.Context, h *lab.Host) error { return h.Reset(ctx) },
	"crash":     func(ctx context.Context, h *lab.Host) error { return h.Crash(ctx) },
}

func newLabFault(dir *string) *cobra.Command {
	kinds := []string{"cut", "restore", "power-off", "power-on", "reset", "crash"}
	return output.AddFlags(&cobra.Command{
		Use:   "fault HOST " + strings.Join(kinds, "|"),
		Short: "Inject a fault into a lab host, or undo one",
		Long: `Inject a fault into a lab host, or undo one.

  cut        drop all network traffic ("afloat lab exec" still works)
  restore    undo cut
  power-off  cut the power without flushing the disk
  power-on   boot the host and wait until it responds
  reset      press the reset button
  crash      panic the kernel, which reboots after 3s (not for containers)`,
		Example: "  afloat lab fault h2 crash\n  afloat lab fault h1 cut\n  afloat lab fault h1 restore",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := labHost(*dir, args[0])
			if err != nil {
				return err
			}
			do, ok := labFaults[args[1]]
			if !ok {
				return cmdutil.WithHint(fmt.Errorf("unknown fault %q", args[1]), "use one of: %s", strings.Join(kinds, " "))
			}
			if err := do(cmd.Context(), h); err != nil {
				return labHint(err)
			}
			return output.Printf(cmd, output.Change{Kind: "host", Name: h.Name, Result: args[1]}, "%s: %s done\n", h.Name, args[1])
		},
	})
}

// consoleLog is the document of lab console.
type consoleLog struct {
	Host string `json:"host"`
	Log  string `json:"log"`
}

func newLabConsole(dir *string) *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use: "console HOST", Short: "Print a lab host's console log, across all boots", Args: cobra.ExactArgs(1),
		Example: "  afloat lab console h1",
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := labHost(*dir, args[0])
			if err != nil {
				return err
			}
			log, err := h.ConsoleLog()
			if err == nil && output.Structured(cmd) {
				return output.Document(cmd, consoleLog{h.Name, log})
			}
			fmt.Fprint(wire.Unmasked(output.Messages(cmd)), log)
			return err
		},
	})
}

func newLabDown(dir *string) *cobra.Command {
	var keep bool
	cmd := &cobra.Command{
		Use: "down", Short: "Stop the lab and delete its directory", Args: cobra.NoArgs,
		Example: "  afloat lab down\n  afloat lab down --keep",
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(*dir)
			if err != nil {
				return err
			}
			if keep {
				err = l.Down(cmd.Context())
			} else {
				err = l.Remove(cmd.Context())
			}
			if err != nil {
				return err
			}
			return output.Printf(cmd, output.Change{Kind: "lab", Name: l.Dir(), Result: "down"}, "lab %s is down\n", l.Dir())
		},
	}
	cmd.Flags().BoolVar(&keep, "keep", false, `keep disks, logs and server state, so that "afloat lab up" can restart the lab`)
	return output.AddFlags(cmd)
}

func newLabLoad(dir *string) *cobra.Command {
	var rate float64
	var duration time.Duration
	cmd := &cobra.Command{
		Use:   "load",
		Short: "Send requests to the lab's service and count the failures",
		Long: `Send requests through the lab's load balancer at a constant rate, and count the
failures. Requests do not wait for earlier ones, and are never retried.

A request fails if its status is not 2xx, its connection breaks, or it takes more
than 5s. The exit code is 1 if any request failed.`,
		Example: "  afloat lab load --rate 40 --duration 1m",
		Args:    cobra.NoArgs,
	}
	output.AddFlags(cmd)
	cmd.Flags().Float64Var(&rate, "rate", 40, "requests per second")
	flags.DurationVar(cmd.Flags(), &duration, "duration", 10*time.Second, "how long to run; 0 runs until interrupted")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, err := openLab(*dir)
		if err != nil {
			return err
		}
		load, err := l.Meter(rate).Run(cmd.Context(), duration)
		if err != nil {
			return err
		}
		t := cmdutil.Table{Head: []string{"REQUESTS", "FAILED", "P50", "P95", "P99", "MAX", "FAILURES"}}
		t.Add(strconv.Itoa(load.Requests), strconv.Itoa(load.Failed), milliseconds(load.P50), milliseconds(load.P95),
			milliseconds(load.P99), milliseconds(load.Max), load.Kinds())
		if err := cmdutil.Write(cmd, load, t); err != nil {
			return err
		}
		if load.Failed > 0 {
			return fmt.Errorf("%d of %d requests failed", load.Failed, load.Requests)
		}
		return nil
	}
	return cmd
}

func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%.1fms", float64(d.Microseconds())/1000)
}

// CompleteHosts returns the lab's hosts, for a shell to complete.
func CompleteHosts(cmd *cobra.Command) []string {
	l, err := openLab(cmd.Flag("dir").Value.String())
	if err != nil {
		return nil
	}
	return labHostNames(l)
}
