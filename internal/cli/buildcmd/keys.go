package buildcmd

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/signer"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// KeyFlags name the publisher's key and the module key. Every command that writes a bundle has them.
type KeyFlags struct {
	Key, keyCommand                string
	signKey, signCert, signCommand string
}

// Keys sign a bundle.
type Keys struct {
	Publisher crypto.Signer
	Module    *kbuild.ModuleKey // nil leaves the module as it is
	// Own has the publisher's key and the keys that it succeeds.
	Own bundle.Keyring
}

const commandUsage = `shell command that prints a signature of the file $AFLOAT_MESSAGE with the %s key, for a KMS or HSM`

// Bind adds the flags, and starts the help of each with prefix.
func (f *KeyFlags) Bind(flags *pflag.FlagSet, prefix string) {
	flags.StringVar(&f.Key, "key", "", prefix+`publisher's private key from "afloat publisher keygen", or its public key with --key-command (required)`)
	flags.StringVar(&f.keyCommand, "key-command", "", prefix+fmt.Sprintf(commandUsage, "publisher's"))
	flags.StringVar(&f.signKey, "sign-key", "", prefix+"module signing key for Secure Boot: a PEM file or a pkcs11: URI; a passphrase is read from KBUILD_SIGN_PIN")
	flags.StringVar(&f.signCommand, "sign-command", "", prefix+fmt.Sprintf(commandUsage, "module"))
	flags.StringVar(&f.signCert, "sign-cert", "", prefix+"certificate of the module key (PEM or DER), which the hosts' kernels must trust")
}

// Or returns f with the publisher's key of other, and with its module key unless f has one.
func (f KeyFlags) Or(other KeyFlags) KeyFlags {
	if f.SignsModules() {
		f.Key, f.keyCommand = other.Key, other.keyCommand
		return f
	}
	return other
}

// SignsModules reports whether a module key is named.
func (f KeyFlags) SignsModules() bool {
	return f.signKey != "" || f.signCert != "" || f.signCommand != ""
}

// Files returns the paths of the keys. Some may be empty.
func (f KeyFlags) Files() []string { return []string{f.Key, f.signKey} }

// Open reads and checks the keys. It runs no signing command.
func (f KeyFlags) Open(cmd *cobra.Command) (keys Keys, err error) {
	if keys.Publisher, err = publisherKey(cmd, f.Key, f.keyCommand); err != nil {
		return keys, err
	}
	if keys.Own, err = signer.Keyring(f.Key, publicOf(keys.Publisher)); err != nil {
		return keys, err
	}
	keys.Module, err = f.moduleKey(cmd)
	return keys, err
}

// trustedFor returns the publisher's own keys that count for a bundle file: retired ones only if it was kept.
func (k Keys) trustedFor(file []byte) []ed25519.PublicKey {
	d := bundle.DigestOf(file)
	if slices.ContainsFunc(k.Own.Histories, func(h bundle.KeyHistory) bool { return slices.Contains(h.Kept, d) }) {
		return k.Own.Known()
	}
	return k.Own.Active()
}

func publicOf(publisher crypto.Signer) ed25519.PublicKey {
	return publisher.Public().(ed25519.PublicKey)
}

// publisherKey returns the private key in path. With a command, path holds the public key.
func publisherKey(cmd *cobra.Command, path, command string) (crypto.Signer, error) {
	if command == "" {
		return PrivateKey(path)
	}
	public, err := signer.ReadPublicKey(path)
	if err != nil {
		return nil, cmdutil.WithHint(err, "with --key-command, pass the public key of the key that the command signs with")
	}
	if _, ok := public.(ed25519.PublicKey); !ok {
		return nil, fmt.Errorf("cannot sign with %s: a publisher key must be Ed25519", path)
	}
	return signer.Command(cmd.Context(), command, public, cmd.ErrOrStderr())
}

func (f KeyFlags) moduleKey(cmd *cobra.Command) (*kbuild.ModuleKey, error) {
	const hint = `to create a key and its certificate, run "afloat publisher keygen --module -o module"`
	switch {
	case f.signKey == "" && f.signCert == "" && f.signCommand == "":
		return nil, nil
	case f.signKey != "" && f.signCommand != "":
		return nil, errors.New("--sign-key conflicts with --sign-command")
	case f.signCommand != "" && f.signCert == "":
		return nil, cmdutil.WithHint(errors.New("--sign-command needs --sign-cert"), `to create a certificate for an external key, see "afloat publisher keygen --help"`)
	case f.signCommand == "" && (f.signKey == "" || f.signCert == ""):
		return nil, cmdutil.WithHint(errors.New("--sign-key and --sign-cert must be used together, unless a --sign-command replaces --sign-key"), hint)
	}
	key := &kbuild.ModuleKey{Key: f.signKey, Cert: f.signCert}
	if f.signCommand != "" {
		cert, err := key.Certificate()
		if err != nil {
			return nil, err
		}
		if key.Signer, err = signer.Command(cmd.Context(), f.signCommand, cert.PublicKey, cmd.ErrOrStderr()); err != nil {
			return nil, fmt.Errorf("cannot sign with %s: %w", f.signCert, err)
		}
	}
	if _, err := key.Check(); err != nil {
		return nil, cmdutil.WithHint(err, hint)
	}
	return key, nil
}

// checkOutput refuses to replace a key or certificate with a bundle, because it may be the only copy.
func checkOutput(path string) error {
	data, _ := input.Bytes(path, input.MaxSecret) // a file that is missing or larger is no key
	if _, err := x509.ParseCertificate(data); err == nil || bytes.HasPrefix(data, []byte("-----BEGIN ")) {
		return cmdutil.WithHint(fmt.Errorf("cannot write the bundle: %s holds a key or certificate", path), "pass another file with -o")
	}
	return nil
}
