package cmdutil

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// systemCAs is the value of login --ca for this machine's trust store.
const systemCAs = "system"

// ReadProxyCA returns what a login stores for its --ca flag.
func ReadProxyCA(flag string) (string, error) {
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

// ExplainPin adds the next step when the certificate at a URL is not from the CA that the key names.
func ExplainPin(err error) error {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return WithHint(err, "give the CA that signed the proxy's certificate with --ca FILE, or leave out --ca to reach the server directly")
	}
	if !strings.Contains(err.Error(), "cannot trust the server: its CA is") {
		return err
	}
	return WithHint(err, "use the address that afloat access create printed; if this is your reverse proxy, add --ca system or --ca FILE")
}

// Login is how to reach a server on another machine.
type Login struct {
	Server string `json:"server"`
	Key    string `json:"key"`
	// Others are the servers of the same cluster.
	Others []string `json:"others,omitempty"`
	// CA verifies a reverse proxy: systemCAs, or PEM certificates. If "", the key pins the server's own CA.
	CA string `json:"ca,omitempty"`
}

func LoginFile() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find a place for the login: %w", err)
	}
	return filepath.Join(dir, "afloat", "login.json"), nil
}

// loggedIn is the client of the server that login named, nil if there is none.
func loggedIn() *Client {
	path, err := LoginFile()
	if err != nil {
		return nil
	}
	data, err := input.Text(path, input.MaxSecret)
	if err != nil {
		return nil
	}
	var l Login
	if err = syntax.JSON(data, &l); err == nil {
		var c *Client
		if c, err = l.Client(); err == nil {
			return c
		}
	}
	return &Client{broken: fmt.Errorf("read %s: %w", path, err)}
}

func (l Login) Client() (*Client, error) {
	u, err := url.Parse(l.Server)
	if err != nil || u.Scheme != "https" || u.Host == "" || u.Path != "" {
		return nil, WithHint(fmt.Errorf("cannot log in at %q", l.Server), "want the server's address, such as https://afloat.example.org:7443")
	}
	key, err := enrol.ParseKey(l.Key)
	if err != nil {
		return nil, err
	}
	conf := wire.PinnedTLS(key.CAHash)
	conf.NextProtos = []string{enrol.Greeting(key), "http/1.1"}
	if l.CA != "" {
		conf = proxyTLS(l.CA)
	}
	return &Client{Socket: l.Server, base: u, others: l.Others, key: l.Key, http: &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: conf, Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext}}}, nil
}
