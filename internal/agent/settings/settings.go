// Package settings declares the agent's settings and reads them from agent.yaml.
//
// The command line takes precedence over agent.yaml, and agent.yaml over agent.json, which
// holds the flags of join. A value that is overridden produces a warning.
package settings

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/standalone"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const fileName, legacyName = "agent.yaml", "agent.json"

var defaults = Host{Ceiling: fleet.ModeAct}

// Host holds the settings that join can write. An empty field is not set.
type Host struct {
	Name    string       `json:"name,omitempty"`
	Labels  fleet.Labels `json:"labels,omitzero"`
	Ceiling fleet.Mode   `json:"ceiling,omitempty"` // the most that the server may raise this host to
}

// over returns h, with the values of base where h has none.
func (h Host) over(base Host) Host {
	if h.Labels == nil {
		h.Labels = base.Labels
	}
	return Host{cmp.Or(h.Name, base.Name), h.Labels, cmp.Or(h.Ceiling, base.Ceiling)}
}

// Hostname is the name for people: Name, or else the machine's.
func (h Host) Hostname() string {
	name, _ := os.Hostname() // empty after an error
	return cmp.Or(h.Name, name, "unknown")
}

// CheckCeiling rejects a mode that cannot be a ceiling.
func CheckCeiling(m fleet.Mode) error {
	if m != fleet.ModeAct && m != fleet.ModeObserve {
		return fmt.Errorf("invalid ceiling %q: expected observe or act", m)
	}
	return nil
}

// Settings are everything that an administrator sets for the agent.
type Settings struct {
	Host
	Log                  slog.Level
	Limits               converge.Limits
	VerifyWithin         time.Duration
	BundleCache, Metrics string
	Replaceable          bool
	PinnedKeysOnly       bool
	PolicyChecks         bool
	SkipSignals          signals.Skip
	ServiceLogs          bool
	Packages             Packages
	Vendor               Vendor
	Standalone           standalone.Settings
	// Flags are the settings that can also be given on the command line.
	Flags *pflag.FlagSet
	// Warnings name the values that Load found overridden, or probably mistaken.
	Warnings []string

	retiredMB int64
	config    *string         // the folder of agent.json and rotation.json, which agent.yaml can change
	given     map[string]bool // flags on the command line
	path      string          // of agent.yaml
	text      []byte
	fields    []syntax.Field
	doubts    []string      // about the file that is being read
	own       Host          // as agent.yaml has it
	rotation  *drain.Config // nil if agent.yaml has no such section
	restarts  restart.Rules
	legacy    Host // as agent.json has it
	hasLegacy bool
	latest    atomic.Pointer[Settings] // the last result of reread
}

// New returns the default settings. The flags --state and --config write to the arguments.
func New(state, config *string) *Settings {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	s := &Settings{Host: defaults, Standalone: standalone.Defaults(), Flags: f, config: config, given: map[string]bool{}}
	s.Limits.Loads.Within, s.Limits.Actions.Within = time.Hour, time.Hour
	f.StringVar(state, "state", *state, "directory for the agent's journal, identity and bundles")
	f.StringVar(config, "config", *config, "directory with agent.yaml, publishers.d and the stop file")
	f.Var((*logLevel)(&s.Log), "log", "log level: debug, info, warn or error")
	limits := converge.DefaultLimits()
	flags.DurationVar(f, &s.Limits.Proven, "proven-after", limits.Proven,
		"how long a new live patch or package update must run without a kernel fault or failed health check to count as stable (proven)")
	flags.DurationVar(f, &s.Limits.Stall, "stall-after", limits.Stall, "how long the kernel may take to switch all tasks to a live patch before the agent reverts it")
	flags.DurationVar(f, &s.Limits.Alone, "alone-for", 0,
		"revert a live patch that is not yet stable if the server is unreachable for this long, plus up to 25% jitter; at least 3m (default: never)")
	f.IntVar(&s.Limits.Loads.Count, "loads-per-hour", limits.Loads.Count, "maximum number of live patch loads per hour, up to 64")
	f.IntVar(&s.Limits.Actions.Count, "actions-per-hour", limits.Actions.Count, "maximum number of reboots, restarts and other actions per hour, up to 64")
	f.Int64Var(&s.retiredMB, "retired-mb", limits.Retired>>20, "memory limit in MB for the modules of earlier live patches, which stay loaded until the next boot")
	flags.DurationVar(f, &s.VerifyWithin, "verify-within", 10*time.Minute,
		"how long the host may take to pass its health checks after a reboot or other action; a new kernel then falls back to the previous one")
	f.StringVar(&s.BundleCache, "bundle-cache", "",
		"URL of an HTTP cache for bundles, such as http://cache:8080; the agent falls back to the server after an error, a wrong file or 20s")
	f.BoolVar(&s.Replaceable, "replaceable", false, "allow rollouts to drain this host and replace it with a new machine")
	f.BoolVar(&s.PinnedKeysOnly, "pinned-keys-only", false, "disable key rotation: trust only the publisher keys in publishers.d, and not the successors that they have signed")
	f.BoolVar(&s.PolicyChecks, "policy-checks", true, "run the HTTP, TCP and unit checks of policies; if false, a policy that has checks does not change this host")
	f.StringSliceVar((*[]string)(&s.SkipSignals), "skip-signals", nil,
		`turn off the built-in checks and hints for these services or kinds of signal, such as nginx, "php*" or way-in; "*" turns off all`)
	f.BoolVar(&s.ServiceLogs, "service-logs", true, "send the server the last log lines of a failed service, and what failed hooks, checks and package scripts have printed; if false, they stay on the host")
	s.Packages.declare(f)
	s.Vendor.declare(f)
	f.StringVar(&s.Metrics, "metrics", "/var/lib/prometheus/node-exporter/afloat.prom",
		"file for the afloat_agent_* metrics, for the node exporter's textfile collector; not written if its directory does not exist")
	return s
}

