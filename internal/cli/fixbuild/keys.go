package fixbuild

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/builder/publish"
	"github.com/afloat-project/afloat/internal/builder/signer"
	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

const configDir = "/etc/afloat"

// defaultKeys returns the keys of the unattended publisher, if this user can read its settings, or else the user's own.
func defaultKeys(given buildcmd.KeyFlags) (buildcmd.KeyFlags, error) {
	s, err := publish.ReadSettings(filepath.Join(configDir, "publish.yaml"))
	switch {
	case err == nil && os.Geteuid() == 0:
		return given.Or(buildcmd.NewKeyFlags(s.Key, s.KeyCommand, s.SignKey, s.SignCert, s.SignCommand)), nil
	case os.Geteuid() == 0 && !errors.Is(err, fs.ErrNotExist):
		return given, err
	case os.Geteuid() == 0 && os.Getenv("XDG_CONFIG_HOME") == "":
		given.Key = filepath.Join(configDir, "publisher")
		return given, nil
	}
	dir, err := os.UserConfigDir()
	given.Key = filepath.Join(dir, "afloat", "publisher")
	return given, err
}

// openKeys reads the keys. It creates the default key unless other is set, which is the ID of a key
// that hosts trust already: a second key would split the fleet by accident.
func (r *Run) openKeys(other string) (err error) {
	flags := &r.keyFlags
	if flags.Key == "" {
		if *flags, err = defaultKeys(*flags); err != nil {
			return err
		}
		if _, err := os.Stat(flags.Key); errors.Is(err, fs.ErrNotExist) {
			if err := r.createKey(flags.Key, other); err != nil || r.DryRun {
				return err
			}
		}
	}
	if r.keys, err = flags.Open(r.Cmd); err != nil {
		r.keys = buildcmd.Keys{}
		return err
	}
	// The kit's sign-file was compiled in the sandbox, so it must not get the key.
	if m := r.keys.Module; m != nil && m.Signer == nil {
		if m.Signer = signer.ReadPrivateKey(m.Key); m.Signer == nil {
			return cmdutil.WithHint(fmt.Errorf("the module key %s is encrypted or on a token", m.Key), "sign with --sign-command instead of --sign-key")
		}
	}
	return nil
}

func (r *Run) createKey(path, other string) error {
	switch {
	case other != "":
		return cmdutil.WithHint(fmt.Errorf("the hosts trust the publisher key %s, and this machine has no key in %s", other, path),
			`pass that key with --key, or create another one with "afloat publisher keygen -o %s"`, path)
	case r.DryRun:
		r.Say("The publisher key %s will be created.", path)
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	key, err := buildcmd.WriteKeys(path)
	if err == nil {
		r.Say("Created the publisher key %s in %s. Back it up, and keep it secret and off the server: hosts load any code that it signs.", bundle.KeyID(key), path)
	}
	return err
}

// publicKey returns nil before a key is open.
func (r *Run) publicKey() ed25519.PublicKey {
	if r.keys.Publisher == nil {
		return nil
	}
	key, _ := r.keys.Publisher.Public().(ed25519.PublicKey) // Open accepts no other type
	return key
}

// trustedKey returns a key that one of the targets' hosts trusts, or "".
func trustedKey(targets []*target) (id string) {
	for _, t := range targets {
		for _, h := range t.hosts {
			if h.keys != nil {
				id = cmp.Or(id, cmp.Or(h.keys.Trusted...))
			}
		}
	}
	return id
}
