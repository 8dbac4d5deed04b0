package servercmd

import (
	"cmp"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

func NewBackup() *cobra.Command {
	var state, to, out string
	var socket *string
	cmd := &cobra.Command{
		Use: "backup --to OPERATOR.pub -o FILE", Short: "Write the state directory, encrypted to an operator's key", GroupID: "run", Args: cobra.NoArgs,
		Long: `Writes everything in the state directory, the server's own keys included, into
one file that only the holder of the operator's private key can read. A server
that runs makes it itself, and decides nothing for that moment; hosts are
answered. With a cluster the file is a state directory for one server alone.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := backupKey(to)
			if err != nil {
				return err
			}
			named, at := cmd.Flags().Changed("state"), cmp.Or(*socket, os.Getenv("AFLOAT_SOCKET"))
			if err = statedir.ErrRunning; named || at == "" {
				err = backup(state, key, out)
			}
			if errors.Is(err, statedir.ErrRunning) {
				err = backupRunning(cmd.Context(), socketIn(state, at), key, out)
			}
			return told(cmd, err, "%s has everything: afloat restore makes a state directory of it", out)
		},
	}
	socket = cmdutil.ServerFlag(cmd)
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "state directory")
	cmd.Flags().StringVar(&to, "to", "", "the operator's public key, as afloat backup keygen makes it (X25519, PEM)")
	cmd.Flags().StringVarP(&out, "output", "o", "", "file to write; it must not exist")
	_ = cmd.MarkFlagRequired("to")
	_ = cmd.MarkFlagRequired("output")
	cmd.AddCommand(newBackupKeygen())
	return cmd
}

// told says what was done, unless it has failed.
func told(cmd *cobra.Command, err error, format string, args ...any) error {
	if err == nil {
		_, err = fmt.Fprintf(cmd.OutOrStdout(), format+"\n", args...)
	}
	return err
}

// socketIn is the socket that was named, or else the one in a state directory, if that has one.
func socketIn(state, named string) string {
	own := filepath.Join(state, cmdutil.SocketName)
	if _, err := os.Stat(own); named != "" || err != nil {
		return named
	}
	return own
}

func backupKey(file string) (*ecdh.PublicKey, error) {
	key, err := readPEM(file, "PUBLIC KEY", x509.ParsePKIXPublicKey)
	public, ok := key.(*ecdh.PublicKey)
	if err == nil && !ok {
		err = cmdutil.WithHint(fmt.Errorf("cannot encrypt to %s: it is no X25519 key", file), "afloat backup keygen -o PATH makes one")
	}
	return public, err
}

func backup(state string, public *ecdh.PublicKey, out string) error {
	dir, err := os.OpenRoot(state)
	if err != nil {
		return fmt.Errorf("open state directory: %w", err)
	}
	defer dir.Close()
	lock, err := statedir.Lock(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if _, err := dir.Stat(statedir.MovedName); err == nil {
		return cmdutil.WithHint(errors.New("cannot back up a server whose store is on a cluster while it is stopped"), "start it, or any other one of the cluster")
	}
	return writeBackup(out, func(f io.Writer) error { return store.Backup(f, public, dir) })
}

// writeBackup leaves the whole file or none.
func writeBackup(out string, write func(io.Writer) error) error {
	f, err := os.OpenFile(out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := errors.Join(write(f), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(out))
	}
	return nil
}

// backupRunning has the server itself make the backup.
func backupRunning(ctx context.Context, socket string, to *ecdh.PublicKey, out string) error {
	der, err := x509.MarshalPKIXPublicKey(to)
	if err != nil {
		return fmt.Errorf("read key: %w", err)
	}
	return writeBackup(out, func(f io.Writer) error { return cmdutil.Dial(socket).Backup(ctx, api.BackupRequest{To: der}, f) })
}

func newBackupKeygen() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "keygen -o PATH", Short: "Make an operator's key pair for backups: PATH and PATH.pub", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := ecdh.X25519().GenerateKey(rand.Reader)
			if err != nil {
				return fmt.Errorf("make key: %w", err)
			}
			private, err := x509.MarshalPKCS8PrivateKey(key)
			if err != nil {
				return fmt.Errorf("make key: %w", err)
			}
			public, err := x509.MarshalPKIXPublicKey(key.PublicKey())
			if err != nil {
				return fmt.Errorf("make key: %w", err)
			}
			if err := writePEM(out, "PRIVATE KEY", private, 0o600); err != nil {
				return err
			}
			if err := writePEM(out+".pub", "PUBLIC KEY", public, 0o644); err != nil {
				return errors.Join(err, os.Remove(out)) // both files or neither
			}
			return told(cmd, nil, "backups are made with %s.pub, and read with %[1]s: keep that off the server", out)
		},
	}
	cmd.Flags().StringVarP(&out, "output", "o", "", "file to write")
	_ = cmd.MarkFlagRequired("output")
	return cmd
}

func NewRestore() *cobra.Command {
	var state, key string
	cmd := &cobra.Command{
		Use: "restore --key OPERATOR FILE", Short: "Make a state directory from a backup", GroupID: "run", Args: cobra.ExactArgs(1),
		Long: `Makes a new state directory from a backup. Start the server on it under the
same name: hosts that have moved on meanwhile are adopted as they are.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return told(cmd, restore(state, key, args[0]), "%s is restored: start a server on it, under the same name", state)
		},
	}
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "state directory to make; it must not exist, or be empty")
	cmd.Flags().StringVar(&key, "key", "", "the operator's private key")
	_ = cmd.MarkFlagRequired("key")
	return cmd
}

func restore(state, keyFile, file string) error {
	key, err := readPEM(keyFile, "PRIVATE KEY", x509.ParsePKCS8PrivateKey)
	if err != nil {
		return err
	}
	private, ok := key.(*ecdh.PrivateKey)
	if !ok {
		return cmdutil.WithHint(fmt.Errorf("cannot decrypt with %s: it is no X25519 key", keyFile), "give the key that the backup was made for")
	}
	f, err := os.Open(file)
	if err != nil {
		return fmt.Errorf("read backup: %w", err)
	}
	defer f.Close()
	if err := os.MkdirAll(state, 0o750); err != nil {
		return fmt.Errorf("make state directory: %w", err)
	}
	if entries, err := os.ReadDir(state); err != nil || len(entries) > 0 {
		return cmdutil.WithHint(errors.Join(fmt.Errorf("cannot restore into %s: it is not empty", state), err), "give another --state, or move it away")
	}
	dir, err := os.OpenRoot(state)
	if err != nil {
		return fmt.Errorf("open state directory: %w", err)
	}
	defer dir.Close()
	return errors.Join(store.Restore(f, private, dir), statedir.GiveBack(state))
}

func readPEM(name, kind string, parse func([]byte) (any, error)) (any, error) {
	data, err := input.Text(name, input.MaxSecret)
	if err != nil {
		return nil, fmt.Errorf("read key: %w", err)
	}
	block, _ := pem.Decode(data)
	if block == nil || block.Type != kind {
		return nil, cmdutil.WithHint(fmt.Errorf("cannot read key %s: no PEM block %q", name, kind), "afloat backup keygen -o PATH makes PATH and PATH.pub")
	}
	key, err := parse(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("read key %s: %w", name, err)
	}
	return key, nil
}

func writePEM(name, kind string, der []byte, mode os.FileMode) error {
	return cmdutil.CreateKeyFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), mode)
}
