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

// installedUnit is the document of install.
type installedUnit struct {
	Unit    string `json:"unit"`
	Enabled bool   `json:"enabled"` // by this command, so false with --print
	Content string `json:"content"`
}

func (c *commands) install() *cobra.Command {
	var show, reboots bool
	cmd := &cobra.Command{
		Use:   "install",
		Short: "Make systemd start the agent now and at each boot",
		Long: "Write " + filepath.Join(unitDir, unitName) + ", enable it, and start the agent, or start it anew.\n" +
			"The service runs this very program, which must stay where it is, with the folders that --state and --config name.\n" +
			"Where the agent's package has brought that unit already, it is only enabled and started.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			program, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find this program: %w", err)
			}
			unit, err := unitFor(program, c.folder)
			if err != nil {
				return err
			}
			if show {
				return output.Printf(cmd, installedUnit{unitName, false, unit}, "%s", unit)
			}
			if reboots {
				if err := boot.LoaderOf("/", boot.Here).SetUp(cmd.Context()); err != nil {
					return err
				}
				if _, err := fmt.Fprintln(output.Messages(cmd), "the server may have this host boot another kernel: the boot loader tries that once, and keeps the present one as its default"); err != nil {
					return err
				}
			}
			if err := enable(cmd.Context(), output.Messages(cmd), unit, unitDir, packageDir); err != nil {
				return err
			}
			return output.Document(cmd, installedUnit{unitName, true, unit})
		},
	}
	cmd.Flags().BoolVar(&show, "print", false, "print the unit and change nothing")
	cmd.Flags().BoolVar(&reboots, "reboots", false, "also set up the boot loader so that the server may have this host boot another kernel, and come back by itself")
	return output.AddFlags(cmd)
}

// plainPath has nothing in it that systemd would read as more than a path.
var plainPath = regexp.MustCompile(`^/[A-Za-z0-9/._+-]+$`)

// unitFor is the unit that runs the program with these folders.
func unitFor(program string, f agent.Folder) (string, error) {
	for _, path := range []string{program, f.State, f.Config} {
		if !plainPath.MatchString(path) {
			return "", fmt.Errorf("cannot use %q in a unit: it takes a whole path of letters, digits and ._+-", path)
		}
	}
	for _, dir := range []string{"/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"} {
		if strings.HasPrefix(program, dir) {
			return "", fmt.Errorf("cannot start %s at each boot: the service does not see %s; put the program into /usr/local/bin and call it from there", program, dir)
		}
	}
	command := program
	if f.State != agent.DefaultState {
		command += " --state " + f.State
	}
	if f.Config != agent.DefaultConfig {
		command += " --config " + f.Config
	}
	return strings.NewReplacer("/usr/bin/afloat-agent", command, agent.DefaultState, f.State).Replace(service), nil
}

// place writes the unit to dir, unless the agent's package has brought the same: one
// in dir hides that, and would still do so after an upgrade.
func place(unit, dir, packageDir string) (path string, err error) {
	path = filepath.Join(dir, unitName)
	packaged := filepath.Join(packageDir, unitName)
	if content, err := os.ReadFile(packaged); err == nil && string(content) == unit {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("remove the unit that hides the package's: %w", err)
		}
		return packaged, nil
	}
	if err := os.WriteFile(path, []byte(unit), 0o644); err != nil {
		return "", fmt.Errorf("write unit: %w", err)
	}
	return path, nil
}

// enable has systemd start the unit now, if it runs, and at each boot.
func enable(ctx context.Context, w io.Writer, unit, dir, packageDir string) error {
	if _, err := exec.LookPath("systemctl"); err != nil {
		return errors.New("cannot install a service: this host has no systemd; have its own init run `afloat-agent run`")
	}
	path, err := place(unit, dir, packageDir)
	if err != nil {
		return err
	}
	steps := [][]string{{"enable", unitName}}
	done := "enabled: the agent starts at the next boot"
	if _, err := os.Stat("/run/systemd/system"); err == nil { // systemd is the init that runs, see sd_booted(3)
		steps = [][]string{{"daemon-reload"}, {"enable", unitName}, {"restart", unitName}}
		done = "enabled and started"
	}
	for _, args := range steps {
		if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
		}
	}
	_, err = fmt.Fprintf(w, "%s %s\n", path, done)
	return err
}
