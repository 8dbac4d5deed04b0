package agentcmd

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// service is the unit for a program in /usr/bin with the usual folders.
//
//go:embed afloat-agent.service
var service string

const (
	unitName   = "afloat-agent.service"
	unitDir    = "/etc/systemd/system"
	packageDir = "/usr/lib/systemd/system" // where the agent's package has its unit
)

const takeoverUsage = "turn off unattended-upgrades or dnf-automatic, keep its exclusions, and allow package updates by the server"

// installedUnit is the document of install.
type installedUnit struct {
	Unit    string `json:"unit"`
	Enabled bool   `json:"enabled"` // by this command, so false with --print
	Content string `json:"content"`
}

func (c *commands) install() *cobra.Command {
	var show, reboots, lone, takeOver, force bool
	cmd := &cobra.Command{
		Use:   "install",
		Short: "Install and start the agent's systemd service",
		Long: `Write /etc/systemd/system/afloat-agent.service, enable it, and start or restart the
agent. If the agent's package has installed the same unit, that unit is used.

The service runs this executable from its current path, with the current --state and
--config. It restarts the agent after any exit, and drops the privileges that the
agent does not need. Without systemd, have your init system run "afloat-agent run".

With --standalone, update this host on a timer instead, without a server. afloat
translates the settings of unattended-upgrades or dnf-automatic into
/etc/afloat/takeover.yaml, names those that it cannot translate, and turns that
updater off. It also prepares the boot loader, but reboots only as standalone.reboot
allows. --takeover replaces the updater of a host that has joined a server.
"afloat-agent hand-back" undoes both.

If agent.yaml has rotation.health_url, also install and start afloat-health.socket.

With --packages, also set "packages: true" in agent.yaml, so that rollouts can update
this host's packages. An update that includes a kernel also needs --reboots.

With --reboots, also prepare the boot loader for reboots by afloat. The host then
boots its saved default instead of the newest kernel, and reboots 30 seconds after a
panic. This needs systemd, and GRUB or systemd-boot.

  GRUB on Debian and Ubuntu   Writes /etc/default/grub.d/afloat.cfg
  GRUB on Fedora and RHEL     Adds panic=30 to all kernels with grubby
  systemd-boot                Adds panic=30 to its entries and to /etc/kernel/cmdline

If the boot loader cannot be set up, the command does everything else and exits with 1.

A host whose boot loader is already set up this way accepts reboots without --reboots.
To prevent them, set "ceiling: observe" or create the stop file.`,
		Example: `  afloat-agent install
  afloat-agent install --packages --reboots
  afloat-agent install --standalone
  afloat-agent install --print`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			packages, folder := c.settings.Packages.Enabled, c.folder // as on the command line, before the files are read
			translates := lone || takeOver
			err := c.load(cmd)
			if err == nil {
				c.warnOfIdleSettings(cmd)
			}
			switch {
			case err != nil && !show, err != nil && translates:
				return err // the service would not start
			case show && translates:
				return c.printTakeover(cmd, force)
			case force && !translates:
				return errors.New("--force applies only to --standalone and --takeover")
			}
			program, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find the agent's executable: %w", err)
			}
			unit, err := unitFor(program, folder)
			if err != nil {
				return err
			}
			if show {
				return output.Printf(cmd, installedUnit{unitName, false, unit}, "%s", unit)
			}
			switch {
			case lone:
				return c.installStandalone(cmd, program, folder, force)
			case takeOver:
				err = c.takeOverForServer(cmd, force)
			case packages:
				err = c.enablePackages(cmd)
			}
			if err != nil {
				return err
			}
			if takeOver && !reboots {
				warnWithoutKernelUpdates(cmd)
			}
			var loader boot.Loader
			if reboots {
				loader = boot.LoaderOf("/", boot.Here)
			}
			err = setUp(cmd.Context(), output.Messages(cmd), loader, unit, unitDir, packageDir)
			if err := errors.Join(err, c.enableHealthURL(cmd.Context(), output.Messages(cmd), program)); err != nil {
				return err
			}
			c.offerChecks(cmd)
			return output.Document(cmd, installedUnit{unitName, true, unit})
		},
	}
	cmd.Flags().BoolVar(&show, "print", false, "print the unit, or the translated settings of a takeover, and change nothing")
	cmd.Flags().BoolVar(&lone, "standalone", false, "update this host on a timer without a server, in place of unattended-upgrades or dnf-automatic")
	cmd.Flags().BoolVar(&takeOver, "takeover", false, takeoverUsage)
	cmd.Flags().BoolVar(&force, "force", false, "take over even if afloat would install other updates than the previous updater")
	cmd.Flags().BoolVar(&reboots, "reboots", false, "also set up the boot loader, so that afloat can reboot this host into another kernel")
	return output.AddFlags(cmd)
}

