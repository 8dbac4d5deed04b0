// Package takeover replaces unattended-upgrades or dnf-automatic. It translates their settings,
// turns them off, and later turns on again exactly what it has turned off.
package takeover

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/agent/notice"
	"github.com/afloat-project/afloat/internal/agent/settings"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// Host is the machine whose updater is replaced.
type Host struct {
	Root string
	Run  boot.Runner
}

func (h Host) path(name string) string { return filepath.Join(h.Root, name) }

func (h Host) has(name string) bool {
	_, err := os.Stat(h.path(name))
	return err == nil
}

// Plan is the translation of another updater's settings.
type Plan struct {
	// Updater is "" if the host has none. Active is set if it installs updates by itself.
	Updater string `json:"updater"`
	Active  bool   `json:"active"`
	// Exclude and Only are the values of exclude-packages and only-packages.
	Exclude []string `json:"exclude,omitempty"`
	Only    []string `json:"only,omitempty"`
	// Notes name the settings that have no counterpart.
	Notes []string `json:"notes,omitempty"`
	// Blockers name those without which afloat would install other updates, or on other days.
	Blockers []string `json:"blockers,omitempty"`
	// LostExclusions are the blockers that keep packages back, and that Exclude and Only do not cover.
	LostExclusions []string `json:"-"`

	standalone []syntax.Field
	recipients []string
	timers     []string // those of dnf-automatic that install updates
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func (p *Plan) block(format string, args ...any) {
	p.Blockers = append(p.Blockers, fmt.Sprintf(format, args...))
}

func (p *Plan) loseExclusion(why string) {
	p.Blockers = append(p.Blockers, why)
	p.LostExclusions = append(p.LostExclusions, why)
}

// set adds a key to the section "standalone", unless it has no value.
func (p *Plan) set(key string, values ...string) { p.standalone = withField(p.standalone, key, values) }

func withField(fields []syntax.Field, key string, values []string) []syntax.Field {
	node := &syntax.Node{Kind: syntax.List}
	for _, v := range values {
		node.Items = append(node.Items, &syntax.Node{Kind: syntax.Scalar, Text: v})
	}
	switch len(values) {
	case 0:
		return fields
	case 1:
		node = node.Items[0]
	}
	return append(fields, syntax.Field{Key: key, Value: node})
}

// YAML returns the translated settings, or nil if there are none.
func (p *Plan) YAML() []byte {
	fields := withField(withField(nil, "exclude-packages", p.Exclude), "only-packages", p.Only)
	if len(p.standalone) > 0 {
		fields = append(fields, syntax.Field{Key: "standalone", Value: &syntax.Node{Kind: syntax.Mapping, Fields: p.standalone}})
	}
	if len(fields) == 0 {
		return nil
	}
	return (&syntax.Node{Kind: syntax.Mapping, Fields: fields}).Format()
}

// setReboot allows reboots only on a host that reboots by itself already.
func (p *Plan) setReboot(when string) {
	if p.Active {
		p.set("reboot", when)
		if len(p.Exclude) > 0 {
			p.note("automatic reboots: without a drain, afloat does not reboot while a service of an excluded package runs, unless restarts.always lists it")
		}
	} else {
		p.note("automatic reboots: they stay off, because %s is not enabled", p.Updater)
	}
}

func (p *Plan) setMail(recipients, on string) {
	for _, address := range items(recipients) {
		if err := settings.CheckMailAddress(address); err != nil {
			p.note("%v", err)
		} else {
			p.recipients = append(p.recipients, address)
		}
	}
	p.set("mail", p.recipients...)
	p.set("mail-on", on)
}

// items splits a list at commas and white space.
func items(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// InspectUpdater translates the settings of the host's updater alone. It changes nothing.
func (h Host) InspectUpdater(ctx context.Context) (*Plan, error) {
	p, read := &Plan{}, h.readAutomatic
	if h.has(unattendedProgram) {
		read = h.readUnattended
	}
	if err := read(ctx, p); err != nil {
		return nil, fmt.Errorf("read the settings of %s: %w", p.Updater, err)
	}
	return p, nil
}

// Inspect translates the settings of the host's updater and of needrestart. It changes nothing.
func (h Host) Inspect(ctx context.Context) (*Plan, error) {
	p, err := h.InspectUpdater(ctx)
	if err != nil {
		return nil, err
	}
	if err := h.readNeedrestart(ctx, p); err != nil {
		return nil, fmt.Errorf("read the settings of needrestart: %w", err)
	}
	if len(p.recipients) > 0 && notice.Mailer(h.Root) == "" {
		p.note("mail to %s: this host has neither sendmail nor mail", strings.Join(p.recipients, ", "))
	}
	if slices.Contains(p.Exclude, "*") {
		p.note("%s excludes every package, so afloat will install nothing either", p.Updater)
	}
	h.findCronJobs(p)
	return p, nil
}

// restartMode prints needrestart's mode. Its configuration is Perl code.
const restartMode = `our %nrconf; my $file = shift; eval do { local (@ARGV, $/) = $file; <> }; die "$file: $@" if $@; print $nrconf{restart}`

// readNeedrestart translates only the mode, because the agent reads the exempt services at each update.
func (h Host) readNeedrestart(ctx context.Context, p *Plan) error {
	const file = "etc/needrestart/needrestart.conf"
	if !h.has(file) || !h.has("usr/sbin/needrestart") {
		return nil
	}
	mode, err := h.Run(ctx, "perl", "-e", restartMode, h.path(file))
	if mode == "l" {
		p.set("restart", "false")
	}
	return err
}

var cronJob = lazy.Regexp(`(?m)^(?:[^#\n]*(?:[ \t]|bin/))?(unattended-upgrades?|dnf5?[- ]automatic)(\s|$)`)

func (h Host) findCronJobs(p *Plan) {
	for _, pattern := range []string{"etc/crontab", "etc/cron.*/*", "var/spool/cron/root", "var/spool/cron/crontabs/root"} {
		files, _ := filepath.Glob(h.path(pattern)) // the patterns are valid
		for _, file := range files {
			text, _ := safefile.Bytes(file, input.MaxSettings) // cron cannot read it either
			if m := cronJob().FindSubmatch(text); m != nil {
				p.note("%s also runs %s: remove that job yourself", file, m[1])
			}
		}
	}
}

// option is one setting of the other updater.
type option struct {
	key, value string
	read       bool
}

// options remember which settings were read, so that all others can be named. Keys ignore case.
type options []option

// get returns the last value of a key.
func (all options) get(key string) (value string) {
	for i, o := range all {
		if strings.EqualFold(o.key, key) {
			value, all[i].read = o.value, true
		}
	}
	return value
}

// flag reads a boolean. An unknown word has no effect.
func (all options) flag(key string, otherwise bool) bool {
	switch strings.ToLower(all.get(key)) {
	case "1", "true", "yes", "on", "with", "enable":
		return true
	case "0", "false", "no", "off", "without", "disable":
		return false
	}
	return otherwise
}

// noteUnread names the settings that were not translated, except the given ones, which do not matter.
func (p *Plan) noteUnread(all options, irrelevant string) {
	for _, o := range all {
		if !o.read && o.value != "" && !slices.Contains(strings.Fields(irrelevant), strings.ToLower(o.key)) {
			p.note("%s: afloat has no such setting", o.key) // the value may be a password
		}
	}
}
