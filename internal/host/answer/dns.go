package answer

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// resendAfter is the pause before a query is repeated, because a busy server drops some.
const resendAfter = 2 * time.Second

// openDNS asks for a name that the server answers by itself. One that does not know the name refuses it, which is an answer too.
func openDNS(_ context.Context, s *session) error {
	name, err := dnsmessage.NewName(s.Host + ".")
	if err != nil {
		return excuse{signals.Unknown, err.Error()}
	}
	question := dnsmessage.Question{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}
	if strings.HasSuffix(s.Host, ".bind") {
		question.Type, question.Class = dnsmessage.TypeTXT, dnsmessage.ClassCHAOS
	}
	query := dnsmessage.Message{Header: dnsmessage.Header{ID: uint16(rand.Uint32()), RecursionDesired: s.Recursive}, Questions: []dnsmessage.Question{question}}
	packet, err := query.Pack()
	if err != nil {
		return excuse{signals.Unknown, err.Error()}
	}
	if packet, err = s.exchange(packet); err != nil {
		return err
	}
	var reply dnsmessage.Message
	if reply.Unpack(packet) != nil || reply.ID != query.ID || !reply.Response {
		return errors.New("its answer is malformed")
	}
	s.detail = "it has no answer for " + s.Host + " (" + strings.TrimPrefix(reply.RCode.String(), "RCode") + ")"
	switch {
	case reply.Truncated: // by a rate limit
		return excuse{signals.Unknown, s.detail}
	case reply.RCode == dnsmessage.RCodeServerFailure:
		return errors.New(s.detail)
	}
	// An answer from a cache may expire.
	s.full = len(reply.Answers) > 0 && (reply.Authoritative || s.Recursive)
	if s.full {
		s.detail = ""
	}
	return nil
}

// exchange sends a datagram until one comes back, or the connection is closed.
func (s *session) exchange(query []byte) ([]byte, error) {
	reply := make([]byte, 4096)
	for {
		if _, err := s.conn.Write(query); err != nil {
			return nil, err
		}
		_ = s.conn.SetReadDeadline(time.Now().Add(resendAfter)) // the read reports a closed connection
		if n, err := s.conn.Read(reply); !errors.Is(err, os.ErrDeadlineExceeded) {
			return reply[:n], err
		}
	}
}
