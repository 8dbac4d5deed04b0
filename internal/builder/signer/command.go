// Package signer signs with keys that a command holds, and signs kernel modules.
package signer

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
)

const (
	// commandTimeout leaves time to enter a PIN or approve a request.
	commandTimeout = 5 * time.Minute
	maxSignature   = 16 << 10
)

// running makes parallel builds take turns, because a token may allow one session or prompt for a PIN.
var running sync.Mutex

// command is a key that a shell command signs with.
type command struct {
	public    crypto.PublicKey
	algorithm x509.SignatureAlgorithm
	run       func(message []byte) ([]byte, error)
}

// Command returns a signer that runs script with sh for each signature. The script finds the message
// in the file $AFLOAT_MESSAGE and its SHA-256 in the file $AFLOAT_DIGEST, and prints the signature,
// raw or in base64. Each signature is verified with public before it is used.
func Command(ctx context.Context, script string, public crypto.PublicKey, stderr io.Writer) (crypto.Signer, error) {
	c := command{public: public, run: func(message []byte) ([]byte, error) { return run(ctx, script, message, stderr) }}
	switch public.(type) {
	case ed25519.PublicKey:
		c.algorithm = x509.PureEd25519
	case *rsa.PublicKey:
		c.algorithm = x509.SHA256WithRSA
	case *ecdsa.PublicKey:
		c.algorithm = x509.ECDSAWithSHA256
	default:
		return nil, fmt.Errorf("unsupported key type %T", public)
	}
	return c, nil
}

func (c command) Public() crypto.PublicKey { return c.public }

// Sign signs with an Ed25519 key, which takes the message itself. Other keys need SignMessage.
func (c command) Sign(rand io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if opts.HashFunc() != 0 {
		return nil, errors.New("a signing command needs the message, not its digest")
	}
	return c.SignMessage(rand, message, opts)
}

// SignMessage implements crypto.MessageSigner, for c.algorithm only.
func (c command) SignMessage(_ io.Reader, message []byte, _ crypto.SignerOpts) ([]byte, error) {
	signature, err := c.run(message)
	if err != nil {
		return nil, fmt.Errorf("the signing command failed: %w", err)
	}
	if decoded, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(signature))); err == nil {
		signature = decoded
	}
	if len(signature) == 0 {
		return nil, errors.New("the signing command printed no signature")
	}
	if (&x509.Certificate{PublicKey: c.public}).CheckSignature(c.algorithm, message, signature) != nil {
		return nil, fmt.Errorf("the signing command's output (%d bytes) is not a valid %s signature for the public key; check that the command uses that key and algorithm, and prints nothing else",
			len(signature), c.algorithm)
	}
	return signature, nil
}

func run(ctx context.Context, script string, message []byte, stderr io.Writer) ([]byte, error) {
	running.Lock()
	defer running.Unlock()
	dir, err := os.MkdirTemp("", "afloat-sign-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	messageFile, digestFile := filepath.Join(dir, "message"), filepath.Join(dir, "digest")
	digest := sha256.Sum256(message)
	if err := errors.Join(os.WriteFile(messageFile, message, 0o600), os.WriteFile(digestFile, digest[:], 0o600)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, commandTimeout, fmt.Errorf("no result after %s", commandTimeout))
	defer cancel()
	// The command may ask for a PIN. A helper that it leaves running, such as a key agent, may keep its output open.
	out, err := subprocess.Command{Args: []string{"/bin/sh", "-c", script}, Env: append(os.Environ(), "AFLOAT_MESSAGE="+messageFile, "AFLOAT_DIGEST="+digestFile),
		Stdin: os.Stdin, Stderr: cmp.Or(stderr, io.Discard), Limit: maxSignature, Mode: subprocess.Foreground, Grace: time.Second}.Run(ctx)
	return []byte(out.Stdout), err
}
