package agentcmd

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/host/exchange"
)

func (c *commands) exchange() *cobra.Command {
	var check, finish bool
	cmd := &cobra.Command{
		Use:   "exchange BUILD",
		Short: "Put another build of a kernel module in place, while the devices that use it go on",
		Long: "Put another build of a kernel module in place: BUILD.ko in modules.d of the folder that --config names. Devices of\n" +
			"device-mapper that use the module go on, and their I/O waits for some milliseconds. A module that anybody else uses is\n" +
			"left alone. If the build does not start, the one from before serves again. The agent calls this to carry out an order.",
		Args: func(_ *cobra.Command, args []string) error {
			if finish == (len(args) == 0) {
				return nil
			}
			return errors.New("want the name of one build, or --finish without any")
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := exchange.OfThisHost(c.folder.Config, c.folder.State)
			if err != nil {
				return err
			}
			var doc exchangeResult
			var waited time.Duration
			switch {
			case finish:
				doc.Result, err = "finished", h.Finish()
			case len(args) != 1:
				return errors.New("want the name of one build")
			case check:
				doc, err = exchangeResult{Build: args[0], Result: "possible"}, h.Check(args[0])
			default:
				waited, err = h.Exchange(args[0])
				doc = exchangeResult{args[0], "exchanged", waited.Seconds()}
			}
			if err != nil {
				return err
			}
			if finish || check {
				return output.Document(cmd, doc)
			}
			return output.Printf(cmd, doc, "%s is in place; I/O waited for %s at most\n", args[0], waited.Round(time.Millisecond))
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "only say whether anything is in the way")
	cmd.Flags().BoolVar(&finish, "finish", false, "end an exchange that was cut off")
	return output.AddFlags(cmd)
}

// exchangeResult is the document of exchange.
type exchangeResult struct {
	Build   string  `json:"build,omitempty"`
	Result  string  `json:"result"`
	WaitedS float64 `json:"waited_s,omitempty"`
}