// setUp prepares the boot loader, unless that is nil, and enables the service. The service is
// enabled even if the boot loader fails, because only reboots depend on it.
func setUp(ctx context.Context, w io.Writer, loader boot.Loader, unit, dir, packageDir string) error {
	var noReboots error
	if loader != nil {
		if noReboots = loader.SetUp(ctx); noReboots == nil {
			if _, err := fmt.Fprintln(w, "Reboots are enabled. The boot loader will try a new kernel once and keep the current one as the fallback."); err != nil {
				return err
			}
		}
	}
	if err := enable(ctx, w, unit, dir, packageDir); err != nil {
		return errors.Join(err, noReboots)
	}
	if noReboots != nil {
		return fmt.Errorf("the agent is installed, but reboots are not enabled: %w; if this host has no boot loader, as in a container, leave out --reboots", noReboots)
	}
	return nil
}

// enablePackages saves --packages, which the service's command line does not have.
func (c *commands) enablePackages(cmd *cobra.Command) error {
	if err := os.MkdirAll(c.folder.Config, 0o755); err != nil {
		return err
	}
	if err := c.settings.EnablePackages(); err != nil {
		return err
	}
	_, err := fmt.Fprintln(output.Messages(cmd), "Package updates are enabled.")
	return err
}

// plainPath has nothing in it that systemd would read as more than a path.
var plainPath = regexp.MustCompile(`^/[A-Za-z0-9/._+-]+$`)

// unitFor is the unit that runs the program with these folders.
func unitFor(program string, f agent.Folder) (string, error) { return adaptUnit(service, program, f) }

// adaptUnit returns one of the packaged units for another program or other folders.
func adaptUnit(unit, program string, f agent.Folder) (string, error) {
	for _, path := range []string{program, f.State, f.Config} {
		if !plainPath.MatchString(path) {
			return "", fmt.Errorf("cannot use %q in a systemd unit: expected an absolute path of letters, digits and ._+-", path)
		}
	}
	if dir := hiddenFromService(program); dir != "" {
		return "", fmt.Errorf("cannot run %s as a service: %s is hidden from the service; move the program to /usr/local/bin and run it from there", program, dir)
	}
	command := program
	if f.State != agent.DefaultState {
		command += " --state " + f.State
	}
	if f.Config != agent.DefaultConfig {
		command += " --config " + f.Config
	}
	return strings.NewReplacer("/usr/bin/afloat-agent", command, agent.DefaultState, f.State).Replace(unit), nil
}

// hiddenFromService returns the directory that hides a path from the agent's service, or "".
func hiddenFromService(path string) string {
	for _, dir := range []string{"/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"} {
		if strings.HasPrefix(path, dir) {
			return dir
		}
	}
	return ""
}

// place writes the unit to dir, unless the agent's package has brought the same: one
// in dir hides that, and would still do so after an upgrade.
func place(unit, dir, packageDir string) (path string, err error) {
	return placeAs(unitName, unit, dir, packageDir)
}

func placeAs(name, unit, dir, packageDir string) (path string, err error) {
	path = filepath.Join(dir, name)
	packaged := filepath.Join(packageDir, name)
	if content, err := safefile.ReadFile(packaged); err == nil && string(content) == unit {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("remove the unit that overrides the packaged one: %w", err)
		}
		return packaged, nil
	}
	if err := safefile.WriteFile(path, []byte(unit), 0o644); err != nil {
		return "", fmt.Errorf("write unit: %w", err)
	}
	return path, nil
}

// enable has systemd start the unit now, if it runs, and at each boot.
func enable(ctx context.Context, w io.Writer, unit, dir, packageDir string) error {
	if _, err := exec.LookPath("systemctl"); err != nil {
		return errors.New(`cannot install the service: systemctl was not found; configure your init system to run "afloat-agent run"`)
	}
	path, err := place(unit, dir, packageDir)
	if err != nil {
		return err
	}
	steps := [][]string{{"enable", unitName}}
	done := "is enabled; the agent starts at the next boot"
	if _, err := os.Stat("/run/systemd/system"); err == nil { // systemd is the init that runs, see sd_booted(3)
		steps = [][]string{{"daemon-reload"}, {"enable", unitName}, {"restart", unitName}}
		done = "is enabled and started"
	}
	for _, args := range steps {
		if _, err := boot.Here(ctx, "systemctl", args...); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintf(w, "%s %s\n", path, done)
	return err
}
