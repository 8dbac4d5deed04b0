package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// automaticFiles are the settings of dnf-automatic 4 and 5. A later file overrides an earlier one.
var automaticFiles = []string{"usr/share/dnf5/dnf5-plugins/automatic.conf", "etc/dnf/dnf5-plugins/automatic.conf", "etc/dnf/automatic.conf"}

// installTimer installs updates whatever apply_updates says.
const installTimer = "dnf-automatic-install.timer"

var automaticTimers = []string{installTimer, "dnf5-automatic.timer", "dnf-automatic.timer"}

func (h Host) readAutomatic(ctx context.Context, p *Plan) error {
	var all options
	for _, name := range automaticFiles {
		text, err := safefile.Text(h.path(name), input.MaxSettings)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		p.Updater = "dnf-automatic"
		more, malformed := parseINI(string(text))
		if err = cmp.Or(err, malformed); err != nil {
			return fmt.Errorf("%s: %w", h.path(name), err)
		}
		all = append(all, more...)
	}
	applies := all.flag("commands.apply_updates", false)
	for _, timer := range automaticTimers {
		installs := applies || timer == installTimer
		if installs && h.timerState(ctx, timer) != nil {
			p.Updater, p.Active, p.timers = "dnf-automatic", true, append(p.timers, timer)
		}
	}
	if p.Updater == "" {
		return nil
	}
	p.translateAutomatic(all)
	if p.Active {
		sleep, _ := strconv.ParseUint(all.get("commands.random_sleep"), 10, 24) // dnf ignores an invalid value too
		p.translateSchedule(h.timerProperties(ctx, p.timers...), "", time.Duration(sleep)*time.Second)
		h.findDropIns(p, p.timers...)
	}
	return nil
}

// parseINI returns options with keys of the form SECTION.NAME. An indented line continues a value.
func parseINI(text string) (all options, err error) {
	section, inValue := "", false
	for i, line := range strings.Split(text, "\n") {
		content := strings.TrimSpace(line)
		key, value, assigns := strings.Cut(content, "=")
		switch {
		case content == "" || content[0] == '#' || content[0] == ';':
		case content[0] == '[':
			section, _, _ = strings.Cut(content[1:], "]")
			inValue = false
		case inValue && line[0] != content[0]:
			all[len(all)-1].value += " " + content
		case assigns:
			all, inValue = append(all, option{key: section + "." + strings.TrimSpace(key), value: strings.Trim(value, " \t\"'")}), true
		default:
			return nil, fmt.Errorf("line %d: expected [SECTION] or KEY = VALUE", i+1)
		}
	}
	return all, nil
}

func (p *Plan) translateAutomatic(all options) {
	switch kind := cmp.Or(all.get("commands.upgrade_type"), "default"); kind {
	case "default":
		p.set("updates", string(standalone.AllUpdates))
	case "security":
		p.set("updates", string(standalone.SecurityUpdates))
	default:
		p.block("upgrade_type %q: afloat would install security updates", kind)
	}
	p.Exclude = p.globsOf(all.get("base.exclude") + " " + all.get("base.excludepkgs"))
	p.Only = p.globsOf(all.get("base.includepkgs"))
	for _, key := range []string{"base.reposdir", "base.disable_excludes", "base.installroot"} {
		if all.get(key) != "" {
			p.block("%s: afloat uses only dnf's own configuration", key)
		}
	}
	p.translateAutomaticReboot(all)
	p.translateEmitters(all)
	p.noteUnread(all, "base.debuglevel commands.download_updates commands.network_online_timeout commands.random_sleep emitters.emit_no_updates emitters.send_error_messages")
}

// versionOrArch matches the patterns that dnf may compare with more than a package's name.
var versionOrArch = lazy.Regexp(`:|[a-z]\.\*$|-[0-9][0-9.]*(\*|$|-[0-9*])|\.(i.86|x86_64|aarch64|noarch|src|(el|fc)[0-9]+)\*?$`)

func (p *Plan) globsOf(list string) (patterns []string) {
	for _, glob := range items(list) {
		pattern := glob
		if strings.Contains(glob, "[") {
			pattern = "/" + standalone.GlobExpr(glob) + "/"
		}
		_, err := standalone.ParsePattern(pattern)
		if err == nil {
			patterns = append(patterns, pattern)
		}
		if err != nil || versionOrArch().MatchString(glob) {
			p.loseExclusion(fmt.Sprintf("the pattern %q in [base]: afloat matches only names; move it to /etc/dnf/dnf.conf, which afloat obeys", glob))
		}
	}
	return patterns
}

var shutdownCommand = lazy.Regexp(`^(?:\S*/)?shutdown -r (?:now|\+[0-5]|([0-9]+:[0-9]+))(?: [^;&|]*)?$`)

func (p *Plan) translateAutomaticReboot(all options) {
	when, command := all.get("commands.reboot"), cmp.Or(all.get("commands.reboot_command"), "shutdown -r now")
	if when != "when-needed" && when != "when-changed" {
		return
	}
	m := shutdownCommand().FindStringSubmatch(command)
	if m == nil {
		p.note("reboot_command: afloat does not reboot until you set standalone.reboot")
		return
	}
	p.setReboot(cmp.Or(m[1], "always"))
	if when == "when-changed" {
		p.note("reboot = when-changed: afloat reboots only if an update needs it")
	}
}

func (p *Plan) translateEmitters(all options) {
	var recipients string
	for _, emitter := range items(all.get("emitters.emit_via")) {
		switch emitter {
		case "stdio", "motd", "None":
		case "email", "command_email":
			recipients += " " + cmp.Or(all.get(emitter+".email_to"), "root")
			p.note("[%s], except email_to: afloat sends mail as root through this host's sendmail", emitter)
		default:
			p.note("emit_via = %s: afloat reports by mail, login message and metrics", emitter)
		}
	}
	if recipients != "" {
		p.setMail(recipients, string(standalone.MailOnChange))
	}
	for i, o := range all {
		if section, _, _ := strings.Cut(o.key, "."); section == "email" || section == "command" || section == "command_email" {
			all[i].read = true
		}
	}
}
