package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	checkTimeout   = 5 * time.Second
	maxHeaderBytes = 64 << 10
)

var errForeignAddress = errors.New("not an address of this host")

// PolicyChecks runs a policy's checks side by side, and describes each one that fails. The server
// chooses the checks and reads the result, so that never quotes a response.
func (h *Host) PolicyChecks(ctx context.Context, all wire.HealthChecks) []string {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	failures := make([]string, len(all))
	var running sync.WaitGroup
	for i, c := range all {
		running.Go(func() {
			if err := h.policyCheck(ctx, c); err != nil {
				failures[i] = c.Failure(err.Error())
			}
		})
	}
	running.Wait()
	return slices.DeleteFunc(failures, func(f string) bool { return f == "" })
}

func (h *Host) policyCheck(ctx context.Context, c wire.HealthCheck) error {
	if _, err := c.Host(); err != nil {
		return err
	}
	switch c.Kind {
	case wire.UnitCheck:
		return h.unitActive(ctx, c.Target)
	case wire.HTTPCheck:
		return getStatus(ctx, c.Target)
	}
	conn, err := ownDialer.DialContext(ctx, "tcp", c.Target)
	if err != nil {
		return withoutResponse(err)
	}
	_ = conn.Close() // the connection was the test
	return nil
}

func (h *Host) unitActive(ctx context.Context, name string) error {
	units, err := h.units(ctx, "--property=LoadState", "--", name)
	if err != nil {
		return err
	}
	if len(units) == 0 {
		return errors.New("the host does not run systemd")
	}
	switch u := units[0]; {
	case slices.Contains([]string{"active", "reloading", "refreshing"}, u["ActiveState"]):
		return nil
	case u["LoadState"] == "not-found":
		return errors.New("no such unit")
	default:
		return fmt.Errorf("the unit is %s (%s)", u["ActiveState"], u["SubState"])
	}
}

// getStatus uses a bare transport, which has no proxy, follows no redirect and keeps no cookie.
func getStatus(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", "afloat-check")
	transport := &http.Transport{
		DialContext: ownDialer.DialContext, DisableKeepAlives: true, DisableCompression: true,
		MaxResponseHeaderBytes: maxHeaderBytes, TLSHandshakeTimeout: checkTimeout,
		// The peer is this host, no secret is sent, and a service's certificate rarely names localhost.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}
	defer transport.CloseIdleConnections() // also cancels a dial that outlives the request
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return withoutResponse(err)
	}
	_ = resp.Body.Close() // it is never read
	switch resp.StatusCode / 100 {
	case 2:
		return nil
	case 3:
		return fmt.Errorf("status %d (redirects are not followed)", resp.StatusCode)
	}
	return fmt.Errorf("status %d", resp.StatusCode)
}

// withoutResponse replaces an error by a fixed text, because net/http quotes a malformed response.
func withoutResponse(err error) error {
	if errors.Is(err, errForeignAddress) {
		return errForeignAddress
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("the name does not resolve")
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		return fmt.Errorf("no answer within %s", checkTimeout)
	}
	return errors.New("no valid response")
}

// ownDialer tests each resolved address just before it connects, so no DNS answer leads off the host.
var ownDialer = &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
	return requireOwn(address, net.InterfaceAddrs)
}}

// requireOwn accepts loopback addresses, and those of the host's interfaces. It rejects link-local
// ones even there, because proxies for cloud metadata and credentials listen on them.
func requireOwn(address string, interfaces func() ([]net.Addr, error)) error {
	to, err := netip.ParseAddrPort(address)
	addr := to.Addr().Unmap()
	switch {
	case addr.IsLoopback():
		return nil
	case err != nil || !addr.IsGlobalUnicast():
		return errForeignAddress
	}
	own, err := interfaces()
	if err != nil {
		return err
	}
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.Equal(addr.AsSlice()) {
			return nil
		}
	}
	return errForeignAddress
}
