package labcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/lab/demo"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func newLabDemo() *cobra.Command {
	var o demo.Options
	var breaks string
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Roll out a good and a faulty live patch on virtual machines",
		Long: `Roll out a good and a faulty live patch on virtual machines.

The demo builds two live patches and boots a small fleet in QEMU behind HAProxy.
It rolls out the first patch under traffic, and counts failed requests. The second
patch causes a kernel oops on the first host, and afloat reverts it automatically.

On a slow or busy machine, the demo lowers the default --rate, and raises the default
--patience and the timeout of requests.

The last line has the measurements. The exit code is 0 only if every check passed.`,
		Example: "  afloat lab demo\n  afloat lab demo --kernel debian:6.1.0-47-amd64 --keep",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Break = demo.Break(breaks)
			if o.Rate <= 0 || o.Patience <= 0 {
				return errors.New("--rate and --patience must be greater than 0")
			}
			if !cmd.Flags().Changed("rate") {
				o.Rate = 0
			}
			if !cmd.Flags().Changed("patience") {
				o.Patience = 0
			}
			return runDemo(cmd, o, limit)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Kernel, "kernel", "", "kernel of the hosts, as debian:RELEASE (default: the newest 6.1.0-N-amd64 in the Debian archive)")
	f.IntVar(&o.Hosts, "hosts", 3, "number of hosts, 2 to 16")
	// Requests are expensive for emulated guests, so a higher rate can overload a small machine.
	f.Float64Var(&o.Rate, "rate", demo.DefaultRate, "requests per second")
	f.StringVar(&o.Dir, "work", "", "directory for the demo's files (default: a temporary directory, removed at the end)")
	f.StringVar(&breaks, "break", "", "inject a failure to test the demo's checks: revert (block the revert) or cut (disconnect a host)")
	flags.DurationVar(f, &o.Patience, "patience", demo.DefaultPatience, "how long to wait for the revert of the faulty patch")
	f.BoolVar(&o.Keep, "keep", false, "leave the lab running at the end")
	flags.DurationVar(f, &limit, "limit", time.Hour, "time limit for the whole demo")
	return output.AddFlags(cmd)
}

func runDemo(cmd *cobra.Command, o demo.Options, limit time.Duration) error {
	if o.Hosts < 2 || o.Hosts > 16 {
		return cmdutil.WithHint(fmt.Errorf("cannot run the demo with %s", humanize.Count(o.Hosts, "host")), "--hosts takes 2 to 16")
	}
	switch o.Break {
	case demo.BreakNothing, demo.BreakRevert, demo.BreakCut:
	default:
		return cmdutil.WithHint(fmt.Errorf("invalid --break %q", o.Break), "--break takes revert or cut")
	}
	// Checked now, because the kit and the builds come first and take minutes.
	_, noGuest := lab.FindGuestHelper()
	_, noAgent := lab.FindAgent()
	err := cmp.Or(noGuest, noAgent, lab.CheckPrograms())
	if err != nil {
		return labHint(fmt.Errorf("cannot run the demo: %w", err))
	}
	if o.Afloat, err = os.Executable(); err != nil {
		return fmt.Errorf("find the afloat executable: %w", err)
	}
	if o.Dir == "" {
		if o.Dir, err = os.MkdirTemp("", "afloat-demo-"); err != nil {
			return fmt.Errorf("create demo directory: %w", err)
		}
		if !o.Keep {
			defer os.RemoveAll(o.Dir)
		}
	}
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return fmt.Errorf("create demo directory: %w", err)
	}
	o.Out = wire.Unmasked(output.Messages(cmd))
	ctx, cancel := context.WithTimeoutCause(cmd.Context(), limit, fmt.Errorf("the demo timed out after %s", humanize.Duration(limit)))
	defer cancel()
	result, err := demo.Run(ctx, o)
	if err == nil {
		err = result.Check()
	}
	fmt.Fprintf(o.Out, "\n%s\n", result)
	return cmp.Or(err, output.Document(cmd, demoFigures{err == nil, result.Hosts, result.Patched, result.Requests, result.Failed,
		result.BadPatch, result.Exposed, result.ApplyP50.Milliseconds(), int(result.Took.Seconds())}))
}

// demoFigures is the document of lab demo. It has the names of the text's last line.
type demoFigures struct {
	OK         bool   `json:"ok"`
	Hosts      int    `json:"hosts"`
	Patched    int    `json:"patched"`
	Requests   int    `json:"requests"`
	Failed     int    `json:"failed"`
	BadPatch   string `json:"bad_patch"`
	Exposed    int    `json:"exposed"`
	ApplyMSP50 int64  `json:"apply_ms_p50"`
	Seconds    int    `json:"seconds"`
}
