package wayin

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
)

// outcome is how a key exchange has ended.
type outcome int

const (
	completed    outcome = iota
	unreachable          // a firewall or a full queue has kept the connection from sshd
	throttled            // MaxStartups or PerSourcePenalties has refused it
	incompatible         // sshd offers no algorithm that this client has
	noGreeting           // it was closed before sshd's version line
	stalled              // the time was up
	aborted              // it was closed during the exchange, or the host key's signature is wrong
)

const (
	connectLimit  = 3 * time.Second
	exchangeLimit = 10 * time.Second
	maxGreeting   = 8 << 10
)

// spareAddress returns a random loopback address outside 127.0.0.0/16, as the source of one connection.
//
// Any connection without a login counts against its source: for 1 s in PerSourcePenalties, for 90 s if sshd crashes, and
// as a failure in fail2ban's modes ddos and aggressive. An address that is used once reaches no limit, and no client
// depends on it. The kernel also routes no packet with such a source to another host.
func spareAddress() netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(1 + rand.N(254)), byte(rand.N(256)), byte(1 + rand.N(254))})
}

var errVerified = errors.New("the host key's signature is valid")

// exchangeKeys goes as far as ssh-keyscan does, so it never names a user. It also returns what the server
// has sent up to its version line.
func exchangeKeys(ctx context.Context, from netip.Addr, to netip.AddrPort) (o outcome, greeting string) {
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0)), Timeout: connectLimit}
	conn, err := dialer.DialContext(ctx, "tcp4", to.String())
	if err != nil {
		return unreachable, ""
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, exchangeLimit)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })() // it fails only after Close

	// A server that closes with unread input resets the connection, so its reason is read before anything is sent.
	greeting, unread, err := readGreeting(conn)
	switch {
	case strings.Contains(greeting, "Exceeded MaxStartups"), strings.Contains(greeting, "Not allowed at this time"):
		return throttled, greeting
	case errors.Is(err, os.ErrDeadlineExceeded):
		return stalled, greeting
	case err != nil:
		return noGreeting, greeting
	}

	safe, old := ssh.SupportedAlgorithms(), ssh.InsecureAlgorithms() // the connection never carries data
	_, _, _, err = ssh.NewClientConn(replayed{conn, unread}, to.String(), &ssh.ClientConfig{
		Config: ssh.Config{KeyExchanges: append(safe.KeyExchanges, old.KeyExchanges...),
			Ciphers: append(safe.Ciphers, old.Ciphers...), MACs: append(safe.MACs, old.MACs...)},
		ClientVersion:   "SSH-2.0-afloat-check",
		HostKeyCallback: func(string, net.Addr, ssh.PublicKey) error { return errVerified }, // an error ends the connection
	})
	_, noCommonAlgorithm := errors.AsType[*ssh.AlgorithmNegotiationError](err)
	switch {
	case errors.Is(err, errVerified):
		return completed, greeting
	case noCommonAlgorithm:
		return incompatible, greeting
	case ctx.Err() != nil:
		return stalled, greeting
	}
	return aborted, greeting
}

// readGreeting reads up to the end of the version line, and returns a reader that starts at that line again.
func readGreeting(conn net.Conn) (greeting string, unread io.Reader, err error) {
	lines := bufio.NewReader(io.LimitReader(conn, maxGreeting))
	for {
		line, err := lines.ReadString('\n')
		greeting += line
		if err != nil || strings.HasPrefix(line, "SSH-") {
			return greeting, io.MultiReader(strings.NewReader(line), lines, conn), err
		}
	}
}

// replayed is a connection whose input comes from another reader.
type replayed struct {
	net.Conn
	input io.Reader
}

func (r replayed) Read(p []byte) (int, error) { return r.input.Read(p) }
