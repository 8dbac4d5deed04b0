package buildcmd

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// withdrawalsEdit is what one call changes in a publisher's list.
type withdrawalsEdit struct {
	key, path             string
	withdraw, least, lift []string
	reset                 bool
}

// signedList is the document of withdrawals.
type signedList struct {
	File    string          `json:"file"`
	Counter uint64          `json:"counter"`
	Created time.Time       `json:"created"`
	Bundles []bundle.Digest `json:"bundles"`
	Least   []bundle.Least  `json:"least"`
	Resets  uint64          `json:"resets"`
}

func NewWithdrawals() *cobra.Command {
	var e withdrawalsEdit
	cmd := &cobra.Command{
		Use: "withdrawals --sign-key KEY -o FILE", Short: "Sign what a publisher takes back: bundles, and levels below which no server may go", GroupID: "build",
		Long: `Change and sign a publisher's list of withdrawals. FILE is the list so far, if it exists. Every host that pins the
publisher's key heeds the newest list it has seen, whatever its server says:
  - it never loads a withdrawn bundle;
  - once it has proven a live patch of the least level for its kernel, no server can take it off or put an older one there.
What is not proven yet, or has crashed since the boot, may always come off, and so may anything by the owner's hand
at the host. Give the file to the server with ` + "`afloat bundle add FILE`" + `, or to a host with ` + "`afloat-agent withdrawals FILE`" + `.`,
		Example: "  afloat withdrawals --sign-key publisher -o publisher.withdrawals --withdraw bad.afloat --least fix.afloat",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			w, err := e.sign()
			if err != nil {
				return err
			}
			doc := signedList{e.path, w.Counter, w.Created, output.List(w.Bundles), output.List(w.Least), w.Resets}
			return output.Printf(cmd, doc, "%s: list %d, %d bundles withdrawn, %d least levels\n", e.path, w.Counter, len(w.Bundles), len(w.Least))
		},
	}
	f := cmd.Flags()
	f.StringVar(&e.key, "sign-key", "", "the publisher's private key (required)")
	f.StringVarP(&e.path, "output", "o", "", "the list: read if it exists, and written anew (required)")
	f.StringArrayVar(&e.withdraw, "withdraw", nil, "bundle that no host may load any more: its file or its whole digest; may be given again")
	f.StringArrayVar(&e.least, "least", nil, "file of the bundle that is the least level for its kernel from now on; may be given again")
	f.StringArrayVar(&e.lift, "lift", nil, "build id of a kernel that has no least level any more; may be given again")
	f.BoolVar(&e.reset, "reset-epochs", false, "hosts take their server's next order whatever epoch they have accepted: after a server was lost")
	for _, name := range []string{"sign-key", "output"} {
		if err := cmd.MarkFlagRequired(name); err != nil {
			panic(err) // a flag that is not defined above
		}
	}
	return output.AddFlags(cmd)
}

func (e withdrawalsEdit) sign() (bundle.Withdrawals, error) {
	key, err := PrivateKey(e.key)
	if err != nil {
		return bundle.Withdrawals{}, err
	}
	w, err := e.before(key)
	if err != nil {
		return w, err
	}
	if err := e.apply(&w); err != nil {
		return w, err
	}
	w.Counter, w.Created = w.Counter+1, time.Now().UTC().Truncate(time.Second)
	file, err := bundle.SealWithdrawals(key, w)
	if err != nil {
		return w, err
	}
	return w, durable.Write(e.path, file, 0o644)
}

// before is the list so far.
func (e withdrawalsEdit) before(key ed25519.PrivateKey) (bundle.Withdrawals, error) {
	file, err := input.Bytes(e.path, bundle.MaxWithdrawals)
	if errors.Is(err, fs.ErrNotExist) {
		return bundle.Withdrawals{}, nil
	}
	if err != nil {
		return bundle.Withdrawals{}, fmt.Errorf("read withdrawals: %w", err)
	}
	w, _, err := bundle.OpenWithdrawals(file, []ed25519.PublicKey{key.Public().(ed25519.PublicKey)})
	if err != nil {
		return w, cmdutil.WithHint(fmt.Errorf("cannot go on with %s: %w", e.path, err), "-o names this publisher's newest list, or a file that does not exist")
	}
	return w, nil
}

func (e withdrawalsEdit) apply(w *bundle.Withdrawals) error {
	for _, name := range e.withdraw {
		d := bundle.Digest(name)
		if d.Validate() != nil {
			file, err := input.Bytes(name, bundle.MaxFile)
			if err != nil {
				return cmdutil.WithHint(fmt.Errorf("cannot withdraw %s: %w", name, err), "name a bundle's file, or its whole digest as `afloat bundle list -o json` has it")
			}
			if _, err := bundle.Decode(file); err != nil {
				return fmt.Errorf("cannot withdraw %s: %w", name, err)
			}
			d = bundle.DigestOf(file)
		}
		w.Withdraw(d)
	}
	for _, build := range e.lift {
		if w.LeastFor(build).IsZero() {
			return fmt.Errorf("cannot lift the least level of kernel %s: it has none", build)
		}
		w.Demand(build, time.Time{})
	}
	for _, name := range e.least {
		if err := demand(w, name); err != nil {
			return err
		}
	}
	if e.reset {
		w.Resets++
	}
	return nil
}

func demand(w *bundle.Withdrawals, name string) error {
	file, err := input.Bytes(name, bundle.MaxFile)
	if err != nil {
		return fmt.Errorf("read bundle: %w", err)
	}
	b, err := bundle.Decode(file)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	case b.Manifest.Created.IsZero():
		return fmt.Errorf("cannot make %s the least level: it does not say when it was made", name)
	case w.Names(bundle.DigestOf(file)):
		return fmt.Errorf("cannot make %s the least level: it is withdrawn", name)
	}
	w.Demand(b.Manifest.Kernel.BuildID, b.Manifest.Created)
	return nil
}

// AddWithdrawals gives a publisher's list to the server.
func AddWithdrawals(cmd *cobra.Command, c *api.Client, file []byte) error {
	w, err := c.AddWithdrawals(cmd.Context(), file)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(output.Messages(cmd), "list %d of publisher %s: hosts are told of it; %d bundles of the catalog are withdrawn\n",
		w.Counter, w.Publisher, w.Withdrawn)
	return err
}
