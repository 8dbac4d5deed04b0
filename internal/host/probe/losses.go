package probe

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Losses are what of the host would not survive a reboot. Heavy ones keep it from one:
// services and data that nobody would bring back.
type Losses struct{ Heavy, Light []string }

// Losses looks for services that run and are not enabled, and for file systems that were
// mounted by hand. What the owner has excused is light.
func (h *Host) Losses(ctx context.Context, config string) (Losses, error) {
	units, err := h.units(ctx, "--state=running,mounted", "*.service", "*.mount")
	if err != nil {
		return Losses{}, err
	}
	harmless, err := excused(config)
	if err != nil {
		return Losses{}, err
	}
	var l Losses
	returns := h.harmlessMounts(units)
	for _, u := range units {
		what, why := lost(u)
		switch {
		case what == "" || returns[what]:
		case matches(harmless, what):
			l.Light = append(l.Light, what+" "+why+" (allowed by may-be-lost)")
		default:
			l.Heavy = append(l.Heavy, what+" "+why)
		}
	}
	return l, nil
}

// Changes are kernel parameters, addresses, routes and modules that the configuration would
// not bring back. They hold no reboot up, and neither does an answer that is missing.
func (h *Host) Changes(ctx context.Context) (all []string) {
	for _, look := range []func(context.Context) ([]string, error){h.parameters, h.setByHand, h.loadedByHand} {
		found, err := look(ctx)
		all = append(all, found...)
		if err != nil {
			all = append(all, "unknown, because a check failed: "+err.Error())
		}
	}
	return all
}

// lost names a unit that would not come back, and says why.
func lost(u unit) (what, why string) {
	switch id := u["Id"]; {
	case strings.HasSuffix(id, ".service"):
		if u["ActiveState"] != "active" || u["SubState"] != "running" || u["Type"] == "dbus" || u["TriggeredBy"]+u["WantedBy"]+u["RequiredBy"]+u["BoundBy"]+u["ConsistsOf"] != "" {
			return "", ""
		}
		// A unit of the owner's own that nothing wants was started by hand. Those of packages may be started by devices.
		own := u["UnitFileState"] == "static" && strings.HasPrefix(u["FragmentPath"], "/etc/systemd/system/") && !strings.Contains(id, "@")
		if u["UnitFileState"] == "disabled" || own {
			return id, "is running but not enabled"
		}
		// The agent runs its own commands again after a boot. A package installation must still finish first.
		self := u["MainPID"] == strconv.Itoa(os.Getpid()) // as in "systemd-run afloat-agent update --reboot"
		if u["Transient"] == "yes" && !self && !strings.HasPrefix(id, "afloat-run-") && id != "afloat-hook.service" {
			return id, "was started manually"
		}
	case strings.HasSuffix(id, ".mount"):
		if u["ActiveState"] == "active" && (u["FragmentPath"] == "" || u["Transient"] == "yes") && u["TriggeredBy"] == "" && holdsData(u["Where"], u["What"]) {
			return u["Where"], "was mounted manually, and systemd has no /etc/fstab entry for it (after adding one, run systemctl daemon-reload)"
		}
	}
	return "", ""
}

// Excuses is the file in which the owner names what may be lost, by patterns.
const Excuses = "may-be-lost"

func excused(config string) ([]string, error) {
	text, err := safefile.Text(filepath.Join(config, Excuses), input.MaxSettings)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the may-be-lost file: %w", err)
	}
	return strings.Fields(string(text)), nil
}

func matches(patterns []string, name string) bool {
	for _, p := range patterns {
		if ok, err := path.Match(p, name); ok && err == nil {
			return true
		}
	}
	return false
}

// parameters are those of the kernel whose value is not what the files will set.
func (h *Host) parameters(ctx context.Context) ([]string, error) {
	text, err := h.Ask(ctx, "systemd-analyze", "cat-config", "--no-pager", "sysctl.d")
	if err != nil {
		return nil, fmt.Errorf("read the sysctl configuration: %w", err)
	}
	set, names := map[string]string{}, []string{}
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), "=")
		name = strings.TrimPrefix(strings.TrimSpace(name), "-")
		if !ok || strings.ContainsAny(name[:min(1, len(name))], "#;") || strings.Contains(name, "*") {
			continue
		}
		if _, known := set[name]; !known {
			names = append(names, name)
		}
		set[name] = strings.Join(strings.Fields(value), " ") // the last one counts
	}
	var changed []string
	for _, name := range names {
		now, err := safefile.ReadFile(filepath.Join(h.Root, "proc/sys", parameterFile(name)))
		if is := strings.Join(strings.Fields(string(now)), " "); err == nil && is != set[name] {
			changed = append(changed, fmt.Sprintf("sysctl %s is %s, but is configured as %s", name, is, set[name]))
		}
	}
	return changed, nil
}

// parameterFile: a name with a dot before any slash has the two exchanged, as
// net.ipv4.conf.eth0/1.rp_filter has.
func parameterFile(name string) string {
	slash, dot := strings.Index(name, "/"), strings.Index(name, ".")
	if slash >= 0 && (dot < 0 || slash < dot) {
		return name
	}
	return strings.NewReplacer(".", "/", "/", ".").Replace(name)
}
