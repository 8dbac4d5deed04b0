package cli

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"html"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/cli/fleetcmd"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// operatorCA stands for the CA that issues an operator's certificates.
type operatorCA struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pool *x509.CertPool
	file string
}

func newOperatorCA(t *testing.T) *operatorCA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "operator CA"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	ca := &operatorCA{key: key, pool: x509.NewCertPool(), file: filepath.Join(t.TempDir(), "ca.pem")}
	ca.cert, err = x509.ParseCertificate(der)
	check(t, err)
	ca.pool.AddCert(ca.cert)
	check(t, os.WriteFile(ca.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	return ca
}

// issue returns a certificate for servers and clients, and its key, as PEM.
func (ca *operatorCA) issue(t *testing.T, serial int64, names ...string) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotBefore: ca.cert.NotBefore, NotAfter: ca.cert.NotAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, private.Public(), ca.key)
	check(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	check(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
}

// issueFile writes a certificate and its key to one file.
func (ca *operatorCA) issueFile(t *testing.T, names ...string) string {
	t.Helper()
	cert, key := ca.issue(t, 2, names...)
	file := filepath.Join(t.TempDir(), "both.pem")
	check(t, os.WriteFile(file, append(cert, key...), 0o600))
	return file
}

// browser keeps cookies, offers HTTP by ALPN and connects from the given loopback address.
type browser struct{ *http.Client }

func newBrowser(t *testing.T, ca *operatorCA, from string) browser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	check(t, err)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: ca.pool},
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", "127.0.0.1:"+portOf(addr))
		}}
	t.Cleanup(transport.CloseIdleConnections)
	return browser{&http.Client{Jar: jar, Transport: transport}}
}

// ask follows redirects and returns the last status and page. Headers are pairs of name and value.
func (b browser) ask(t *testing.T, method, url, body string, headers ...string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	check(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := b.Do(req)
	check(t, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	check(t, err)
	return resp.StatusCode, html.UnescapeString(string(page))
}

func portOf(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }

// startService runs a program until the test ends, and waits until it listens on the port.
func startService(t *testing.T, port, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v (make setup installs it)", err)
	}
	t.Cleanup(func() { end(cmd) })
	polltest.Until(t, program, func() bool {
		c, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && c.Close() == nil
	})
}

// runAfloat runs the command line with its own configuration directory, and returns all that it prints.
func runAfloat(home string, env []string, args ...string) (string, error) {
	cmd := exec.Command("afloat", args...)
	cmd.Env = append(append(os.Environ(), "XDG_CONFIG_HOME="+home, "AFLOAT_SOCKET=", "NO_PROXY=*"), env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// awaitAudit waits for an audit record that matches.
func (b *killBench) awaitAudit(t *testing.T, what string, match func(audit.Record) bool) {
	t.Helper()
	polltest.Until(t, what+" in the audit", func() bool {
		records, err := fleetcmd.AuditTrail(t.Context(), b.client)
		check(t, err)
		for _, r := range records {
			if match(r) {
				return true
			}
		}
		return false
	})
}
