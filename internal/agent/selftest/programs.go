package selftest

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// program is an outside program, with the options and subcommands that the agent gives it.
// TestProgramsMatchTheSource compares the table with the agent's source code.
type program struct {
	name string
	// on is the package format or the dnf program of the hosts that need it, or "" for all hosts.
	on string
	// optional is set if the agent calls the program only where it is installed.
	optional bool
	// parsed are command lines that the program must accept before --version, so that it does nothing.
	// The words of each are separated by spaces, and only the first may be a subcommand.
	parsed []string
	// listed are the words that its help must have, for a program that cannot be tested that way.
	listed string
	// help are the arguments that print that help, by default --help. Each entry is one call.
	help []string
	// advisory is set if a fault is only a warning: the agent does without, or the program's help is not known to be complete.
	advisory bool
}

var programs = []program{
	{name: "systemctl", parsed: []string{"--all --full --kill-who=main --no-block --no-legend --no-pager --now --plain --property=Id --root=/ --signal=KILL --state=active --type=service --value --wait"},
		listed: "daemon-reexec daemon-reload is-enabled is-system-running kill list-jobs list-units reboot reload reset-failed restart show"},
	{name: "systemd-run", parsed: []string{"--collect --description=x --property=KillMode=process --quiet --scope --setenv=A=b --unit=x --wait"}},
	{name: "journalctl", parsed: []string{"--lines=1 --no-hostname --no-pager --output=json --output-fields=MESSAGE --quiet --reverse --since=@1 --until=@2 --unit=x"}},
	{name: "journalctl", parsed: []string{"--grep=x"}, advisory: true},
	{name: "loginctl", parsed: []string{"--property=Class"}, listed: "show-session"},
	{name: "busctl", listed: "call"},
	{name: "systemd-analyze", parsed: []string{"--no-pager"}, listed: "cat-config"},
	{name: "env", parsed: []string{"--chdir=/"}},
	{name: "timeout", parsed: []string{"--signal=KILL"}},
	{name: "install", parsed: []string{"-d -D -m644 -oroot"}},
	{name: "sync", parsed: []string{"-f --file-system"}},
	{name: "sh"}, {name: "cat"}, {name: "flock"}, {name: "head"}, {name: "ldd"}, {name: "ln"}, {name: "rm"}, {name: "test"}, {name: "true"}, {name: "wc"},
	{name: "unshare", listed: "--mount --net", advisory: true}, {name: "mount", advisory: true}, {name: "su", advisory: true},
	{name: "setpriv", optional: true, listed: "--init-groups --no-new-privs --regid --reuid", advisory: true},
	{name: "ip", optional: true, listed: "-j", help: []string{"-help"}, advisory: true},
	{name: "nft", optional: true, listed: "--stateless --terse"},
	{name: "networkctl", optional: true, listed: "--json --no-pager list", advisory: true},

	{name: "apt-get", on: "deb", parsed: []string{"install --allow-downgrades --config-file=/dev/null --ignore-hold --mark-auto --no-remove --simulate --with-source=/dev/null --yes", "upgrade --with-new-pkgs"}},
	{name: "apt-config", on: "deb", parsed: []string{"dump --format=x --no-empty"}},
	{name: "apt-cache", on: "deb"}, {name: "apt-mark", on: "deb"},
	{name: "dpkg", on: "deb", parsed: []string{"--abort-after=1 --auto-deconfigure --force-confold --force-depends --verify-format=rpm"},
		listed: "--configure --set-selections --unpack --verify"},
	{name: "dpkg-query", on: "deb", listed: "--listfiles --search --show --showformat --status"},
	{name: "dpkg-deb", on: "deb", listed: "--contents --field --info"},

	{name: "rpm", on: "rpm", parsed: []string{
		"--query --all --changelog --file --list --nodigest --nosignature --package --provides --qf=x --queryformat=x --whatprovides",
		"--verify --nodeps --nofiledigest --noscripts", "--erase --allmatches --nopostun --nopreun",
		"--install --upgrade --oldpackage --replacefiles --replacepkgs"}},
	{name: "dnf", on: "dnf4", help: []string{"--help", "repoquery --help"},
		listed: "--allowerasing --assumeno --assumeyes --best --cacheonly --destdir --disableexcludes --disableplugin --disablerepo --downloadonly " +
			"--exclude --location --nobest --queryformat --quiet --refresh --repo --security --setopt --verbose check-update makecache mark reinstall updateinfo"},
	{name: "dnf", on: "dnf5", advisory: true, help: []string{"--help", "install --help", "repoquery --help", "advisory list --help"},
		listed: "--allowerasing --assumeno --assumeyes --best --cacheonly --dump-main-config --exclude --json --location --queryformat --quiet " +
			"--refresh --repo --security --setopt --with-cve makecache mark reinstall"},

	{name: "needrestart", optional: true, listed: "-b -k"},
	{name: "needs-restarting", optional: true, listed: "-r"},
	{name: "lsb_release", optional: true}, {name: "perl", optional: true}, {name: "modprobe", optional: true}, {name: "insmod", optional: true}, {name: "rmmod", optional: true},
	{name: "grub-editenv", optional: true, listed: "create list set unset"},
	{name: "grub2-editenv", optional: true, listed: "create list set unset"},
	{name: "update-grub", optional: true},
	{name: "grubby", optional: true, listed: "--args --update-kernel"},
	{name: "bootctl", optional: true, listed: "set-default set-oneshot", advisory: true},
	{name: "kexec", optional: true, listed: "--command-line --initrd --kexec-syscall-auto --load --unload", advisory: true},
	{name: "podman", optional: true, advisory: true, listed: "--no-trunc --quiet --remote", help: []string{"--help", "ps --help"}},
	{name: "ctr", optional: true, advisory: true, listed: "--address --namespace --quiet --signal", help: []string{"--help", "containers list --help", "tasks kill --help"}},
	{name: "virsh", optional: true, advisory: true, listed: "--autostart --connect --domain --name --quiet --state", help: []string{"--help", "help domstats", "help list", "help start"}},

	{name: "canonical-livepatch", optional: true, advisory: true, listed: "--format --verbose", help: []string{"status --help"}},
	{name: "snap", optional: true, advisory: true, listed: "--time", help: []string{"refresh --help"}},
	{name: "kcarectl", optional: true, advisory: true, listed: "--clear-cache --force --info --json --latest-patch-info --patch-info --set-patch-level --unload --update"},
	{name: "uptrack-upgrade", optional: true, advisory: true, listed: "--effective --list-effective"},
	{name: "uptrack-remove", optional: true, advisory: true, listed: "--all"},
	{name: "uptrack-show", optional: true}, {name: "kpatch", optional: true},
}

