package client

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Connection is how the administrator told a host to reach its server. Only join and set-server write it.
// It is not part of the identity, which a running agent rewrites from memory.
type Connection struct {
	// Server is a list of https URLs with commas between them. It replaces Identity.Server unless it is empty.
	Server string `json:"server,omitempty"`
	// CA verifies a reverse proxy at Server: PEM certificates or SystemCA. If it is empty, only the server's own CA is trusted.
	CA string `json:"ca,omitempty"`
	// Proxy is the URL of the HTTP proxy that worked for the command, which the service's environment may lack.
	// It can contain a password.
	Proxy string `json:"proxy,omitempty"`
}

// SystemCA is the Connection.CA that stands for the host's trust store.
const SystemCA = "system"

const connectionFile = "connection.json"

// LoadConnection reads the connection settings in a state directory. They are zero for most hosts.
func LoadConnection(state string) (Connection, error) {
	path := filepath.Join(state, connectionFile)
	data, err := safefile.Bytes(path, input.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return Connection{}, nil
	}
	var c Connection
	if err == nil {
		err = json.Unmarshal(data, &c)
	}
	if err != nil {
		return Connection{}, fmt.Errorf("read %s: %w; run \"afloat-agent set-server\" to replace it", path, err)
	}
	return c, nil
}

func (c Connection) store(state string) error {
	path := filepath.Join(state, connectionFile)
	if c != (Connection{}) {
		return safefile.ReplaceJSON(path, c, "  ", 0o600)
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// ReadCA returns the Connection.CA for the value of a --ca flag: a path, SystemCA or nothing.
func ReadCA(flag string) (string, error) {
	if flag == "" || flag == SystemCA {
		return flag, nil
	}
	const maxCA = 512 << 10 // twice a system's whole trust store
	data, err := input.Text(flag, maxCA)
	if err != nil {
		return "", fmt.Errorf("read --ca: %w", err)
	}
	if _, err := reverseProxyTLS(string(data)); err != nil {
		return "", fmt.Errorf("read --ca %s: %w", flag, err)
	}
	return string(data), nil
}

// reverseProxyTLS returns the configuration for a reverse proxy that presents its own certificate.
func reverseProxyTLS(ca string) (*tls.Config, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	if ca == SystemCA {
		return conf, nil
	}
	conf.RootCAs = x509.NewCertPool()
	if !conf.RootCAs.AppendCertsFromPEM([]byte(ca)) {
		return nil, errors.New("no PEM certificate found")
	}
	return conf, nil
}

// splitServers returns the URLs of a list with commas between them.
func splitServers(list string) (urls []string) {
	for server := range strings.SplitSeq(list, ",") {
		urls = append(urls, strings.TrimSuffix(server, "/"))
	}
	return urls
}

func checkServers(list string) error {
	for server := range strings.SplitSeq(list, ",") {
		if u, err := url.Parse(server); err != nil || u.Scheme != "https" || u.Host == "" {
			return fmt.Errorf("invalid server address %q: expected https://HOST:PORT", server)
		}
	}
	return nil
}
