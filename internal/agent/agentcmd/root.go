// Package agentcmd is the command line of afloat-agent: thin layers over
// package agent. Hints for people live here.
package agentcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Host gives the commands this machine: the part of the options that no flag is about.
type Host func() (agent.Options, error)

// Main runs afloat-agent and returns its exit code.
func Main(host Host, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root := New(host)
	root.SetArgs(args)
	stderr := wire.Masked{Raw: os.Stderr}
	root.SetOut(wire.Masked{Raw: os.Stdout})
	root.SetErr(stderr)
	started := false
	root.PersistentPreRun = func(*cobra.Command, []string) { started = true }
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	fmt.Fprintf(stderr, "afloat-agent: %v\n", flags.Explain(err))
	if hint := cmp.Or(hintFor(err), output.Hint(err), flags.Meant(err, cmd.Flags())); hint != "" {
		fmt.Fprintf(stderr, "hint: %s\n", hint)
	} else if !started || strings.HasPrefix(err.Error(), "required flag(s)") {
		fmt.Fprintf(stderr, "hint: usage: %s; more with --help\n", cmd.UseLine())
	}
	return 1
}

// logLevel is the value of --log: a wrong one is refused before anything is done.
type logLevel slog.Level

func (l *logLevel) String() string { return strings.ToLower(slog.Level(*l).String()) }
func (l *logLevel) Type() string   { return "string" }

func (l *logLevel) Set(value string) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(value)); err != nil {
		return fmt.Errorf("cannot log at %q: want debug, info, warn or error", value)
	}
	*l = logLevel(level)
	return nil
}

func hintFor(err error) string {
	switch {
	case errors.Is(err, client.ErrNotJoined):
		return "join first: afloat-agent join --server https://HOST:PORT --token TOKEN --publisher-key FILE"
	case errors.Is(err, disk.ErrJournal):
		return "the journal cannot be trusted, so the agent holds still; with the file moved away it starts anew, and takes what is loaded for foreign until the next boot"
	case errors.Is(err, os.ErrPermission):
		return "run it as root"
	}
	return ""
}

// New returns the whole command tree.
func New(host Host) *cobra.Command {
	c := &commands{host: host}
	root := &cobra.Command{
		Use:           "afloat-agent",
		Short:         "Keep this host at what its afloat server asks, as far as its owner allows",
		Version:       version.String(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	f := root.PersistentFlags()
	f.StringVar(&c.folder.State, "state", agent.DefaultState, "folder of journal, identity and bundles")
	f.StringVar(&c.folder.Config, "config", agent.DefaultConfig, "folder of settings, publishers.d and the stop file")
	f.Var(&c.logLevel, "log", "least level of log lines on standard error: debug, info, warn, error")
	limits := converge.DefaultLimits()
	f.DurationVar(&c.limits.Proven, "proven-after", limits.Proven, "how long a live patch must be up to count as proven")
	f.DurationVar(&c.limits.Stall, "stall-after", limits.Stall, "how long a transition may take before it is reversed")
	f.DurationVar(&c.limits.Alone, "alone-for", 0, "how long a live patch that is not proven stays while the server is not heard (default: for as long as it takes)")
	f.IntVar(&c.limits.Loads.Count, "loads-per-hour", limits.Loads.Count, "how many live patches the server may have loaded here within an hour")
	f.IntVar(&c.limits.Actions.Count, "actions-per-hour", limits.Actions.Count, "how many reboots and other actions the server may order here within an hour")
	f.Int64Var(&c.retiredMB, "retired-mb", limits.Retired>>20, "how much memory the modules of earlier live patches may take up, in MB: they stay loaded until the next boot")
	f.DurationVar(&c.verifyWithin, "verify-within", 10*time.Minute, "how long after an ordered reboot a new kernel may take to prove itself, until the host goes back to the one before")
	f.StringVar(&c.bundleCache, "bundle-cache", "", "address of an HTTP cache in front of the server, such as http://cache:8080: bundles come from there, and from the server if that fails")
	f.BoolVar(&c.replaceable, "replaceable", false, "let the server have another machine take this one's place: it leaves rotation, and waits to be taken away")
	f.StringVar(&c.metrics, "metrics", "/var/lib/prometheus/node-exporter/afloat.prom", "file with this host's metrics for Prometheus's node exporter; none is written where there is no such folder")
	root.AddCommand(c.join(), c.run(), c.status(), c.apply(), c.revert(), c.unshield(), c.unpin(), c.busy(), c.anew(), c.withdrawals(), c.install(), c.preflight(), c.probe(), c.exchange(), c.mark())
	root.AddCommand(version.Command("", version.Protocols{Current: wire.Protocol, Oldest: wire.OldestProtocol, Wire: wire.Version}))
	return root
}

// commands is what all subcommands share.
type commands struct {
	host         Host
	folder       agent.Folder
	limits       converge.Limits
	retiredMB    int64
	verifyWithin time.Duration
	replaceable  bool
	metrics      string
	bundleCache  string
	logLevel     logLevel
}

// settingsFile has the flags that hold for each start of the agent.
const settingsFile = "agent.yaml"

func (c *commands) options(cmd *cobra.Command) (agent.Options, error) {
	if err := flags.ReadFile(filepath.Join(c.folder.Config, settingsFile), cmd.Flags()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return agent.Options{}, err
	}
	if c.limits.Proven <= 0 || c.limits.Stall <= 0 {
		return agent.Options{}, errors.New("cannot use a time of 0 for --proven-after or --stall-after")
	}
	c.limits.Loads.Within, c.limits.Actions.Within = time.Hour, time.Hour
	c.limits.Retired = c.retiredMB << 20
	if err := c.limits.Check(); err != nil {
		return agent.Options{}, err
	}
	if c.limits.Alone > 0 { // hosts that lose their server together do not act together
		c.limits.Alone += rand.N(c.limits.Alone / 4)
	}
	o, err := c.host()
	o.Folder, o.Version, o.Limits, o.VerifyWithin = c.folder, version.String(), c.limits, c.verifyWithin
	o.BundleCache = c.bundleCache
	if o.Replaceable = c.replaceable; c.folder.State == agent.DefaultState || cmd.Flags().Changed("metrics") {
		o.Metrics = c.metrics // a second agent on the host would overwrite it
	}
	o.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.Level(c.logLevel)}))
	return o, err
}

func (c *commands) run() *cobra.Command {
	return &cobra.Command{
		Use: "run", Short: "Run the agent until it is told to stop", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := c.options(cmd)
			if err != nil {
				return err
			}
			a, err := agent.New(o)
			if err != nil {
				return err
			}
			return a.Run(cmd.Context())
		},
	}
}

func (c *commands) mark() *cobra.Command {
	return &cobra.Command{
		Use:   "shutdown-mark",
		Short: "Journal that this boot is about to end in order",
		Long: "Journal that this boot is about to end in order, so that the next one is not taken for a crash.\n" +
			"To be called by the init system on its way down; starting the agent again in this boot takes it back.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := c.rescue(cmd)
			if err != nil {
				return err
			}
			return l.MarkShutdown(cmd.Context())
		},
	}
}

func (c *commands) local(cmd *cobra.Command) (*agent.Local, error) {
	o, err := c.options(cmd)
	if err != nil {
		return nil, err
	}
	return agent.NewLocal(o), nil
}

// progress prints each action that does something.
func progress(w io.Writer) func(converge.Action) {
	return func(a converge.Action) {
		if a.Kind != converge.Wait && a.Kind != converge.Watch {
			fmt.Fprintf(w, "%s: %s\n", a.Kind, a.Reason)
		}
	}
}
