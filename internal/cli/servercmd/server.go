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
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/daemon"
	"github.com/afloat-project/afloat/internal/server/notify"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/web"
	"github.com/afloat-project/afloat/internal/server/web/operatorapi"
)

type serverOptions struct {
	state, socket, nats, publishers, roles string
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
		Use:     "server",
		Short:   "Run the server that hosts connect to",
		GroupID: "run",
		Args:    cobra.NoArgs,
		Long: `Runs the server: the embedded NATS server for the hosts' connections, HTTPS for
joining and bundles, and a unix socket for this command line. Everything it
keeps is in the state directory; its own CA and keys are made there at the
first start. It runs as a normal user and may be killed at any time.`,
		Example: "  afloat server --advertise afloat.example.org",
	}
	var settings string
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if settings != "" {
			if err := flags.ReadFile(settings, cmd.Flags()); err != nil {
				return err
			}
		}
		return runServer(cmd.Context(), cmd.OutOrStdout(), o)
	}
	f := cmd.Flags()
	f.StringVar(&settings, "config", "", "YAML file with any of these flags, such as \"advertise: [afloat.example.org]\"; the command line goes before it")
	f.StringVar(&o.state, "state", cmdutil.DefaultState(), "state directory")
	f.StringSliceVar(&o.listen, "listen", []string{"0.0.0.0:7443"}, "HOST:PORT for HTTPS, may be given again; port 0 picks one")
	f.StringVar(&o.nats, "listen-nats", "0.0.0.0:7422", "HOST:PORT for the hosts' connections; port 0 picks one")
	f.StringSliceVar(&o.advertise, "advertise", nil, "name or address under which hosts reach this server, may be given again (default: this machine's name)")
	f.StringVar(&o.socket, "socket", "", "socket for the command line (default STATE/afloat.sock)")
	f.StringVar(&o.publishers, "publishers", "", "folder of publishers' .pub files: only their bundles enter the catalog")
	f.StringVar(&o.roles, "roles", "", "file of lines \"USER ROLE\": viewer, operator or admin")
	f.StringVar(&o.rate, "rate", "", "most hosts that may start in a time, all rollouts together, such as \"500 per 1m\" (default: no bound)")
	f.StringVar(&o.alone, "alone", "", "most hosts, such as 500 or 20%, that a rollout may concern which one person lets go: a bigger one waits until a second person resumes it (default: any)")
	f.StringToIntVar(&o.slots, "fleetlock", nil, "GROUP=SLOTS: how many hosts of a FleetLock group may reboot at once (default 1), may be given again")
	f.StringVar(&o.provider, "provider", "", "program that makes the machines which replace hosts (target replace)")
	f.StringArrayVar(&o.auditTo, "audit-to", nil, "where the signed head of the audit trail is kept as well, may be given again: file:/PATH, syslog, syslog:udp://HOST:PORT or https://URL")
	f.StringVar(&o.console, "listen-netconsole", "", "HOST:PORT (UDP) for the last words of hosts' kernels, such as 0.0.0.0:7466 (default: none)")
	f.StringVar(&o.alerts, "alertmanager", "", "URL of the Alertmanager whose alerts hold rollouts, where gate.metrics of a policy names them, such as http://alertmanager:9093")
	f.StringVar(&o.metrics, "prometheus", "", "URL of the metrics store that answers gate.metrics of policies, such as http://prometheus:9090")
	f.StringArrayVar(&o.notify, "notify", nil, "who is told when a rollout holds, reverts, ends a wave or is complete, and when reboots are overdue, may be given again: "+notify.Forms)
	o.access.flags(f)
	clusterFlags(f, &o.cluster)
	f.StringVar(&o.gateway, "gateway-for", "", "selector, such as site=oslo: these hosts connect here, others do not, and this server never leads; needs --nats")
	o.shard.flags(f)
	o.services.flags(f)
	f.BoolVarP(&o.verbose, "verbose", "v", false, "log more")
	return cmd
}

