// Package servercmd holds the commands that run, check, back up and restore a server.
package servercmd

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/notify"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/web"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

type serverOptions struct {
	state, socket, nats, publishers, roles string
	privateMetrics                         bool
	rate, alone, gateway                   string
	slots                                  map[string]int
	provider, metrics, alerts, console     string
	auditTo, notify                        []string
	access                                 accessOptions
	listen, advertise                      []string
	cluster                                store.Cluster
	shard                                  shardOptions
	services                               serviceOptions
	verbose                                bool
}

func NewServer() *cobra.Command {
	var o serverOptions
	cmd := &cobra.Command{
		Use: "server", Short: "Run the server", GroupID: "run", Args: cobra.NoArgs,
		Long: `Run the server that hosts and operators connect to.

One process serves NATS for the agents, HTTPS for joins, bundles, the API and the
web UI, and a unix socket for the afloat command. It keeps its data in the state
directory, and creates its CA and keys there at the first start.

The server needs no root privileges, and is safe to kill at any time.`,
		Example: `  afloat server --advertise afloat.example.org
  afloat server --config /etc/afloat/server.yaml`,
	}
	var settings string
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if settings != "" {
			if err := flags.ReadFile(settings, cmd.Flags()); err != nil {
				return err
			}
		}
		warnOfQuotes(cmd)
		return runServer(cmd.Context(), cmd.OutOrStdout(), o)
	}
	f := cmd.Flags()
	f.StringVar(&settings, "config", "", "YAML settings file whose keys are these flags, such as \"advertise: [afloat.example.org]\"; the command line overrides it")
	f.StringVar(&o.state, "state", cmdutil.DefaultState(), "directory for the server's keys, store and bundles")
	f.StringSliceVar(&o.listen, "listen", []string{"0.0.0.0:7443"}, "HOST:PORT for HTTPS: joins, bundles, the API and the web UI; repeatable; the first port goes into join commands; port 0 picks a free one")
	f.StringVar(&o.nats, "listen-nats", "0.0.0.0:7422", "HOST:PORT for the agents' NATS connections; port 0 picks a free one")
	f.StringSliceVar(&o.advertise, "advertise", nil, "name or IP address at which hosts reach this server, also written into its certificate; repeatable (default: this machine's host name)")
	f.StringVar(&o.socket, "socket", "", "path of the unix socket for the afloat command (default: STATE/afloat.sock)")
	f.StringVar(&o.publishers, "publishers", "", "directory of trusted publishers' .pub files: the catalog accepts only bundles that they signed; hosts always verify signatures themselves (default: accept any bundle)")
	f.StringVar(&o.roles, "roles", "", "file with lines \"USER ROLE\" for users of the socket, where ROLE is viewer, operator or admin (default: root and the server's user are admins, others are viewers)")
	f.StringVar(&o.rate, "rate", "", "limit on how fast hosts start changes, across all rollouts, such as \"500 per 1m\"; it overrides policies, even emergency ones (default: no limit)")
	f.BoolVar(&o.privateMetrics, "private-metrics", false, "serve /metrics only to an API key that reads all hosts")
	f.StringVar(&o.alone, "alone", "", "most hosts that one operator may change alone, such as 500 or 20%; a larger rollout, wave approval, revert or acceptance needs a second operator; an API key counts as its owner (default: no limit)")
	f.StringToIntVar(&o.slots, "fleetlock", nil, "GROUP=SLOTS: how many hosts of a FleetLock group may reboot at once; repeatable (default: 1 per group)")
	f.StringVar(&o.provider, "provider", "", "program that creates and deletes machines for policies with a replace target")
	f.StringArrayVar(&o.auditTo, "audit-to", nil, "external destination for the signed head of the audit log, so that truncation can be detected: file:/PATH, syslog, syslog:udp://HOST:PORT or https://URL; repeatable")
	f.StringVar(&o.console, "listen-netconsole", "", "UDP HOST:PORT that receives the hosts' kernel logs, such as 0.0.0.0:7466; a kernel fault then holds the rollout within seconds, even if the host never comes back (default: off)")
	f.StringVar(&o.alerts, "alertmanager", "", "URL of the Alertmanager to check for the alerts in a policy's gate.metrics, such as http://alertmanager:9093")
	f.StringVar(&o.metrics, "prometheus", "", "URL of the Prometheus-compatible API that runs the queries in a policy's gate.metrics, such as http://prometheus:9090")
	f.StringArrayVar(&o.services.notifications, "notifications", nil, "where to send what needs attention, and summaries of runs: "+notify.Forms+"; the prefix attention+ asks for less, and runs+ or all+ for more; repeatable")
	f.StringArrayVar(&o.notify, "notify", nil, "like --notifications, but sends every event of a rollout and no summaries; repeatable")
	o.access.flags(f)
	clusterFlags(f, &o.cluster)
	f.StringVar(&o.gateway, "gateway-for", "", "run as a gateway for the hosts that match this selector, such as site=oslo: only they connect here, and this server never becomes the leader; requires --nats")
	o.shard.flags(f)
	o.services.flags(f)
	f.BoolVarP(&o.verbose, "verbose", "v", false, "include debug messages in the log")
	return cmd
}

