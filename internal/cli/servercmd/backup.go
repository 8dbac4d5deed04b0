package servercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/backup"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

func NewBackup() *cobra.Command {
	var state, to, out string
	var socket *string
	cmd := &cobra.Command{
		Use: "backup --to OPERATOR.pub -o FILE", Short: "Write an encrypted backup of the server's state", GroupID: "run", Args: cobra.NoArgs,
		Long: `Write an encrypted backup of the server's state, including its private keys.

The server may be running. Hosts stay connected, and rollouts wait until the
backup is done. A backup of a cluster restores as a standalone server.

The file is a tar archive encrypted with age, to 1 to 64 recipients. Any one of
their private keys restores it. Post-quantum age keys work, but cannot be mixed
with X25519 keys. SSH keys, plugins and passphrases are not supported.

To open a backup without afloat, run "umask 077" to protect the keys inside, then:
  age -d -i OPERATOR -o state.tar FILE`,
		Example: `  afloat backup create --to operator.pub -o afloat.backup
  afloat backup create --to operator.pub -o - | ssh vault 'cat > afloat.backup'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key, err := recipients(to)
			if err != nil {
				return err
			}
			if err := checkStdout(cmd, out); err != nil {
				return err
			}
			save := func(write func(io.Writer) error) error { return writeBackup(out, write) }
			if out == stdoutName {
				save = func(write func(io.Writer) error) error { return write(wire.Unmasked(cmd.OutOrStdout())) }
			}
			named, at := cmd.Flags().Changed("state"), cmp.Or(*socket, os.Getenv("AFLOAT_SOCKET"))
			if err = statedir.ErrRunning; named || at == "" {
				err = backupStopped(state, key, save)
			}
			if errors.Is(err, statedir.ErrRunning) {
				err = save(func(f io.Writer) error { // the server itself makes the backup
					return cmdutil.Dial(socketIn(state, at)).Backup(cmd.Context(), api.BackupRequest{To: key.Encoded}, f)
				})
			}
			if out == stdoutName {
				return err
			}
			return told(cmd, err, output.Change{Kind: "backup", Name: out, Result: "written"}, `wrote backup %s; to restore it, run "afloat backup restore"`, out)
		},
	}
	socket = cmdutil.ServerFlag(cmd)
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "the server's state directory"+packagedState)
	cmd.Flags().StringVar(&to, "to", "", "public key to encrypt to: a file of age recipients, one recipient (age1...), or an X25519 key in PEM")
	cmd.Flags().StringVarP(&out, "output", "o", "", "backup file to create, which must not exist; - for standard output")
	_ = cmd.MarkFlagRequired("to")
	_ = cmd.MarkFlagRequired("output")
	cmd.AddCommand(newBackupKeygen())
	return output.AddFlags(cmd)
}

// stdoutName is the value of -o that selects standard output.
const stdoutName = "-"

// checkStdout refuses to send a backup to standard output if that is a terminal, or must carry a document.
func checkStdout(cmd *cobra.Command, out string) error {
	switch {
	case out != stdoutName:
	case output.Structured(cmd):
		return cmdutil.WithHint(errors.New("cannot use --format with -o -: standard output carries the backup"), "write to a file with -o FILE, or remove --format")
	case isTerminal(cmd.OutOrStdout()):
		return cmdutil.WithHint(errors.New("cannot write a backup to a terminal"), "redirect standard output, or write to a file with -o FILE")
	}
	return nil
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
		err = cmdutil.WithHint(fmt.Errorf("cannot use key %s: %w", file, err), `"afloat backup keygen -o PATH" creates the private key PATH and the public key PATH.pub; "age-keygen -y PATH" prints the public key`)
	}
	return keys, err
}

func backupStopped(state string, to backup.Recipients, save func(write func(io.Writer) error) error) error {
	dir, err := os.OpenRoot(state)
	if err != nil {
		return fmt.Errorf("open state directory: %w", err)
	}
	defer dir.Close()
	createLock(state)
	lock, err := statedir.Lock(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if _, err := dir.Stat(statedir.MovedName); err == nil {
		return cmdutil.WithHint(errors.New("cannot back up a stopped server whose data is in a NATS cluster"), "start this server, or run the backup on another server of the cluster")
	}
	return save(func(f io.Writer) error { return backup.Write(f, to, dir) })
}

// createLock creates a missing lock file as the directory's owner, whose server could not open root's.
// It leaves errors to statedir.Lock.
func createLock(state string) {
	owner, err := statedir.OwnerOf(state)
	if err != nil {
		return
	}
	defer owner.Close()
	_ = owner.Do(func(path string) error { return syscall.Mknod(filepath.Join(path, "lock"), syscall.S_IFREG|0o600, 0) })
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
		Use: "keygen -o PATH", Short: "Create a key pair for backups", Args: cobra.NoArgs,
		Long: `Create a key pair for backups: the private key PATH and the public key PATH.pub.

Backups are encrypted to the public key. Keep the private key off the server.
Both files are in the format of age. The age command cannot read PEM keys, so
convert those with --from.`,
		Example: `  afloat backup keygen -o operator
  afloat backup keygen --from operator.pem -o operator`,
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
			return told(cmd, nil, cmdutil.KeyPair{PrivateKeyFile: out, PublicKeyFile: out + ".pub"}, "created public key %s.pub for backups and private key %[1]s for restores; keep the private key off the server", out)
		},
	}
	cmd.Flags().StringVarP(&out, "output", "o", "", "private key file to create; the public key is written to PATH.pub")
	cmd.Flags().StringVar(&from, "from", "", "convert this PEM private key to the age format, instead of generating a new key")
	_ = cmd.MarkFlagRequired("output")
	return output.AddFlags(cmd)
}

func NewRestore() *cobra.Command {
	var state, key string
	var review restoreOptions
	cmd := &cobra.Command{
		Use: "restore --key OPERATOR FILE", Short: "Restore a state directory from a backup", GroupID: "run", Args: cobra.ExactArgs(1),
		Long: `Restore a state directory from a backup.

The whole file is verified first, so a damaged backup leaves the directory empty.
If the directory exists, the restored files get its owner.

Start the server on it with the same --advertise name. The server adopts the
current state of hosts that changed after the backup. It does not know rollouts
that started after the backup, and hosts keep their changes.

API keys, join tokens and hosts that were revoked after the backup are valid
again. To keep hosts and tokens revoked, add --revocations-from or --revoke-host.
The command lists what is valid. Stored policies start suspended, and
running rollouts start paused, unless you add --no-suspend. "afloat apply" resumes
the policies that it names. Complete rollouts still serve hosts that lack their
change, unless you add --stopped.`,
		Example: `  afloat backup restore --key operator --dry-run afloat.backup
  afloat backup restore --key operator --state /var/lib/afloat-server --stopped afloat.backup`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return review.run(cmd, state, key, args[0])
		},
	}
	cmd.Flags().StringVar(&state, "state", stateOfServer(), "state directory to restore into, which must be empty or not exist"+packagedState)
	cmd.Flags().StringVar(&key, "key", "", "private key to decrypt with: an age identity file, or an X25519 key in PEM")
	review.addFlags(cmd)
	_ = cmd.MarkFlagRequired("key")
	return output.AddFlags(cmd)
}

// restore unpacks a backup and calls then, both with the rights of the directory's owner. If then
// fails, it empties the directory again.
func restore(state string, keys backup.Identities, file string, then func(*os.Root) error) error {
	f, err := os.Open(file)
	if err != nil {
		return fmt.Errorf("read backup: %w", err)
	}
	defer f.Close()
	if err := os.MkdirAll(state, 0o750); err != nil {
		return fmt.Errorf("create state directory: %w", err)
	}
	owner, err := statedir.OwnerOf(state)
	if err != nil {
		return err
	}
	defer owner.Close()
	return owner.Do(func(path string) error {
		if entries, err := os.ReadDir(path); err != nil || len(entries) > 0 {
			return cmdutil.WithHint(errors.Join(fmt.Errorf("cannot restore into %s: the directory is not empty", state), err), "use another --state, or move the directory away")
		}
		dir, err := os.OpenRoot(path)
		if err != nil {
			return fmt.Errorf("open state directory: %w", err)
		}
		defer dir.Close()
		if err := backup.Restore(f, keys, dir); err != nil {
			return err
		}
		if err := then(dir); err != nil {
			return errors.Join(err, empty(dir))
		}
		return nil
	})
}

func empty(dir *os.Root) error {
	entries, err := fs.ReadDir(dir.FS(), ".")
	for _, e := range entries {
		err = errors.Join(err, dir.RemoveAll(e.Name()))
	}
	return err
}
