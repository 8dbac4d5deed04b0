package answer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// result is the outcome of a request.
type result struct {
	state  signals.State
	detail string
	// full is set if the program did more than answer: it served the page, began TLS, or knew the name.
	full bool
	// unsuitable is set if it rejects the request itself. An application may mail each such request to its administrators.
	unsuitable bool
	// relayed is signals.Reading.Relayed.
	relayed bool
	// slow is set if the time was up, for the agent or for a gateway.
	slow bool
	// dropped is set if the program closed the connection, or answered a handshake in plain text. A full server does either.
	dropped bool
}

// protocol is how afloat speaks one of software's protocols.
type protocol struct {
	// open sets session.full or session.detail. Its error is a failure, unless it is an excuse or a timeout.
	open func(context.Context, *session) error
	// hasJails is set if a filter of fail2ban can count the opening, or its failure.
	hasJails bool
}

var protocols = map[software.Protocol]protocol{
	software.Handshake:   {func(context.Context, *session) error { return nil }, false},
	software.Handshake12: {func(context.Context, *session) error { return nil }, false},
	software.HTTP:        {openHTTP, true},
	software.SMTP:        {openSMTP, true},
	software.IMAP:        {imap.open, true},
	software.POP:         {pop.open, true},
	software.Sieve:       {sieve.open, true},
	software.DNS:         {openDNS, true},
	software.PostgreSQL:  {openPostgreSQL, false},
	software.MySQL:       {openMySQL, false},
	software.Redis:       {openRedis, false},
	software.Memcached:   {openMemcached, false},
}

// excuse is an answer that is neither a success nor a failure.
type excuse struct {
	state signals.State
	text  string
}

func (e excuse) Error() string { return e.text }

// refused is the excuse for a rate limit, or for a refusal of this client.
func refused(answer string) error { return excuse{signals.Unknown, unexpected(answer).Error()} }

func notReady(answer string) error { return excuse{signals.NotReady, unexpected(answer).Error()} }

func unexpected(answer string) error { return fmt.Errorf("it answered %.80q", answer) }

// session is the connection of one request.
type session struct {
	request
	result
	conn net.Conn
	in   *bufio.Reader
}

// maxOpening bounds the bytes that are read before TLS, and after it.
const maxOpening = 64 << 10

func (s *session) use(conn net.Conn) {
	s.conn, s.in = conn, bufio.NewReader(io.LimitReader(conn, maxOpening))
}

// make makes the request. It sends nothing unless the service had the socket before and after the connection was made.
func (r request) make(parent context.Context, limit time.Duration) result {
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	s := session{request: r}
	err := s.run(ctx)
	var excused excuse
	switch {
	case err == nil:
		s.state = signals.Works
	case parent.Err() != nil, !r.holder.stillHolds():
		return result{}
	case ctx.Err() != nil:
		s.state, s.detail, s.slow = signals.NotReady, "no answer within "+limit.String(), true
	case errors.As(err, &excused):
		s.state, s.detail = excused.state, excused.text
	default:
		s.state, s.detail, s.dropped = signals.Fails, describe(err), s.dropped || isClosing(err)
	}
	return s.result
}

func (s *session) run(ctx context.Context) error {
	notAsked := excuse{signals.Unknown, "it was not asked"}
	if !s.holder.stillHolds() {
		return notAsked
	}
	conn, err := s.dial(ctx)
	if err != nil {
		return excuse{signals.Unknown, describe(err)}
	}
	defer func() { _ = s.conn.Close() }()                       // the result is known
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // this ends a read
	s.use(conn)
	if !s.holder.stillHolds() {
		return notAsked
	}
	if s.TLS {
		if err := s.startTLS(ctx); err != nil {
			return err
		}
	}
	return protocols[s.Protocol].open(ctx, s)
}

// dial connects from loopback, whatever the address. No such packet can leave the host, and fail2ban, postscreen and
// MySQL's error limit exempt that source.
func (r request) dial(ctx context.Context) (conn net.Conn, err error) {
	var dialer net.Dialer
	if r.Network == "unix" {
		err = safefile.Pinned(r.Path, func(pinned string) error {
			if fileAt(pinned) != r.file {
				return errors.New("another file has replaced its socket")
			}
			conn, err = dialer.DialContext(ctx, r.Network, pinned)
			return err
		})
		return conn, err
	}
	source := netip.IPv6Loopback()
	if r.Address.Addr().Is4() {
		source = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	dialer.LocalAddr = &net.TCPAddr{IP: source.AsSlice()}
	if r.Network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: source.AsSlice()}
	}
	return dialer.DialContext(ctx, r.Network, r.Address.String())
}

// startTLS offers all that Go can speak. It does not validate the certificate, whose expiry is no update's doing.
func (s *session) startTLS(ctx context.Context) error {
	config := &tls.Config{ServerName: s.Host, InsecureSkipVerify: true, MinVersion: tls.VersionTLS10}
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		config.CipherSuites = append(config.CipherSuites, suite.ID)
	}
	if s.Protocol == software.HTTP {
		config.NextProtos = []string{"h2", "http/1.1"}
	}
	if s.Protocol == software.Handshake12 {
		config.MaxVersion = tls.VersionTLS12
	}
	conn := tls.Client(s.conn, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = s.conn.Close() // no goodbye can follow
		_, inPlainText := errors.AsType[tls.RecordHeaderError](err)
		s.dropped = inPlainText || isClosing(err)
		return errors.New("the TLS handshake failed: " + describe(err))
	}
	s.use(conn)
	s.full = true
	return nil
}

func isClosing(err error) bool {
	closings := []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE}
	return slices.ContainsFunc(closings, func(closing error) bool { return errors.Is(err, closing) })
}

// describe returns the text of an error, without addresses, which differ each time.
func describe(err error) string {
	if isClosing(err) {
		return "it closed the connection"
	}
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		err = op.Err
	}
	return fmt.Sprintf("%.160s", err)
}

// ask sends a line, unless it is empty, and returns the lines of the answer up to the one that isLast.
func (s *session) ask(command string, isLast func(line string) bool) (lines []string, err error) {
	if command != "" {
		if _, err := io.WriteString(s.conn, command+"\r\n"); err != nil {
			return nil, err
		}
	}
	for len(lines) == 0 || !isLast(lines[len(lines)-1]) {
		line, err := s.in.ReadString('\n')
		if err != nil {
			return nil, err
		}
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines, nil
}

// askLine is ask for an answer of one line.
func (s *session) askLine(command string) (string, error) {
	lines, err := s.ask(command, func(string) bool { return true })
	return strings.Join(lines, ""), err
}
