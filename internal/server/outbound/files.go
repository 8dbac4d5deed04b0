package outbound

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"unicode"

	"github.com/afloat-project/afloat/internal/base/input"
)

// ReadSecret returns the token or password in a file, which must be a single line.
func ReadSecret(path string) (string, error) {
	secret, err := input.Secret(path)
	if e, ok := errors.AsType[*fs.PathError](err); ok && !strings.HasPrefix(path, "/") {
		// The "path" may be the secret itself, given in place of its file.
		return "", fmt.Errorf("cannot read the file (is the value a path?): %w", e.Err)
	}
	if err != nil {
		return "", err
	}
	if secret == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	if strings.ContainsFunc(secret, unicode.IsControl) {
		return "", fmt.Errorf("%s must contain one line of text", path)
	}
	return secret, nil
}

// TLSConfig returns a client configuration that trusts the CAs in the PEM file ca in addition to
// the system's, and presents a client certificate. Any path may be empty; the key defaults to the
// certificate's file. The certificate is read for each handshake, so renewing it needs no restart.
func TLSConfig(ca, cert, key string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		data, err := input.Text(ca, input.MaxSecret)
		if err != nil {
			return nil, fmt.Errorf("CA: %w", err)
		}
		if config.RootCAs, err = x509.SystemCertPool(); err != nil {
			config.RootCAs = x509.NewCertPool()
		}
		if !config.RootCAs.AppendCertsFromPEM(data) {
			return nil, fmt.Errorf("CA: %s contains no PEM certificate", ca)
		}
	}
	if cert == "" {
		if key != "" {
			return nil, errors.New("a client key is given without its certificate")
		}
		return config, nil
	}
	key = cmp.Or(key, cert)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return loadKeyPair(cert, key) }
	_, err := loadKeyPair(cert, key)
	return config, err
}

func loadKeyPair(cert, key string) (*tls.Certificate, error) {
	certPEM, err := input.Text(cert, input.MaxSecret)
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	keyPEM, err := input.Text(key, input.MaxSecret)
	if err != nil {
		return nil, fmt.Errorf("client key: %w", err)
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("client certificate %s with key %s: %w", cert, key, err)
	}
	return &pair, nil
}
