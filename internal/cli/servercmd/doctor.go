package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/doctor"
	"github.com/afloat-project/afloat/internal/server/vitals"
)

func NewDoctor() *cobra.Command {
	var state string
	cmd := &cobra.Command{Use: "doctor", Short: "Say whether the server and its machine are well, and what helps", GroupID: "run", Args: cobra.NoArgs,
		Long: `Looks at the server and its machine: clock, disk, memory, certificates and more.
There is a line for each check. One that needs a person begins with ! and has
what helps below it. The exit code is 0 if none does, and 2 if one does.

Run it on the server's machine. From elsewhere, after afloat login, it sees less.
If the server does not run, it looks at the disk of the state directory itself.`}
	socket := cmdutil.ServerFlag(cmd)
	output.AddFlags(cmd)
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "state directory of a server that does not run")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		checks := doctor.Examine(examined(cmd.Context(), cmdutil.Dial(*socket), state))
		if !output.Structured(cmd) {
			printChecks(cmd.OutOrStdout(), checks)
		} else if err := output.Document(cmd, checks); err != nil {
			return err
		}
		ill := 0
		for _, c := range checks {
			if !c.OK {
				ill++
			}
		}
		return cmdutil.NeedsAttention(ill)
	}
	return cmd
}

// stateOfServer is the state directory of the package's server where that is installed.
func stateOfServer() string {
	const ofPackage = "/var/lib/afloat-server"
	if _, err := os.Stat(ofPackage); err == nil {
		return ofPackage
	}
	return cmdutil.DefaultState()
}

// lookLimit is how long the disk of a server that does not run may take.
const lookLimit = 10 * time.Second

// examined asks the server, and looks at what this machine says itself if it is the server's.
func examined(ctx context.Context, c *api.Client, state string) doctor.Facts {
	f := doctor.Facts{}
	if c.Socket() != "" {
		f.Here = &doctor.Here{ClockKept: vitals.ClockKept(), Installed: version.String()}
	}
	v, err := c.Diagnostics(ctx)
	f.Now = time.Now()
	if err == nil {
		f.Server = &v
		return f
	}
	f.Down.Error = err.Error()
	if h, ok := errors.AsType[*cmdutil.HintError](err); ok {
		f.Down.Hint = h.Hint
	}
	if f.Here != nil {
		ctx, cancel := context.WithTimeout(ctx, lookLimit)
		defer cancel()
		d := vitals.NewDisk(state).Look(ctx)
		f.Here.Disk = &d
	}
	return f
}

func printChecks(out io.Writer, checks []api.DoctorCheck) {
	for _, c := range checks {
		sign := " "
		if !c.OK {
			sign = "!"
		}
		fmt.Fprintf(out, "%s %-13s %s\n", sign, c.Name, wire.Line(c.Says, wire.MaxMessage))
		if c.Do != "" {
			fmt.Fprintf(out, "  %-13s -> %s\n", "", wire.Line(c.Do, wire.MaxMessage))
		}
	}
}
