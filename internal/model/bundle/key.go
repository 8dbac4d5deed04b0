package bundle

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

const (
	pemPrivate = "PRIVATE KEY"
	pemPublic  = "PUBLIC KEY"
)

// EncodeKeys returns a key pair as PEM (PKCS #8 and PKIX), which openssl reads too.
func EncodeKeys(key ed25519.PrivateKey) (private, public []byte, err error) {
	priv, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, fmt.Errorf("encode private key: %w", err)
	}
	pub, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, nil, fmt.Errorf("encode public key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemPrivate, Bytes: priv}),
		pem.EncodeToMemory(&pem.Block{Type: pemPublic, Bytes: pub}), nil
}

// ParsePrivateKey reads a PEM ed25519 private key.
func ParsePrivateKey(data []byte) (ed25519.PrivateKey, error) {
	der, err := pemBlock(data, pemPrivate)
	if err != nil {
		return nil, fmt.Errorf("parse private key: %w", err)
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("parse private key: %w", err)
	}
	if k, ok := key.(ed25519.PrivateKey); ok {
		return k, nil
	}
	return nil, fmt.Errorf("parse private key: %T is not ed25519", key)
}

// ParsePublicKey reads a PEM ed25519 public key.
func ParsePublicKey(data []byte) (ed25519.PublicKey, error) {
	der, err := pemBlock(data, pemPublic)
	if err != nil {
		return nil, fmt.Errorf("parse public key: %w", err)
	}
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, fmt.Errorf("parse public key: %w", err)
	}
	if k, ok := key.(ed25519.PublicKey); ok {
		return k, nil
	}
	return nil, fmt.Errorf("parse public key: %T is not ed25519", key)
}

// KeyID is a short name for a public key, for people and logs: the head of its SHA-256.
func KeyID(key ed25519.PublicKey) string { return HexSum(key)[:16] }

func pemBlock(data []byte, kind string) ([]byte, error) {
	block, _ := pem.Decode(data)
	if block == nil {
		return nil, errors.New("no PEM block found")
	}
	if block.Type != kind {
		return nil, fmt.Errorf("PEM block is %q, expected %q", block.Type, kind)
	}
	return block.Bytes, nil
}

const keyTextPrefix = "ed25519:"

// KeyText returns a public key as one word, for a command line.
func KeyText(key ed25519.PublicKey) string {
	return keyTextPrefix + base64.RawURLEncoding.EncodeToString(key)
}

// KeyFileOf returns the PEM file for the result of KeyText. It returns nil for a text without its prefix.
func KeyFileOf(text string) ([]byte, error) {
	encoded, found := strings.CutPrefix(text, keyTextPrefix)
	if !found {
		return nil, nil
	}
	key, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(key) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("invalid key: expected 43 characters after %s", keyTextPrefix)
	}
	der, err := x509.MarshalPKIXPublicKey(ed25519.PublicKey(key))
	return pem.EncodeToMemory(&pem.Block{Type: pemPublic, Bytes: der}), err
}
