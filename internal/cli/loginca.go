package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
)

// systemCAs is the value of login --ca for this machine's trust store.
const systemCAs = "system"

// readProxyCA returns what a login stores for its --ca flag.
func readProxyCA(flag string) (string, error) {
	if flag == "" || flag == systemCAs {
		return flag, nil
	}
	pem, err := input.Text(flag, input.MaxSettings)
	if err != nil {
		return "", fmt.Errorf("read --ca: %w", err)
	}
	if !x509.NewCertPool().AppendCertsFromPEM(pem) {
		return "", fmt.Errorf("read --ca: %s has no PEM certificate", flag)
	}
	return string(pem), nil
}

// proxyTLS verifies a reverse proxy as a browser would.
func proxyTLS(ca string) *tls.Config {
	conf := &tls.Config{NextProtos: []string{"http/1.1"}}
	if ca != systemCAs {
		conf.RootCAs = x509.NewCertPool()
		conf.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	return conf
}

// explainPin adds the next step when the certificate at a URL is not from the CA that the key names.
func explainPin(err error) error {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return withHint(err, "give the CA that signed the proxy's certificate with --ca FILE, or leave out --ca to reach the server directly")
	}
	if !strings.Contains(err.Error(), "cannot trust the server: its CA is") {
		return err
	}
	return withHint(err, "use the address that afloat access create printed; if this is your reverse proxy, add --ca system or --ca FILE")
}
