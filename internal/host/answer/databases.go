package answer

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"strings"
)

// These openings end before a login, so they need no client library, and no account counts a failure.

// openPostgreSQL sends SSLRequest, which a new process of the server answers. pg_isready would also send a user's name.
func openPostgreSQL(ctx context.Context, s *session) error {
	const length, sslRequest = 8, 80877103
	if err := binary.Write(s.conn, binary.BigEndian, []uint32{length, sslRequest}); err != nil {
		return err
	}
	switch answer, err := s.in.ReadByte(); {
	case err != nil:
		return err
	case answer == 'S':
		return s.startTLS(ctx)
	case answer == 'N':
		s.detail = "it does not offer TLS"
		return nil
	case answer == 'E': // it cannot fork, or PgBouncer has too many clients
		return refused("an error")
	default:
		return unexpected(string(rune(answer)))
	}
}

// openMySQL reads the greeting. The server counts a connection that ends there against its host, unless that is loopback.
func openMySQL(ctx context.Context, s *session) error {
	const (
		greeting, failure = 10, 0xff // first bytes
		// capabilitiesAt is counted from the end of the version, past the connection's ID and the first part of the salt.
		capabilitiesAt, protocol41, withTLS = 13, 0x200, 0x800
		lengthBits, secondPacket, latin1    = 1<<24 - 1, 1 << 24, 8
	)
	var header uint32
	if err := binary.Read(s.in, binary.LittleEndian, &header); err != nil {
		return err
	}
	packet := make([]byte, min(header&lengthBits, maxOpening))
	if _, err := io.ReadFull(s.in, packet); err != nil {
		return err
	}
	if len(packet) > 3 && packet[0] == failure { // too many connections, or no account for this host
		return refused(string(packet[3:]))
	}
	_, rest, _ := bytes.Cut(packet, []byte{0})
	if len(rest) < capabilitiesAt+2 || packet[0] != greeting {
		return unexpected(string(packet))
	}
	if binary.LittleEndian.Uint16(rest[capabilitiesAt:])&withTLS == 0 {
		s.detail = "it does not offer TLS"
		return nil
	}
	// SSLRequest has 32 bytes: the client's capabilities, its largest packet, its character set, and zeros.
	if err := binary.Write(s.conn, binary.LittleEndian, [9]uint32{secondPacket | 32, protocol41 | withTLS | 1, maxOpening, latin1}); err != nil {
		return err
	}
	return s.startTLS(ctx)
}

func openRedis(_ context.Context, s *session) error {
	answer, err := s.askLine("PING")
	switch code, _, _ := strings.Cut(answer, " "); {
	case err != nil:
		return err
	case code == "+PONG", code == "-NOAUTH":
		return nil
	case code == "-LOADING":
		return notReady(answer)
	case code == "-MASTERDOWN", code == "-MISCONF", code == "-DENIED", code == "-NOPERM": // its primary, disk or settings
		return refused(answer)
	}
	return rejection(answer)
}

func openMemcached(_ context.Context, s *session) error {
	answer, err := s.askLine("version")
	if err != nil || strings.HasPrefix(answer, "VERSION ") {
		return err
	}
	return rejection(answer)
}
