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
)

func NewDoctor() *cobra.Command {
	var state string
	cmd := &cobra.Command{
		Use: "doctor", Short: "Check the health of the server and its machine", GroupID: "run", Args: cobra.NoArgs,
		Long: `Check the health of the server and its machine: clock, disk, memory, connection
limit, certificates, cluster, audit log and agent versions.

Each check prints one line. A failed check starts with "!" and is followed by the
fix. The exit code is 0 if all checks pass, and 2 if any fails.

Run it on the server's machine. After "afloat login" it also works remotely, but
cannot check time synchronization. If the server is down, run it as root to check
the disk of the state directory.`,
		Example: `  afloat server doctor
  afloat server doctor -o json`,
	}
	socket := cmdutil.ServerFlag(cmd)
	output.AddFlags(cmd)
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "state directory to check if the server is down"+packagedState)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		checks := doctor.Examine(examined(cmd.Context(), cmdutil.Dial(*socket), state, answerLimit))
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

// packagedState ends the help of a flag whose default is stateOfServer.
const packagedState = "; defaults to /var/lib/afloat-server if that exists"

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

// answerLimit is how long the server may take to answer before it counts as down.
const answerLimit = time.Minute

// examined asks the server, and looks at what this machine says itself if it is the server's.
func examined(ctx context.Context, c *api.Client, state string, limit time.Duration) doctor.Facts {
	f := doctor.Facts{}
	if c.Socket() != "" {
		f.Here = &doctor.Here{ClockKept: doctor.ClockKept(), Installed: version.String()}
	}
	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	v, err := c.Diagnostics(asking)
	f.Now = cmdutil.Now()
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
		d := doctor.NewDisk(state).Look(ctx)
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
