package labcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

type labUpOptions struct {
	hosts      int
	bare       bool
	tiers      []string
	kernels    []string
	debian     []string
	publishers []string
	labels     []string
	modules    []string
	loadable   []string
	mode       string
	server     string
	token      string
	agent      string
	pkg        string
	installed  []string
	agentFlags []string
	memory     int
	open       []int
	spares     int
}

func newLabUp(dir *string) *cobra.Command {
	var o labUpOptions
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Start the lab and wait until its hosts serve traffic",
		Long: `Start the lab: hosts h1, h2 and so on, a load balancer and an afloat server. The
hosts join that server, or the one given with --server.

Each host has one of three tiers:

  fast       a kernel, the agent and little else; boots in seconds
  full       Debian with GRUB, systemd, the agent's package and the next kernel
  container  Debian with systemd and the agent's package, on this machine's kernel

The first full host needs root and a few minutes to build a disk image.
Containers always need root.

On an existing lab, the command restarts stopped parts and keeps the disks.`,
		Example: `  afloat publisher keygen -o publisher
  afloat lab up --hosts 3 --kernel debian:6.1.0-47-amd64 --publisher-key publisher.pub
  afloat lab up --kernel debian:6.1.0-47-amd64 --kernel h3=debian:6.1.0-47-cloud-amd64 --label h1:tier=canary
  afloat lab up --tier full --hosts 1
  afloat lab up --tier full --debian 13 --hosts 1
  afloat lab up --tier container --agent-flag=--packages`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return labHint(labUp(cmd, *dir, o)) },
	}
	f := cmd.Flags()
	f.IntVar(&o.hosts, "hosts", 3, "number of hosts")
	f.IntVar(&o.spares, "spares", 0, "number of spare slots for machines that replace hosts")
	f.StringArrayVar(&o.tiers, "tier", []string{tierFast}, "tier of all hosts (fast, full or container), or HOST=TIER for one (repeatable)")
	f.StringArrayVar(&o.kernels, "kernel", nil, "kernel of all hosts, or HOST=KERNEL for one (repeatable)")
	f.StringArrayVar(&o.debian, "debian", nil, "Debian release of all full hosts (12 or 13) and containers (11 to 13), or HOST=RELEASE for one (repeatable; default: this machine's)")
	f.StringArrayVar(&o.publishers, "publisher-key", nil, "public key of a publisher that the hosts trust (repeatable; default: a new key)")
	f.StringArrayVar(&o.labels, "label", nil, "label for all hosts or for one, as [HOST:]KEY=VALUE (repeatable)")
	f.StringArrayVar(&o.loadable, "loadable", nil, `kernel module that hosts can load on demand, for trying "afloat cve shield" (repeatable)`)
	f.StringArrayVar(&o.modules, "module", nil, "kernel module to load at boot (repeatable); netconsole sends panic messages to the server")
	f.StringVar(&o.mode, "mode", string(fleet.ModeAct), "initial mode of the agents: observe or act")
	f.BoolVar(&o.bare, "bare", false, "start no agents and no server, for testing their installation")
	f.StringVar(&o.server, "server", "", "URL of an existing server to join (guests reach this machine as 10.0.2.2); needs --token")
	f.StringVar(&o.token, "token", "", "join token for --server, with one use per host")
	f.StringVar(&o.agent, "agent", "", "the afloat-agent program for the guests (default: the one installed with this program)")
	f.StringVar(&o.pkg, "package", "", "the agent's .deb, for full and container hosts (default: the one next to this program)")
	f.StringSliceVar(&o.installed, "install", nil, "extra Debian packages for full and container hosts, such as etcd-server,postgresql")
	f.StringArrayVar(&o.agentFlags, "agent-flag", nil, `flag for "afloat-agent run", such as --proven-after=10s (repeatable)`)
	f.IntVar(&o.memory, "memory", 0, "memory per host in MB (default 224; at least 1024 for full hosts)")
	f.IntSliceVar(&o.open, "open", nil, `guest ports to forward to this machine (10.0.2.2 for other guests); "afloat lab status -o json" shows the mapping`)
	return output.AddFlags(cmd)
}

