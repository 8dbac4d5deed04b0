package apt

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/transient"
)

// dpkg runs dpkg for the repairs that apt cannot do.
func (m manager) dpkg(ctx context.Context, args ...string) error {
	return explain(m.runDpkg(ctx, args))
}

// runDpkg runs dpkg as apt would: with the host's options, and between its hooks, which may make /usr
// writable. All of that is one program, so that the last hooks also run if the agent ends.
func (m manager) runDpkg(ctx context.Context, args []string) (string, error) {
	all, err := m.dpkgSettings(ctx)
	if err != nil {
		return "", err
	}
	return m.Run(ctx, "sh", "-c", all.script(args))
}

const pathSetting = "DPkg::Path"

// dpkgSettings returns how apt runs dpkg, with pkgmgr.ScriptPath first in its PATH.
func (m manager) dpkgSettings(ctx context.Context) (settings, error) {
	out, err := m.Ask(ctx, "apt-config", append([]string{"dump", "--no-empty", "--format", "%F %V%n", "DPkg", "Dir::Bin::dpkg"}, m.architectureOptions()...)...)
	if err != nil {
		return nil, fmt.Errorf("read apt's configuration: %w", err)
	}
	all := parseSettings(out)
	if dir := pkgmgr.ScriptPath(ctx); dir != "" {
		path := cmp.Or(all.value(pathSetting), "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
		all = slices.Insert(all, 0, setting{strings.ToLower(pathSetting), dir + ":" + path})
	}
	return all, nil
}

const (
	hooksBeforeInstall = "DPkg::Pre-Install-Pkgs"
	// preconfigure is debconf's stock entry in that list. It runs the packages' config scripts early, so that a person can answer
	// all questions at once. Nobody is asked here, and each postinst runs its config script again, as after "dpkg --install".
	preconfigure = "/usr/sbin/dpkg-preconfigure --apt || true"
)

// withoutPreconfiguring returns the options with which apt runs all of the host's hooks but that one.
func (m manager) withoutPreconfiguring(all settings) []string {
	const file = ".hooks.conf" // only a file can empty a list
	hooks := all.list(hooksBeforeInstall)
	if !slices.Contains(hooks, preconfigure) || m.writeCache(file, "#clear "+hooksBeforeInstall+";\n") != nil { // it only costs time
		return nil
	}
	options := []string{"--config-file", m.Cache.Path(file)}
	for _, command := range hooks {
		if command != preconfigure {
			options = append(options, "-o", hooksBeforeInstall+"::="+command)
		}
	}
	return options
}

// setting is one value of apt's configuration. Its key is in lower case.
type setting struct{ key, value string }

type settings []setting

func parseSettings(dump string) (all settings) {
	for line := range strings.Lines(dump) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		all = append(all, setting{strings.ToLower(decoded(key)), decoded(value)})
	}
	return all
}

func decoded(text string) string {
	plain, err := url.PathUnescape(text)
	if err != nil {
		return text
	}
	return plain
}

func (all settings) value(key string) string {
	if i := slices.IndexFunc(all, func(s setting) bool { return s.key == strings.ToLower(key) }); i >= 0 {
		return all[i].value
	}
	return ""
}

// list returns the items of a list, with or without names.
func (all settings) list(key string) (values []string) {
	for _, s := range all {
		if name, ok := strings.CutPrefix(s.key, strings.ToLower(key)+"::"); ok && !strings.Contains(name, "::") {
			values = append(values, s.value)
		}
	}
	return values
}

// script returns the shell commands for one run of dpkg. As in apt, a hook that fails before dpkg ends
// the run, and the hooks after dpkg also run if dpkg has failed.
func (all settings) script(args []string) string {
	var b strings.Builder
	hook := func(list, input, command string) {
		fmt.Fprintf(&b, "%ssh -c %s || { echo 'E: a hook in %s failed' >&2; exit 100; }\n", input, transient.Quote(command), list)
	}
	if path := all.value(pathSetting); path != "" {
		b.WriteString("export PATH=" + transient.Quote(path) + "\n")
	}
	b.WriteString("cd /\n")
	for _, command := range all.list("DPkg::Pre-Invoke") {
		hook("DPkg::Pre-Invoke", "", command)
	}
	if i := slices.Index(args, "--unpack"); i >= 0 {
		for _, command := range all.list(hooksBeforeInstall) {
			if all.takesFileList(command) {
				hook(hooksBeforeInstall, `printf '%s\n' `+transient.Quote(args[i+1:]...)+" | ", command)
			}
		}
	}
	dpkg := slices.Concat([]string{cmp.Or(all.value("Dir::Bin::dpkg"), "dpkg")}, all.list("DPkg::Options"), []string{"--force-confold"}, args)
	fmt.Fprintf(&b, "(cd %s && exec %s)\nstatus=$?\n", transient.Quote(cmp.Or(all.value("DPkg::Run-Directory"), "/")), transient.Quote(dpkg...))
	for _, command := range all.list("DPkg::Post-Invoke") {
		hook("DPkg::Post-Invoke", "", command)
	}
	return b.String() + "exit $status\n"
}

// takesFileList reports whether a hook of DPkg::Pre-Install-Pkgs reads only the names of package files from
// its input. The others, such as apt-listchanges, need apt's own plan.
func (all settings) takesFileList(command string) bool {
	program, _, _ := strings.Cut(command, " ")
	options := "DPkg::Tools::Options::" + program
	return cmp.Or(all.value(options+"::Version"), "1") == "1" && cmp.Or(all.value(options+"::InfoFD"), "0") == "0"
}