// Load reads the files, after the command line has been parsed. It applies every valid setting
// even if it fails, for commands that must work with a broken file.
func (s *Settings) Load() error {
	s.Flags.VisitAll(func(f *pflag.Flag) { s.given[f.Name] = f.Changed })
	err := cmp.Or(s.check(), s.read(filepath.Join(*s.config, fileName)), s.readLegacy())
	err = cmp.Or(err, s.Packages.checkSettle(s.VerifyWithin)) // the keys may come in either order
	s.Host = s.own.over(s.legacy).over(defaults)
	for _, f := range changes(s.legacy.over(s.Host), s.Host) {
		s.warn("%s in %s is ignored, because %s sets it", f.Key, legacyName, s.path)
	}
	if _, conflict := s.Rotation(); err == nil && conflict != nil {
		s.warn("this host cannot be drained: %v", conflict)
	}
	if err == nil {
		s.Warnings = append(s.Warnings, flags.NegativeDurations(s.Flags)...)
	}
	s.warnOfForeignFiles()
	return err
}

// warnOfForeignFiles names the first of the agent's own files that root has given to another user.
// A refusal to start would leave the host without its updates and live patches.
func (s *Settings) warnOfForeignFiles() {
	keysAndHooks, _ := filepath.Glob(filepath.Join(*s.config, "*.d", "*"))
	own, _ := filepath.Glob(filepath.Join(*s.config, "*.d"))
	for _, path := range slices.Concat([]string{s.Flags.Lookup("state").Value.String(), *s.config, s.path, s.ImportedPath()}, own, keysAndHooks) {
		_, missing := os.Lstat(path)
		if err := safefile.Trusted(path); missing == nil && errors.Is(err, safefile.ErrForeign) {
			s.warn("%s decides what the agent does as root, but %v; run chown root and chmod go-w on that path", path, err)
			return
		}
	}
}

func (s *Settings) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// check completes the limits and validates them.
func (s *Settings) check() error {
	const maxMB = math.MaxInt64 >> 20 // more would overflow as bytes
	if s.retiredMB < 1 || s.retiredMB > maxMB {
		return fmt.Errorf("invalid retired-mb %d: expected 1 to %d", s.retiredMB, int64(maxMB))
	}
	s.Limits.Retired = s.retiredMB << 20
	if s.Limits.Proven <= 0 || s.Limits.Stall <= 0 {
		return errors.New("--proven-after and --stall-after must be greater than 0")
	}
	if err := s.SkipSignals.Validate(); err != nil {
		return fmt.Errorf("invalid skip-signals %w", err)
	}
	return cmp.Or(s.Limits.Check(), s.Packages.check(), s.Vendor.check())
}

// readOwn applies agent.yaml, if it exists, and returns the first error.
func (s *Settings) readOwn() (err error) {
	path := s.path
	if s.text, err = safefile.Text(path, input.MaxSettings); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read settings: %w", err)
	}
	root, err := syntax.YAML(s.text)
	if err == nil && root.Kind != syntax.Null {
		err, s.fields = root.Want(syntax.Mapping), root.Fields
	}
	readers := s.readers()
	for _, f := range s.fields { // one at a time, so that an error hides no later setting
		err = cmp.Or(err, (&syntax.Node{Kind: syntax.Mapping, Fields: []syntax.Field{f}}).EachField(readers))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, explainMisplaced(err))
	}
	s.warnOfDoubts(path)
	for _, text := range root.QuoteWarnings() {
		s.warn("%s: %s", path, text)
	}
	return nil
}