func (o *serverOptions) defaults() error {
	if o.socket == "" {
		o.socket = filepath.Join(o.state, cmdutil.SocketName)
	}
	if len(o.advertise) == 0 {
		name, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("read this machine's host name: %w", err)
		}
		o.advertise = []string{name}
	}
	for _, a := range o.advertise {
		if err := checkAdvertised(a); err != nil {
			return err
		}
	}
	for _, a := range o.listen {
		if err := checkListen("--listen", a); err != nil {
			return err
		}
	}
	return checkListen("--listen-nats", o.nats)
}

// checkSlots refuses a group that could never reboot: that is more likely a mistake.
func checkSlots(slots map[string]int) (map[string]int, error) {
	for group, n := range slots {
		if n < 1 {
			return nil, cmdutil.WithHint(fmt.Errorf("invalid --fleetlock %s=%d: a group needs at least 1 slot", group, n), "use --fleetlock %s=1 or more", group)
		}
	}
	return slots, nil
}

// checkListen refuses an address that cannot be listened on, before anything is
// started. One that is only taken is found out later: then another server on the
// same state directory is the better explanation.
func checkListen(flag, addr string) error {
	l, err := net.Listen("tcp", addr)
	if err == nil {
		return l.Close()
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil
	}
	hint := "use HOST:PORT with an address of this machine, such as 0.0.0.0:7443"
	if errors.Is(err, fs.ErrPermission) {
		hint = "use port 1024 or higher, or grant the process CAP_NET_BIND_SERVICE"
	}
	return cmdutil.WithHint(fmt.Errorf("cannot listen on %s %s: %w", flag, addr, cmdutil.ListenCause(err)), "%s", hint)
}

// config reads what the flags name.
func (o *serverOptions) config() (c server.Config, roles httpapi.Roles, err error) {
	if err := o.defaults(); err != nil {
		return c, nil, err
	}
	level := slog.LevelInfo
	if o.verbose {
		level = slog.LevelDebug
	}
	if o.provider != "" {
		if err := hook.Executable(o.provider); err != nil {
			return c, nil, fmt.Errorf("cannot use --provider: %w", err)
		}
	}
	c = server.Config{Dir: o.state, Provider: o.provider, Console: o.console, NATSListen: o.nats, Advertise: o.advertise, Version: version.String(),
		Log: output.Logger(os.Stderr, level)}
	if len(o.cluster.URLs) > 0 {
		c.Cluster = &o.cluster
	}
	if c.Public, err = o.access.public(); err != nil {
		return c, nil, err
	}
	if err := checkCertificate(c); err != nil {
		return c, nil, err
	}
	if c.Publishers, err = ReadPublishers(o.publishers); err != nil {
		return c, nil, err
	}
	if roles, err = readRoles(o.roles); err != nil {
		return c, nil, err
	}
	if c.Rate, err = readRate(o.rate); err != nil {
		return c, nil, err
	}
	c.PrivateMetrics = o.privateMetrics
	if o.alone != "" {
		if c.Alone, err = policy.ParseAmount(o.alone); err != nil || c.Alone.Zero() || c.Alone.Quorum {
			return c, nil, cmdutil.WithHint(fmt.Errorf("invalid --alone %q", o.alone), "use a number of hosts or a percentage, such as 500 or 20%%")
		}
	}
	if c.Slots, err = checkSlots(o.slots); err != nil {
		return c, nil, err
	}
	err = o.connect(&c)
	return c, roles, err
}

// connect reads which other services the server tells and asks.
func (o *serverOptions) connect(c *server.Config) (err error) {
	if c.Gateway, err = fleet.ParseSelector(o.gateway); err != nil {
		return fmt.Errorf("cannot use --gateway-for: %w", err)
	}
	if o.gateway != "" && c.Cluster == nil {
		return cmdutil.WithHint(errors.New("--gateway-for requires a NATS cluster"), "add the same --nats as on the other servers")
	}
	if err := o.shard.apply(c, o.cluster); err != nil {
		return err
	}
	for _, to := range o.auditTo {
		w, err := auditlog.ParseWitness(to)
		if err != nil {
			return err
		}
		c.Witnesses = append(c.Witnesses, w)
	}
	return o.services.apply(c, o.metrics, o.alerts, o.notify)
}