// dnfProgram returns "dnf4" or "dnf5".
func dnfProgram() string {
	if path, _ := filepath.EvalSymlinks("/usr/bin/dnf"); filepath.Base(path) == "dnf5" {
		return "dnf5"
	}
	return "dnf4"
}

// programsFor returns the programs that the agent calls on this host.
func programsFor(format packages.Format, dnf string) []program {
	return slices.DeleteFunc(slices.Clone(programs), func(p program) bool {
		applies := p.on == "" || p.on == string(format) || format == packages.RPM && p.on == dnf
		return !applies || p.optional && !p.found()
	})
}

func (p program) found() bool {
	_, err := exec.LookPath(p.name)
	return err == nil
}

// check tests that the program exists and has all its options. It makes the program change nothing.
func (p program) check(ctx context.Context, run boot.Runner) Result {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	result := Result{Name: p.name, Status: wire.CheckFailed}
	if p.advisory {
		result.Status = wire.CheckWarning
	}
	if !p.found() {
		result.Detail = "the program is not installed, or not in PATH"
		return result
	}
	version := "installed"
	if len(p.parsed) > 0 || p.on != "" {
		out, err := run(ctx, p.name, "--version")
		if err != nil {
			result.Detail = "the program does not run: " + err.Error()
			return result
		}
		version, _, _ = strings.Cut(strings.TrimSpace(out), "\n")
	}
	rejected, err := p.rejected(ctx, run)
	lacking := append(rejected, p.unlisted(ctx, run)...)
	if len(lacking) == 0 && err == nil {
		return Result{Name: p.name, Status: wire.CheckOK, Detail: version}
	}
	result.Detail = "lacks " + strings.Join(lacking, ", ") + ", which the agent uses (" + version + ")"
	if err != nil {
		result.Detail += ": " + err.Error()
	}
	return result
}

// rejected returns the options that the program does not accept, and its complaints.
func (p program) rejected(ctx context.Context, run boot.Runner) (options []string, err error) {
	try := func(args ...string) error {
		_, err := run(ctx, p.name, append(slices.Clone(args), "--version")...)
		return err
	}
	for _, line := range p.parsed {
		words := strings.Fields(line)
		if try(words...) == nil {
			continue
		}
		var subcommand []string
		if !strings.HasPrefix(words[0], "-") {
			subcommand, words = words[:1:1], words[1:]
		}
		for _, word := range words {
			if complaint := try(append(subcommand, word)...); complaint != nil {
				name, _, _ := strings.Cut(word, "=")
				options, err = append(options, name), errors.Join(err, complaint)
			}
		}
	}
	return options, err
}

// unlisted returns the words that the program's help lacks.
func (p program) unlisted(ctx context.Context, run boot.Runner) []string {
	if p.listed == "" {
		return nil
	}
	calls := p.help
	if calls == nil {
		calls = []string{"--help"}
	}
	var help string
	for _, args := range calls {
		out, err := run(ctx, p.name, strings.Fields(args)...) // some print their help as an error
		help += out + "\n" + boot.Complaint(err) + "\n"
	}
	have := wordsOf(help)
	return slices.DeleteFunc(strings.Fields(p.listed), func(word string) bool { return slices.Contains(have, word) })
}

func wordsOf(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(" \t\n,|=[]<>(){}:", c) })
}
