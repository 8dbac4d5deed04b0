package buildcmd

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

func NewKeygen() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use:   "keygen -o PATH",
		Short: "Make a publisher's key pair: PATH, which stays secret, and PATH.pub",
		Long: `Make an ed25519 key pair for a publisher of live patches. PATH holds the private
key, readable by its owner alone, and is what build signs with. PATH.pub is
pinned on the hosts when they join. The server needs neither.`,
		GroupID: "build",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := WriteKeys(path)
			if err != nil {
				return err
			}
			doc := cmdutil.KeyPair{PrivateKeyFile: path, PublicKeyFile: path + ".pub", KeyID: bundle.KeyID(key)}
			return output.Printf(cmd, doc, "%s and %s.pub: publisher key %s\n", path, path, doc.KeyID)
		},
	}
	cmd.Flags().StringVarP(&path, "output", "o", "", "file for the private key (required)")
	if err := cmd.MarkFlagRequired("output"); err != nil {
		panic(err) // a flag that is not defined above
	}
	return output.AddFlags(cmd)
}

// WriteKeys makes both files, or neither; it never overwrites one.
func WriteKeys(path string) (ed25519.PublicKey, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	privatePEM, publicPEM, err := bundle.EncodeKeys(private)
	if err != nil {
		return nil, err
	}
	if err := cmdutil.CreateKeyFile(path, privatePEM, 0o600); err != nil {
		return nil, err
	}
	if err := cmdutil.CreateKeyFile(path+".pub", publicPEM, 0o644); err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	return public, nil
}