func labUp(cmd *cobra.Command, dir string, o labUpOptions) error {
	ctx, out := cmd.Context(), cmd.ErrOrStderr()
	l, err := lab.Open(dir)
	if errors.Is(err, lab.ErrNoLab) {
		l, err = makeLab(cmd, dir, o)
	} else if err == nil && (len(o.modules)+len(o.loadable) > 0 || o.memory > 0) {
		fmt.Fprintf(out, "warning: the lab in %s already exists, so --module, --loadable and --memory are ignored; run \"afloat lab down\" first\n", dir)
	}
	if err != nil {
		return err
	}
	l.Notify(func(line string) { fmt.Fprintln(out, line) })
	if err := o.copyPublishers(l); err != nil {
		return err
	}
	if o.server == "" && !o.bare {
		if err := startLabServer(ctx, l); err != nil {
			return err
		}
	}
	if err = l.Up(ctx); err == nil && !o.bare {
		err = o.join(ctx, l)
	}
	if err == nil && output.Structured(cmd) {
		return output.Document(cmd, readLab(ctx, l))
	}
	if err != nil || o.bare {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "service: %s\nexport AFLOAT_LAB=%s", l.Proxy().URL(), l.Dir())
	if o.server == "" { // else it is known where the operator's own is
		fmt.Fprintf(cmd.OutOrStdout(), " AFLOAT_SOCKET=%s", l.ServerSocket())
	}
	fmt.Fprintln(cmd.OutOrStdout())
	return nil
}

// checkDeb finds a package that is none now, not when the first host has booted.
func checkDeb(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("find the agent's package: %w", err)
	}
	defer f.Close()
	const magic = "!<arch>\n"
	head := make([]byte, len(magic))
	if _, err := io.ReadFull(f, head); err != nil || string(head) != magic {
		return cmdutil.WithHint(fmt.Errorf("%s is not a Debian package", path), `run "make packages" to build bin/afloat-agent.deb`)
	}
	return nil
}

func makeLab(cmd *cobra.Command, dir string, o labUpOptions) (*lab.Lab, error) {
	if o.pkg != "" {
		var err error
		if o.pkg, err = filepath.Abs(o.pkg); err != nil {
			return nil, fmt.Errorf("find the agent's package: %w", err)
		}
		if err := checkDeb(o.pkg); err != nil {
			return nil, err
		}
	}
	if o.hosts < 1 || o.spares < 0 || o.hosts+o.spares > 32 {
		return nil, cmdutil.WithHint(fmt.Errorf("cannot run %s", humanize.Count(o.hosts, "host")), "--hosts takes 1 to 32, including --spares")
	}
	hosts := lab.Hosts(o.hosts+o.spares, lab.Kernel{})
	kinds, err := o.kinds(hosts)
	if err != nil {
		return nil, err
	}
	guest, err := lab.FindGuestHelper()
	if err != nil {
		return nil, err
	}
	cfg := lab.Config{Hosts: hosts, Guest: guest, Agent: o.agent, Package: o.pkg, Modules: o.modules, Loadable: o.loadable, MemoryMB: o.memory, Open: o.open}
	if cfg.Agent == "" {
		if cfg.Agent, err = lab.FindAgent(); err != nil {
			return nil, err
		}
	}
	if cfg.Package == "" && slices.ContainsFunc(kinds, func(k hostKind) bool { return k.tier != tierFast }) {
		if cfg.Package, err = cmdutil.Beside("afloat-agent.deb", `give the agent's package with --package, or run "make packages" to build it`); err != nil {
			return nil, err
		}
	}
	if err := o.setKernels(cmd, hosts, kinds); err != nil {
		return nil, err
	}
	l, err := lab.New(dir, cfg)
	if errors.Is(err, lab.ErrNoModule) {
		return nil, cmdutil.WithHint(err, "--module and --loadable take names as /proc/modules shows them")
	}
	if err != nil || o.spares == 0 {
		return l, err
	}
	return l, o.vacate(cmd.Context(), l)
}

