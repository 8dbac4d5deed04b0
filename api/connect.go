package api

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
)

// DefaultSocket is the socket of a server that was installed from the .deb or .rpm package.
const DefaultSocket = "/run/afloat-server/afloat.sock"

const (
	dialTimeout  = 5 * time.Second
	maxRedirects = 10
)

// NewSocketClient returns a client of the server that listens on a unix socket. The user ID of the
// calling process determines its role. The client connects only when a method is called.
func NewSocketClient(path string) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", path)
	}
	// The socket's owner could redirect a request of root, and then link the socket to another service.
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{address: path, servers: []url.URL{{Scheme: "http", Host: "afloat"}},
		http: &http.Client{CheckRedirect: noRedirect, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}}
}

// HTTPSConfig describes a connection to a remote server.
type HTTPSConfig struct {
	// URL is the server's address, such as https://afloat.example.org:7443.
	URL string
	// Key is an API key, as afloat access create prints it.
	Key string
	// RootCAs verifies the certificate of a reverse proxy; use [x509.SystemCertPool] for a public
	// one. Leave it nil to connect directly. The client then trusts only the server's own CA,
	// whose hash is part of the key.
	RootCAs *x509.CertPool
	// Fallbacks are the URLs of the cluster's other servers, as in [Status.Servers]. The client
	// tries them in order when it cannot connect.
	Fallbacks []string
}

// NewHTTPSClient returns a client of a remote server. It fails only if a URL or the key is
// malformed, and connects only when a method is called. It honors the HTTPS_PROXY variable.
func NewHTTPSClient(config HTTPSConfig) (*Client, error) {
	c := &Client{address: config.URL, key: strings.TrimSpace(config.Key)}
	for _, address := range append([]string{config.URL}, config.Fallbacks...) {
		u, err := url.Parse(strings.TrimSuffix(address, "/"))
		if err != nil || u.Scheme != "https" || u.Host == "" || u.Path != "" {
			return nil, fmt.Errorf("%w %q: expected https://HOST:PORT", ErrInvalidURL, address)
		}
		c.servers = append(c.servers, url.URL{Scheme: u.Scheme, Host: u.Host})
	}
	key, err := parseKey(c.key)
	if err != nil {
		return nil, err
	}
	trust := &tls.Config{RootCAs: config.RootCAs, NextProtos: []string{"http/1.1"}}
	if config.RootCAs == nil {
		trust = &tls.Config{
			MinVersion: tls.VersionTLS13,
			NextProtos: []string{key.alpn(), "afloat-ca/1 " + key.caHash, "http/1.1"},
			// VerifyConnection replaces the default verification with a stricter one.
			InsecureSkipVerify: true,
			VerifyConnection:   key.verifyServer,
		}
	}
	c.http = &http.Client{CheckRedirect: checkRedirect, Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   trust,
		Proxy:             http.ProxyFromEnvironment,
		DialContext:       (&net.Dialer{Timeout: dialTimeout}).DialContext,
	}}
	return c, nil
}

// checkRedirect keeps a misconfigured proxy from making the client send its key in plain text.
func checkRedirect(next *http.Request, previous []*http.Request) error {
	if next.URL.Scheme != "https" || len(previous) >= maxRedirects {
		return http.ErrUseLastResponse
	}
	return nil
}

const keyPrefix = "afloat-key1."

var keyPattern = regexp.MustCompile(`^([a-z0-9-]{1,63})\.([A-Za-z0-9_-]{43})\.([0-9a-fA-F]{64})$`)

// apiKey is a parsed API key. caHash is the SHA-256 of the server's CA certificate, in hex.
type apiKey struct{ id, secret, caHash string }

// parseKey never puts the key into an error message.
func parseKey(text string) (apiKey, error) {
	rest, ok := strings.CutPrefix(text, keyPrefix)
	if !ok {
		return apiKey{}, fmt.Errorf(`invalid API key: expected a key from "afloat access create", which starts with %q`, keyPrefix)
	}
	parts := keyPattern.FindStringSubmatch(rest)
	if parts == nil {
		return apiKey{}, errors.New("the API key is truncated or damaged: expected " + keyPrefix + "<id>.<secret>.<ca hash>")
	}
	return apiKey{parts[1], parts[2], parts[3]}, nil
}

// alpn returns a TLS protocol name that proves possession of the key without revealing it. It
// exempts the handshake from the server's rate limit on unauthenticated clients.
func (k apiKey) alpn() string {
	const protocol = "afloat-key/1"
	mac := hmac.New(sha256.New, []byte(sha256Hex([]byte(k.secret))))
	mac.Write([]byte(protocol))
	return protocol + " " + k.id + " " + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// verifyServer accepts a certificate chain only if it ends in the CA that the key pins.
func (k apiKey) verifyServer(s tls.ConnectionState) error {
	chain := s.PeerCertificates // crypto/tls rejects an empty one
	root := chain[len(chain)-1]
	if got := sha256Hex(root.Raw); got != k.caHash {
		return fmt.Errorf("%w: its CA is %.16s, but the key expects %.16s", ErrUntrustedServer, got, k.caHash)
	}
	if !root.IsCA {
		return fmt.Errorf("%w: the certificate that the key pins is not a CA", ErrUntrustedServer)
	}
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), DNSName: s.ServerName}
	opts.Roots.AddCert(root)
	for _, c := range chain[1:] {
		opts.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(opts)
	return err
}

func sha256Hex(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