// readers returns the reader of each key of agent.yaml.
func (s *Settings) readers() map[string]func(*syntax.Node) error {
	readers := map[string]func(*syntax.Node) error{
		"name":     func(n *syntax.Node) error { return syntax.Decode(n, &s.own.Name) },
		"labels":   func(n *syntax.Node) error { return decode(n, &s.own.Labels, wire.CheckLabels) },
		"ceiling":  s.readCeiling,
		"restarts": s.readRestarts,
		"rotation": func(n *syntax.Node) error { return syntax.Decode(n, &s.rotation) },
	}
	maps.Copy(readers, s.importable())
	s.Flags.VisitAll(func(f *pflag.Flag) {
		readers[f.Name] = func(n *syntax.Node) error {
			if !s.given[f.Name] {
				return errorAt(n, cmp.Or(flags.Set(s.Flags, f.Name, n), s.check()))
			}
			if n.Text != f.Value.String() {
				s.warn("%s in %s is ignored, because the command line (or RUN_FLAGS in /etc/default/afloat-agent) has --%[1]s", f.Name, s.path)
			}
			return nil
		}
	})
	return readers
}

func (s *Settings) readCeiling(n *syntax.Node) error {
	mode := *n // the file's own spelling is kept for rewriting it
	mode.Text = strings.ToLower(n.Text)
	return decode(&mode, &s.own.Ceiling, CheckCeiling)
}

func decode[T fleet.Labels | fleet.Mode](n *syntax.Node, into *T, check func(T) error) error {
	if err := syntax.Decode(n, into); err != nil {
		return err
	}
	return errorAt(n, check(*into))
}

func errorAt(n *syntax.Node, err error) error {
	if err == nil {
		return nil
	}
	return n.Errorf("%v", flags.Explain(err))
}

func (s *Settings) readLegacy() error {
	path := filepath.Join(*s.config, legacyName)
	data, err := safefile.Bytes(path, input.MaxSettings)
	if s.hasLegacy = !errors.Is(err, fs.ErrNotExist); !s.hasLegacy {
		return nil
	}
	checked := defaults // tells an absent ceiling from an empty one
	err = cmp.Or(err, syntax.JSON(data, &s.legacy), syntax.JSON(data, &checked))
	if err = cmp.Or(err, CheckCeiling(checked.Ceiling)); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// Rotation reads the rotation settings again, so that changes apply without a restart. Any error
// in agent.yaml fails it: the key may be misspelled, and the agent would not start after a reboot.
// If rotation.json disagrees, neither file wins, because the wrong one would drop traffic.
func (s *Settings) Rotation() (drain.Config, error) {
	now, err := s.reread()
	if err != nil {
		return drain.Config{}, err
	}
	path := filepath.Join(*s.config, drain.ConfigFile)
	legacy, err := drain.ReadConfig(path)
	if now.rotation == nil || err != nil {
		return legacy, err
	}
	if _, err := os.Stat(path); err == nil && !reflect.DeepEqual(legacy, *now.rotation) {
		return drain.Config{}, fmt.Errorf("rotation in %s differs from %s: merge that file into %s and delete it", s.path, path, fileName)
	}
	return *now.rotation, nil
}

// reread returns agent.yaml as it is now. The agent asks every few seconds, so the file is parsed
// only if its content has changed.
func (s *Settings) reread() (*Settings, error) {
	text, err := safefile.Text(s.path, input.MaxSettings)
	if last := s.latest.Load(); last != nil && (err == nil || errors.Is(err, fs.ErrNotExist)) && bytes.Equal(text, last.text) {
		return last, nil
	}
	now := New(new(string), new(string))
	now.given = s.given
	if err := now.read(s.path); err != nil {
		return nil, err
	}
	s.latest.Store(now)
	return now, nil
}

// logLevel is the value of --log: a wrong one is refused before anything is done.
type logLevel slog.Level

func (l *logLevel) String() string { return strings.ToLower(slog.Level(*l).String()) }
func (l *logLevel) Type() string   { return "string" }

func (l *logLevel) Set(value string) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(value)); err != nil {
		return fmt.Errorf("invalid log level %q: expected debug, info, warn or error", value)
	}
	*l = logLevel(level)
	return nil
}