// vacate leaves places for machines that the lab's server has made.
func (o labUpOptions) vacate(ctx context.Context, l *lab.Lab) error {
	for _, h := range l.Hosts()[o.hosts:] {
		if err := h.Vacate(ctx); err != nil {
			return err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the afloat executable: %w", err)
	}
	return l.WriteProvider(self, o.runFlags())
}

// runFlags are those of the agents. Where there are places for others, all can be replaced.
func (o labUpOptions) runFlags() []string {
	if o.spares == 0 {
		return o.agentFlags
	}
	return append(slices.Clip(o.agentFlags), "--replaceable")
}

// copyPublishers keeps the keys in the lab, for its server and for hosts that join
// later. A lab without any gets one of its own.
func (o labUpOptions) copyPublishers(l *lab.Lab) error {
	if err := os.MkdirAll(l.PublishersDir(), 0o755); err != nil {
		return fmt.Errorf("copy publisher key: %w", err)
	}
	for _, path := range o.publishers {
		content, err := input.Text(path, input.MaxSecret)
		if err != nil {
			return cmdutil.WithHint(fmt.Errorf("read publisher key: %w", err), `run "afloat publisher keygen -o PATH" to create PATH.pub`)
		}
		if _, err := bundle.ParsePublicKey(content); err != nil {
			return cmdutil.WithHint(fmt.Errorf("read publisher key %s: %w", path, err), `give the .pub file from "afloat publisher keygen"`)
		}
		name := strings.TrimSuffix(filepath.Base(path), ".pub") + ".pub"
		if err := os.WriteFile(filepath.Join(l.PublishersDir(), name), content, 0o644); err != nil {
			return fmt.Errorf("copy publisher key: %w", err)
		}
	}
	if keys, err := filepath.Glob(filepath.Join(l.PublishersDir(), "*.pub")); err != nil || len(keys) > 0 {
		return err
	}
	_, err := buildcmd.WriteKeys(filepath.Join(l.PublishersDir(), "lab.key"))
	return err
}

// startLabServer starts this same program as the lab's server and waits until it answers.
func startLabServer(ctx context.Context, l *lab.Lab) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the afloat executable: %w", err)
	}
	if err := l.StartServer(self); err != nil {
		return err
	}
	const limit = time.Minute
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no response within %v", limit))
	defer cancel()
	for range wait.Poll(ctx, 100*time.Millisecond) {
		if _, err = cmdutil.Dial(l.ServerSocket()).Status(ctx); err == nil {
			return nil
		}
		if !l.ServerRunning() {
			return cmdutil.WithHint(errors.New("the lab's server exited"), "see %s", l.ServerLog())
		}
	}
	return cmdutil.WithHint(fmt.Errorf("wait for the lab's server: %w", errors.Join(context.Cause(ctx), err)), "see %s", l.ServerLog())
}

// join lets every host join that has not, with one token each so that the
// token's labels are that host's own.
func (o labUpOptions) join(ctx context.Context, l *lab.Lab) error {
	labels, err := o.labelsOf(l)
	if err != nil {
		return err
	}
	keys, err := l.Publishers()
	if err != nil {
		return err
	}
	hosts, err := installAgents(ctx, l)
	if err != nil {
		return err
	}
	// Hosts enroll one by one, so that their IDs are in the order of their names.
	var starting errgroup.Group
	starting.SetLimit(runtime.NumCPU())
	for _, h := range hosts {
		if err = o.enroll(ctx, l, h, labels[h.Name], keys); err != nil {
			break
		}
		starting.Go(func() error { return h.StartAgent(ctx, o.runFlags()...) })
	}
	if err = errors.Join(err, starting.Wait()); err != nil || o.server != "" {
		return err
	}
	return awaitFullGuests(ctx, l, hosts)
}

