package backup

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"filippo.io/age"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

const (
	// format2 is the comment in the archive's first header, which tar programs skip.
	format2  = "afloat-backup/2"
	ageMagic = "age-encryption.org/"
	// staging holds the restored files until the whole backup is authenticated.
	staging = "backup-restoring"
)

// ErrBackup says that a file is no backup, is damaged, or is for another key.
var ErrBackup = errors.New("cannot read the backup")

// Write writes the state directory, encrypted to the recipients. The
// server must not run: the caller holds the directory's lock.
func Write(w io.Writer, to Recipients, dir *os.Root) error {
	plain, err := age.Encrypt(w, to.list...)
	if err == nil {
		err = archive(plain, dir)
	}
	if err == nil { // Close marks the file as complete
		err = plain.Close()
	}
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}

// Restore unpacks a backup into an empty directory. Errors about the file
// wrap ErrBackup, and leave the directory empty.
func Restore(r io.Reader, keys Identities, dir *os.Root) (err error) {
	if err := dir.Mkdir(staging, 0o700); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	defer func() { err = errors.Join(err, dir.RemoveAll(staging)) }()
	into, err := dir.OpenRoot(staging)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	defer into.Close()
	if err := extract(bufio.NewReader(r), keys, into); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	entries, err := fs.ReadDir(into.FS(), ".")
	for _, e := range entries {
		err = errors.Join(err, dir.Rename(path.Join(staging, e.Name()), e.Name()))
	}
	return errors.Join(err, durable.SyncDir(dir.Name()))
}

// extract decrypts and unpacks a backup of either format, and reads it to its authenticated end.
func extract(r *bufio.Reader, keys Identities, dir *os.Root) (err error) {
	var plain io.Reader
	head, _ := r.Peek(len(ageMagic)) // openFormat1 reports a short file
	isAge := string(head) == ageMagic
	if isAge {
		plain, err = openAge(r, keys.list)
	} else {
		plain, err = openFormat1(r, keys.x25519)
	}
	if err != nil {
		return err
	}
	in := tar.NewReader(plain)
	if isAge {
		switch first, err := in.Next(); {
		case errors.Is(err, ErrBackup):
			return err
		case err != nil:
			return unknownFormat("")
		case first.PAXRecords["comment"] != format2:
			return unknownFormat(first.PAXRecords["comment"])
		}
	}
	if err := unpack(in, dir); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, plain) // to the mark of the end
	return err
}

func openAge(r io.Reader, keys []age.Identity) (io.Reader, error) {
	plain, err := age.Decrypt(r, keys...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, fmt.Errorf("%w: it was encrypted for a different key", ErrBackup)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBackup, err)
	}
	return ageReader{plain}, nil
}

// unknownFormat returns the error for a file or archive that starts with marker.
func unknownFormat(marker string) error {
	var version int
	if _, err := fmt.Sscanf(marker, "afloat-backup/%d", &version); err == nil && version > 2 {
		return fmt.Errorf("%w: format version %d is from a newer release of afloat; restore it with that release", ErrBackup, version)
	}
	return fmt.Errorf("%w: the file is not an afloat backup", ErrBackup)
}

// ageReader wraps decryption errors in ErrBackup.
type ageReader struct{ plain io.Reader }

func (r ageReader) Read(p []byte) (int, error) {
	n, err := r.plain.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: it is damaged or truncated: %w", ErrBackup, err)
	}
	return n, err
}

// archive writes the regular files and folders of a state directory. The
// socket and the lock belong to a running server.
func archive(w io.Writer, dir *os.Root) error {
	out := tar.NewWriter(w)
	if err := out.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"comment": format2}}); err != nil {
		return err
	}
	files := statedir.Files{Root: dir}
	err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." || !d.IsDir() && (!d.Type().IsRegular() || name == "lock") {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(name, "backup-") || strings.HasPrefix(name, "jetstream/before-")) { // what is old
			return fs.SkipDir
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		head, err := tar.FileInfoHeader(info, "")
		if err != nil {
			return err
		}
		head.Name = name
		if err := out.WriteHeader(head); err != nil || d.IsDir() {
			return err
		}
		f, err := files.Open(name)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, f)
		return errors.Join(err, f.Close())
	})
	return errors.Join(err, out.Close())
}

func unpack(in *tar.Reader, dir *os.Root) error {
	for {
		head, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch head.Typeflag {
		case tar.TypeDir:
			err = dir.MkdirAll(path.Clean(head.Name), 0o700)
		case tar.TypeReg:
			err = unpackFile(in, dir, head)
		default:
			err = fmt.Errorf("%w: %s is not a file or a directory", ErrBackup, head.Name)
		}
		if err != nil {
			return err
		}
	}
}

func unpackFile(in io.Reader, dir *os.Root, head *tar.Header) error {
	f, err := dir.OpenFile(path.Clean(head.Name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, head.FileInfo().Mode().Perm()&0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, in)
	return errors.Join(err, f.Sync(), f.Close())
}

// Seal writes a backup of dir into an unnamed file beside it, and returns that file at its start.
func Seal(dir string, to Recipients) (*os.File, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	f, err := os.CreateTemp(filepath.Dir(dir), "backup-")
	if err != nil {
		return nil, err
	}
	err = errors.Join(os.Remove(f.Name()), Write(f, to, root))
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
