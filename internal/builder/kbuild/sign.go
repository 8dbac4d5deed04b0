package kbuild

import (
	"cmp"
	"context"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/signer"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// ModuleKey signs modules for kernels that want them signed (Secure Boot,
// module.sig_enforce). It is not the publisher's key: hosts' kernels trust it.
type ModuleKey struct {
	Key  string // PEM file, or a pkcs11: URI
	Cert string // X.509 certificate, PEM or DER
	// Signer, if set, signs in place of Key and the kit's sign-file.
	Signer crypto.Signer
}

// SignError says why a module could not be signed.
type SignError struct {
	Place string // file, or the kernel
	Why   string
}

func (e *SignError) Error() string {
	return fmt.Sprintf("cannot sign the module: %s: %s", e.Place, e.Why)
}

// Check makes sure that key and certificate can be read and, if the key is not encrypted, that
// they match. It returns the certificate. Errors are a *SignError.
func (m ModuleKey) Check() (*x509.Certificate, error) {
	key := m.Signer
	if key == nil && !strings.HasPrefix(m.Key, "pkcs11:") {
		text, err := input.Text(m.Key, input.MaxSecret)
		if err != nil {
			return nil, &SignError{m.Key, err.Error()}
		}
		if block, _ := pem.Decode(text); block == nil || !strings.Contains(block.Type, "PRIVATE KEY") {
			return nil, &SignError{m.Key, "no PEM private key found"}
		}
		key = signer.ReadPrivateKey(m.Key)
	}
	cert, err := m.Certificate()
	if err != nil || key == nil {
		return cert, err
	}
	if err := signer.CheckModuleKey(key, cert); err != nil {
		return nil, &SignError{cmp.Or(m.Key, m.Cert), err.Error()}
	}
	return cert, nil
}

// Certificate reads the certificate. Errors are a *SignError.
func (m ModuleKey) Certificate() (*x509.Certificate, error) {
	cert, err := signer.ReadCertificate(m.Cert)
	if err != nil {
		return nil, &SignError{m.Cert, err.Error()}
	}
	return cert, nil
}

// SignBundle returns a bundle's module with a signature, and records that in the manifest.
// With a Signer, k may be nil.
func (m ModuleKey) SignBundle(ctx context.Context, k *kit.Kit, manifest *bundle.Manifest, module []byte) ([]byte, error) {
	cert, err := m.Check()
	if err != nil {
		return nil, err
	}
	return manifest.SignModule(module, signer.Identify(cert), func(module []byte) ([]byte, error) {
		if m.Signer == nil {
			return Sign(ctx, k, m, module)
		}
		signed, err := signer.Module(m.Signer, cert, module)
		if err != nil {
			return nil, &SignError{m.Cert, err.Error()}
		}
		return signed, nil
	})
}

// Sign returns the module with a signature in the format of the kernel's own
// build: CMS, detached, and a trailer (Documentation/admin-guide/module-signing.rst).
// The kit's sign-file makes it, which also reads keys from tokens; a key's
// passphrase is taken from KBUILD_SIGN_PIN. Errors are a *SignError where it cannot be done.
func Sign(ctx context.Context, k *kit.Kit, m ModuleKey, module []byte) ([]byte, error) {
	tool := filepath.Join(k.Source(), "scripts/sign-file")
	if _, err := os.Stat(tool); err != nil {
		return nil, &SignError{k.Release(), "the kernel does not support module signatures (CONFIG_MODULE_SIG_FORMAT is not set)"}
	}
	work, err := os.MkdirTemp("", "afloat-sign-")
	if err != nil {
		return nil, fmt.Errorf("sign module: %w", err)
	}
	defer os.RemoveAll(work)
	file := filepath.Join(work, "module.ko")
	if err := os.WriteFile(file, module, 0o600); err != nil {
		return nil, fmt.Errorf("sign module: %w", err)
	}
	cmd := kit.Command("", tool, k.SignatureHash(), m.Key, m.Cert, file)
	cmd.Mode, cmd.Combined = subprocess.Foreground, true // it may ask for a PIN
	if pin, ok := os.LookupEnv("KBUILD_SIGN_PIN"); ok {
		cmd.Env = append(cmd.Env, "KBUILD_SIGN_PIN="+pin)
	}
	said, err := cmd.Run(ctx)
	if _, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, &SignError{m.Key, strings.TrimSpace(said.Stdout)}
	}
	if err != nil {
		return nil, fmt.Errorf("sign module: %w", err)
	}
	signed, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("sign module: %w", err)
	}
	if _, _, err := kernel.Signature(signed); err != nil {
		return nil, fmt.Errorf("sign module: %w", err)
	}
	return signed, nil
}