// awaitFullGuests waits for the first report of each full guest among hosts.
// An emulated agent takes seconds to start, and the server refuses reboots until then.
func awaitFullGuests(ctx context.Context, l *lab.Lab, hosts []*lab.Host) error {
	waiting := slices.DeleteFunc(slices.Clone(hosts), func(h *lab.Host) bool { return !h.Full() || h.Container() })
	if len(waiting) == 0 {
		return nil
	}
	const limit = 10 * time.Minute
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no report within %v", limit))
	defer cancel()
	server := cmdutil.Dial(l.ServerSocket())
	for range wait.Poll(ctx, 500*time.Millisecond) {
		known, err := server.Hosts(ctx, "")
		if err != nil {
			return fmt.Errorf("wait for the agent of %s: %w", waiting[0].Name, err)
		}
		waiting = slices.DeleteFunc(waiting, func(h *lab.Host) bool {
			return slices.ContainsFunc(known, func(k api.Host) bool { return k.Name == h.Name && k.Report != nil })
		})
		if len(waiting) == 0 {
			return nil
		}
	}
	return cmdutil.WithHint(fmt.Errorf("wait for the agent of %s: %w", waiting[0].Name, context.Cause(ctx)),
		`run "afloat lab exec %s -- journalctl -u afloat-agent"`, waiting[0].Name)
}

// installAgents returns the hosts that have not joined, after installing the agent's package where one is needed.
func installAgents(ctx context.Context, l *lab.Lab) (hosts []*lab.Host, err error) {
	var installing errgroup.Group
	installing.SetLimit(runtime.NumCPU())
	for _, h := range l.Hosts() {
		if h.Vacant() {
			continue
		}
		joined, err := h.Joined(ctx)
		if err != nil {
			return nil, errors.Join(err, installing.Wait())
		}
		if joined {
			continue
		}
		if hosts = append(hosts, h); h.Full() {
			installing.Go(func() error { return h.InstallAgent(ctx) })
		}
	}
	return hosts, installing.Wait()
}

func (o labUpOptions) enroll(ctx context.Context, l *lab.Lab, h *lab.Host, labels fleet.Labels, keys []lab.Publisher) error {
	j := lab.Join{Server: o.server, Token: o.token, Publishers: keys}
	if o.server == "" {
		req := api.CreateTokenRequest{Mode: api.Mode(o.mode), Labels: labels}
		made, err := cmdutil.Dial(l.ServerSocket()).CreateToken(ctx, req)
		if err != nil {
			return err
		}
		j.Server, j.Token = made.Server, made.Token
	}
	return h.Enroll(ctx, j)
}

// labelsOf reads --label: without a HOST a label is every host's.
func (o labUpOptions) labelsOf(l *lab.Lab) (map[string]fleet.Labels, error) {
	labels := map[string]fleet.Labels{}
	for _, h := range l.Hosts() {
		labels[h.Name] = fleet.Labels{"name": h.Name}
	}
	for _, given := range o.labels {
		host, pair, one := strings.Cut(given, ":")
		if !one {
			host, pair = "", given
		}
		if one && labels[host] == nil {
			return nil, cmdutil.WithHint(fmt.Errorf("cannot label %s: host not found in the lab", host), "the lab's hosts are: %s", strings.Join(labHostNames(l), " "))
		}
		parsed, err := cmdutil.ParseLabels([]string{pair})
		if err != nil {
			return nil, err
		}
		for name := range labels {
			for k, v := range parsed {
				if host == "" || host == name {
					labels[name][k] = v
				}
			}
		}
	}
	return labels, nil
}
