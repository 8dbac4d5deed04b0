package servercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/server/backup"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

func NewBackup() *cobra.Command {
	var state, to, out string
	var socket *string
	cmd := &cobra.Command{
		Use: "backup --to OPERATOR.pub -o FILE", Short: "Write the state directory, encrypted to an operator's key", GroupID: "run", Args: cobra.NoArgs,
		Long: `Writes everything in the state directory, the server's own keys included, into
one file that only the holder of the operator's private key can read. A server
that runs makes it itself, and decides nothing for that moment; hosts are
answered. With a cluster the file is a state directory for one server alone.

The file is a tar archive encrypted with age: age -d -i OPERATOR -o state.tar FILE`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := recipients(to)
			if err != nil {
				return err
			}
			named, at := cmd.Flags().Changed("state"), cmp.Or(*socket, os.Getenv("AFLOAT_SOCKET"))
			if err = statedir.ErrRunning; named || at == "" {
				err = backupStopped(state, key, out)
			}
			if errors.Is(err, statedir.ErrRunning) {
				err = writeBackup(out, func(f io.Writer) error { // the server itself makes the backup
					return cmdutil.Dial(socketIn(state, at)).Backup(cmd.Context(), api.BackupRequest{To: key.Encoded}, f)
				})
			}
			return told(cmd, err, output.Change{Kind: "backup", Name: out, Result: "written"}, "%s has everything: afloat restore makes a state directory of it", out)
		},
	}
	socket = cmdutil.ServerFlag(cmd)
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "state directory")
	cmd.Flags().StringVar(&to, "to", "", "the operator's public key: a file of age recipients, one recipient (age1...), or an X25519 key in PEM")
	cmd.Flags().StringVarP(&out, "output", "o", "", "file to write; it must not exist")
	_ = cmd.MarkFlagRequired("to")
	_ = cmd.MarkFlagRequired("output")
	cmd.AddCommand(newBackupKeygen())
	return output.AddFlags(cmd)
}

// told says what was done, unless it has failed.
func told(cmd *cobra.Command, err error, doc any, format string, args ...any) error {
	if err != nil {
		return err
	}
	return output.Printf(cmd, doc, format+"\n", args...)
}

// socketIn is the socket that was named, or else the one in a state directory, if that has one.
func socketIn(state, named string) string {
	own := filepath.Join(state, cmdutil.SocketName)
	if _, err := os.Stat(own); named != "" || err != nil {
		return named
	}
	return own
}

// recipients reads --to, which is a file or an age recipient.
func recipients(to string) (backup.Recipients, error) {
	keys, err := readKeys(to, backup.ParseRecipients)
	if errors.Is(err, os.ErrNotExist) && strings.HasPrefix(to, "age1") || errors.Is(err, syscall.ENAMETOOLONG) {
		return backup.ParseRecipients([]byte(to))
	}
	return keys, err
}

func readKeys[T backup.Recipients | backup.Identities](file string, parse func([]byte) (T, error)) (keys T, err error) {
	text, err := input.Text(file, input.MaxSecret)
	if err != nil {
		return keys, fmt.Errorf("read key: %w", err)
	}
	if keys, err = parse(text); err != nil {
		err = cmdutil.WithHint(fmt.Errorf("cannot use key %s: %w", file, err), "afloat backup keygen -o PATH makes the private key PATH and the public key PATH.pub; age-keygen -y PATH prints the public key")
	}
	return keys, err
}

func backupStopped(state string, to backup.Recipients, out string) error {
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
	return writeBackup(out, func(f io.Writer) error { return backup.Write(f, to, dir) })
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

func newBackupKeygen() *cobra.Command {
	var out, from string
	cmd := &cobra.Command{
		Use: "keygen -o PATH", Short: "Make an operator's key pair for backups: PATH and PATH.pub", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var old *backup.Identities
			if cmd.Flags().Changed("from") {
				keys, err := readKeys(from, backup.ParseIdentities)
				if err != nil {
					return err
				}
				old = &keys
			}
			private, public, err := backup.KeyFiles(old)
			if err != nil {
				return err
			}
			if err := cmdutil.CreateKeyFile(out, private, 0o600); err != nil {
				return err
			}
			if err := cmdutil.CreateKeyFile(out+".pub", public, 0o644); err != nil {
				return errors.Join(err, os.Remove(out)) // both files or neither
			}
			return told(cmd, nil, cmdutil.KeyPair{PrivateKeyFile: out, PublicKeyFile: out + ".pub"}, "backups are made with %s.pub, and read with %[1]s: keep that off the server", out)
		},
	}
	cmd.Flags().StringVarP(&out, "output", "o", "", "file to write")
	cmd.Flags().StringVar(&from, "from", "", "convert this private key from PEM to the format of age, instead of making a new key")
	_ = cmd.MarkFlagRequired("output")
	return output.AddFlags(cmd)
}

func NewRestore() *cobra.Command {
	var state, key string
	cmd := &cobra.Command{
		Use: "restore --key OPERATOR FILE", Short: "Make a state directory from a backup", GroupID: "run", Args: cobra.ExactArgs(1),
		Long: `Makes a new state directory from a backup. Start the server on it under the
same name: hosts that have moved on meanwhile are adopted as they are.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return told(cmd, restore(state, key, args[0]), output.Change{Kind: "state", Name: state, Result: "restored"}, "%s is restored: start a server on it, under the same name", state)
		},
	}
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "state directory to make; it must not exist, or be empty")
	cmd.Flags().StringVar(&key, "key", "", "the operator's private key: an age identity file, or an X25519 key in PEM")
	_ = cmd.MarkFlagRequired("key")
	return output.AddFlags(cmd)
}

func restore(state, keyFile, file string) error {
	keys, err := readKeys(keyFile, backup.ParseIdentities)
	if err != nil {
		return err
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
	return errors.Join(backup.Restore(f, keys, dir), statedir.GiveBack(state))
}