func (o *serverOptions) defaults() error {
	if o.socket == "" {
		o.socket = filepath.Join(o.state, cmdutil.SocketName)
	}
	if len(o.advertise) == 0 {
		name, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("read this machine's name: %w", err)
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
			return nil, cmdutil.WithHint(fmt.Errorf("cannot give group %s %d slots", group, n), "give --fleetlock %s=1 or more", group)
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
	hint := "give HOST:PORT with an address of this machine, such as 0.0.0.0:7443"
	if errors.Is(err, fs.ErrPermission) {
		hint = "give a port from 1024 up, or let the server use lower ones"
	}
	return cmdutil.WithHint(fmt.Errorf("cannot listen on %s %s: %w", flag, addr, cmdutil.ListenCause(err)), "%s", hint)
}

// config reads what the flags name.
func (o *serverOptions) config() (c server.Config, roles operatorapi.Roles, err error) {
	if err := o.defaults(); err != nil {
		return c, nil, err
	}
	level := slog.LevelInfo
	if o.verbose {
		level = slog.LevelDebug
	}
	if o.provider != "" {
		if err := hook.Check(o.provider); err != nil {
			return c, nil, fmt.Errorf("cannot use --provider: %w", err)
		}
	}
	c = server.Config{Dir: o.state, Provider: o.provider, Console: o.console, NATSListen: o.nats, Advertise: o.advertise, Version: version.String(),
		Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))}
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
	if o.alone != "" {
		if c.Alone, err = policy.ParseAmount(o.alone); err != nil || c.Alone.Zero() || c.Alone.Quorum {
			return c, nil, cmdutil.WithHint(fmt.Errorf("cannot use --alone %q", o.alone), "give a number of hosts or a share of them, such as 20%%")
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
		return cmdutil.WithHint(errors.New("cannot be a gateway without a NATS cluster"), "give the same --nats as the other servers have")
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
	people, err := o.access.signIn()
	if err != nil {
		return err
	}
	listen := web.Config{State: o.state, Listen: o.listen, Socket: o.socket, Roles: roles, OpenID: people, Log: config.Log}
	err = daemon.Run(ctx, config, listen, func(ctx context.Context, url string) {
		if config.Cluster != nil {
			fmt.Fprintf(out, "afloat %s serves %s, with the cluster at %s\nsocket: %s\n", config.Version, url, config.Cluster, o.socket)
		} else if err := greet(ctx, out, o.socket); err != nil && ctx.Err() == nil {
			config.Log.Warn("no join command", "err", err) // the server itself is up
		}
	})
	if _, unopened := errors.AsType[daemon.OpenError](err); unopened || config.Cluster != nil {
		return explainOpen(explainListen(err), o.state)
	}
	return explainListen(err)
}

// readRate reads the change rate of the fleet.
func readRate(s string) (policy.Rate, error) {
	if s == "" {
		return policy.Rate{}, nil
	}
	rate, err := policy.ParseRate(s)
	if err != nil {
		return rate, cmdutil.WithHint(fmt.Errorf("cannot keep to --rate: %w", err), `give for example --rate "500 per 1m"`)
	}
	return rate, nil
}

// explainOpen says what to do about a state directory that cannot be used.
func explainOpen(err error, state string) error {
	switch _, hinted := errors.AsType[*cmdutil.HintError](err); {
	case hinted:
	case errors.Is(err, statedir.ErrRunning):
		return cmdutil.WithHint(err, "stop it first, or give another --state")
	case errors.Is(err, store.ErrAbandoned):
		return cmdutil.WithHint(err, "afloat cluster move on that server brings it here again")
	case errors.Is(err, store.ErrClaimed):
		return cmdutil.WithHint(err, "copy identity.json from the state directory of another server of this cluster to %s before the first start", state)
	case errors.Is(err, fs.ErrPermission):
		return cmdutil.WithHint(err, "give %s to the user that runs the server (uid %d), or give another --state", state, os.Getuid())
	case errors.Is(err, syscall.EROFS), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ENOSPC):
		return cmdutil.WithHint(err, "give a --state on a disk that can be written to")
	}
	return err
}

// explainListen says what to do about an address that another program has. The
// engine inside says so in words alone.
func explainListen(err error) error {
	if err == nil || !errors.Is(err, syscall.EADDRINUSE) && !strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
		return err
	}
	return cmdutil.WithHint(err, "another program listens there: give other addresses with --listen and --listen-nats")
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
	fmt.Fprintf(out, "afloat %s serves %s and %s, epoch %d\n", status.Version,
		strings.Join(status.HTTPS, " "), strings.Join(status.NATS, " "), status.Epoch)
	fmt.Fprintf(out, "socket: %s\n", socket)
	if status.Hosts > 0 || !isTerminal(out) {
		fmt.Fprintln(out, "to let hosts join: afloat token create")
		return nil
	}
	made, err := c.CreateToken(ctx, api.CreateTokenRequest{})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "to join one host (until %s; more with: afloat token create):\n  %s\n",
		made.Expires.Local().Format(time.TimeOnly), made.Join)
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
		return nil, cmdutil.WithHint(fmt.Errorf("cannot find a publisher's key in %s", dir), "afloat keygen -o PATH makes PATH.pub")
	}
	var keys []ed25519.PublicKey
	for _, name := range names {
		data, err := input.Text(name, input.MaxSecret)
		if err != nil {
			return nil, fmt.Errorf("read publishers: %w", err)
		}
		key, err := bundle.ParsePublicKey(data)
		if err != nil {
			return nil, cmdutil.WithHint(fmt.Errorf("read publishers: %s: %w", name, err), "keep only PATH.pub files that `afloat keygen -o PATH` wrote in %s", dir)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func readRoles(path string) (operatorapi.Roles, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read roles: %w", err)
	}
	defer f.Close()
	roles, err := operatorapi.ReadRoles(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return roles, nil
}