func runServer(ctx context.Context, out io.Writer, o serverOptions) error {
	config, roles, err := o.config()
	if err != nil {
		return err
	}
	warnOfForeignState(config.Log, o.state)
	people, err := o.access.signIn()
	if err != nil {
		return err
	}
	listen := web.Config{State: o.state, Listen: o.listen, Socket: o.socket, Roles: roles, OpenID: people, Log: config.Log}
	if listen.Heartbeat, err = o.services.heartbeat(); err != nil {
		return err
	}
	err = Run(ctx, config, listen, func(ctx context.Context, url string) {
		if config.Cluster != nil {
			fmt.Fprintf(out, "afloat %s is serving %s, with the NATS cluster at %s\nsocket: %s\n", config.Version, url, config.Cluster, o.socket)
		} else if err := greet(ctx, out, o.socket); err != nil && ctx.Err() == nil {
			config.Log.Warn("cannot print the join command", "err", err) // the server itself is up
		}
	})
	if _, unopened := errors.AsType[OpenError](err); unopened || config.Cluster != nil {
		return explainOpen(explainListen(err), o.state)
	}
	return explainListen(err)
}

// warnOfForeignState only warns, because containers often run as root on a user's volume.
func warnOfForeignState(log *slog.Logger, state string) {
	owner, err := statedir.OwnerOf(state)
	if err != nil {
		return // the server creates the directory, or reports the error
	}
	defer owner.Close()
	if owner.Foreign() {
		log.Warn("the server runs as root on another user's state directory, so that user can make it write anywhere; run it as that user", "state", state)
	}
}

// readRate reads the change rate of the fleet.
func readRate(s string) (policy.Rate, error) {
	if s == "" {
		return policy.Rate{}, nil
	}
	rate, err := policy.ParseRate(s)
	if err != nil {
		return rate, cmdutil.WithHint(fmt.Errorf("invalid --rate: %w", err), `for example: --rate "500 per 1m"`)
	}
	return rate, nil
}

// explainOpen says what to do about a state directory that cannot be used.
func explainOpen(err error, state string) error {
	switch _, hinted := errors.AsType[*cmdutil.HintError](err); {
	case hinted:
	case errors.Is(err, statedir.ErrRunning):
		return cmdutil.WithHint(err, "stop that server first, or use another --state")
	case errors.Is(err, store.ErrAbandoned):
		return cmdutil.WithHint(err, `to use this cluster again, run "afloat cluster move" on that server`)
	case errors.Is(err, store.ErrClaimed):
		return cmdutil.WithHint(err, "before the first start, copy identity.json from another server of this cluster to %s", state)
	case errors.Is(err, fs.ErrPermission):
		return cmdutil.WithHint(err, "make the server's user (uid %[2]d) the owner of %[1]s, or use another --state", state, os.Getuid())
	case errors.Is(err, syscall.EROFS), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ENOSPC):
		return cmdutil.WithHint(err, "use a --state directory on a writable disk with free space")
	}
	return err
}

// explainListen says what to do about an address that another program has. The
// engine inside says so in words alone.
func explainListen(err error) error {
	if err == nil || !errors.Is(err, syscall.EADDRINUSE) && !strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
		return err
	}
	return cmdutil.WithHint(err, "stop the program that uses the port, or choose other addresses with --listen and --listen-nats")
}

// greet says where the server is and how a host joins. Only a person who starts a
// first server gets a token for it (one host, one hour, observe): what is written
// to a journal is read by others.
func greet(ctx context.Context, out io.Writer, socket string) error {
	c := cmdutil.Dial(socket)
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "afloat %s is serving %s and %s (epoch %d)\n", status.Version,
		strings.Join(status.HTTPS, " "), strings.Join(status.NATS, " "), status.Epoch)
	fmt.Fprintf(out, "socket: %s\n", socket)
	if status.Hosts > 0 || !isTerminal(out) {
		fmt.Fprintln(out, `to add hosts, run "afloat token create"`)
		return nil
	}
	made, err := c.CreateToken(ctx, api.CreateTokenRequest{})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "to add one host, run this on it before %s (for more hosts: afloat token create):\n  %s\n",
		humanize.Clock(made.Expires.Local()), made.Join)
	return nil
}

func isTerminal(out io.Writer) bool {
	f, ok := wire.Unmasked(out).(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// ReadPublishers reads the .pub files in dir, which may be "".
func ReadPublishers(dir string) ([]ed25519.PublicKey, error) {
	if dir == "" {
		return nil, nil
	}
	names, err := filepath.Glob(filepath.Join(dir, "*.pub"))
	if err != nil {
		return nil, fmt.Errorf("read publishers: %w", err)
	}
	if len(names) == 0 {
		return nil, cmdutil.WithHint(fmt.Errorf("no publisher keys (*.pub) found in %s", dir), `run "afloat publisher keygen -o PATH", and copy PATH.pub there`)
	}
	var keys []ed25519.PublicKey
	for _, name := range names {
		data, err := input.Text(name, input.MaxSecret)
		if err != nil {
			return nil, fmt.Errorf("read publishers: %w", err)
		}
		key, err := bundle.ParsePublicKey(data)
		if err != nil {
			return nil, cmdutil.WithHint(fmt.Errorf("read publishers: %s: %w", name, err), `every .pub file in %s must be a public key from "afloat publisher keygen"`, dir)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func readRoles(path string) (httpapi.Roles, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read roles: %w", err)
	}
	defer f.Close()
	roles, err := httpapi.ReadRoles(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return roles, nil
}
