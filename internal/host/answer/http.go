package answer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// These bound a response. The page is read only so that the server logs no broken connection.
const maxHeader, maxPage, pageWait = 256 << 10, 1 << 20, time.Second

// openHTTP asks for the front page, by HTTP/2 if the server offers it. Many applications do not answer HEAD.
func openHTTP(ctx context.Context, s *session) error {
	var used atomic.Bool
	dial := func(context.Context, string, string) (net.Conn, error) {
		if used.Swap(true) { // the transport wants to try again
			return nil, io.ErrUnexpectedEOF
		}
		return s.conn, nil
	}
	transport := &http.Transport{DialContext: dial, DialTLSContext: dial, ForceAttemptHTTP2: true, DisableKeepAlives: true,
		DisableCompression: true, MaxResponseHeaderBytes: maxHeader}
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, s.scheme()+"://"+s.authority()+"/", nil)
	if err != nil {
		return excuse{signals.Unknown, err.Error()}
	}
	get.Header = http.Header{"User-Agent": {"afloat-agent"}, "Accept": {"*/*"}}
	response, err := transport.RoundTrip(get)
	if err != nil {
		s.relayed = ctx.Err() != nil // it may wait for a backend or a database
		return err
	}
	giveUp := time.AfterFunc(pageWait, func() { _ = s.conn.Close() })
	defer giveUp.Stop()
	_, _ = io.CopyN(io.Discard, response.Body, maxPage) // only the status counts
	_ = response.Body.Close()

	status := response.StatusCode
	s.detail, s.full, s.relayed = fmt.Sprint("status ", status), status < http.StatusBadRequest, true
	isLimit := status == http.StatusTooManyRequests || slices.Contains(s.Refusals, status)
	isMaintenance := status == http.StatusServiceUnavailable && response.Header.Get("Retry-After") != ""
	switch {
	case isLimit, isMaintenance:
		return excuse{signals.Unknown, s.detail}
	case status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout:
		s.slow = status == http.StatusGatewayTimeout
		return excuse{signals.NotReady, s.detail}
	case status >= http.StatusInternalServerError:
		return errors.New(s.detail)
	}
	s.unsuitable = status == http.StatusBadRequest || status == http.StatusMisdirectedRequest
	return nil
}
