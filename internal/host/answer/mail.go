package answer

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Each opening waits for the whole answer before its next command, and ends with the protocol's goodbye.
// Mail servers take anything else for a spammer.

// overLimit matches how mail servers and databases refuse a client under load.
var overLimit = lazy.Regexp(`(?i)too (many|much|fast)|\b(limit|max|maximum|busy)\b|rate.?limit|queue full`)

// rejection returns the error for an answer that is no success.
func rejection(answer string) error {
	if overLimit().MatchString(answer) {
		return refused(answer)
	}
	return unexpected(answer)
}

// smtp sends a command, and returns the lines of a positive reply.
func (s *session) smtp(command string) ([]string, error) {
	lines, err := s.ask(command, func(line string) bool { return len(line) < 4 || line[3] != '-' })
	if err != nil {
		return nil, err
	}
	switch last := lines[len(lines)-1]; {
	case strings.HasPrefix(last, "2"):
		return lines, nil
	case strings.HasPrefix(last, "4") && command != "STARTTLS" && !overLimit().MatchString(last):
		return nil, notReady(last)
	default:
		return nil, rejection(last)
	}
}

func openSMTP(ctx context.Context, s *session) error {
	if _, err := s.smtp(""); err != nil {
		return err
	}
	defer func() { _, _ = s.smtp("QUIT") }() // the result is known
	hello := "EHLO [127.0.0.1]"
	if s.Address.Addr().Is6() {
		hello = "EHLO [IPv6:::1]"
	}
	extensions, err := s.smtp(hello)
	if err != nil {
		return err
	}
	if !s.mayStartTLS(extensions, "STARTTLS") {
		return nil
	}
	if _, err := s.smtp("STARTTLS"); err != nil {
		return err
	}
	if err := s.startTLS(ctx); err != nil {
		return err
	}
	_, err = s.smtp(hello)
	return err
}

// mayStartTLS reports whether a plain connection's list of capabilities has the command that begins TLS.
func (s *session) mayStartTLS(capabilities []string, command string) bool {
	offered := slices.ContainsFunc(capabilities, func(line string) bool { return strings.Contains(strings.ToUpper(line), command) })
	if !offered && !s.TLS {
		s.detail = "it does not offer " + command
	}
	return offered && !s.TLS
}

// mailbox is the opening of a protocol for reading mail.
type mailbox struct {
	// greeting, capabilities and startTLS are its steps. The greeting lists the capabilities if that step has no command.
	greeting, capabilities, startTLS step
	// keyword is the capability for TLS.
	keyword, goodbye string
}

// step is a command with the patterns of the last line of its answer: any such line, and that of a success.
type step struct{ command, last, ok string }

func (s *session) take(one step) ([]string, error) {
	lines, err := s.ask(one.command, regexp.MustCompile(one.last).MatchString)
	if err == nil && !regexp.MustCompile(one.ok).MatchString(lines[len(lines)-1]) {
		return nil, rejection(lines[len(lines)-1])
	}
	return lines, err
}

// open asks for the capabilities even if the greeting has them: Dovecot greets before its authentication process runs.
func (m mailbox) open(ctx context.Context, s *session) error {
	capabilities, err := s.take(m.greeting)
	if err == nil && m.capabilities.command != "" {
		capabilities, err = s.take(m.capabilities)
	}
	if err != nil {
		return err
	}
	defer func() { _, _ = s.askLine(m.goodbye) }() // the result is known
	if !s.mayStartTLS(capabilities, m.keyword) {
		return nil
	}
	if _, err := s.take(m.startTLS); err != nil {
		return err
	}
	return s.startTLS(ctx)
}

var (
	imap  = mailbox{step{"", ``, `^\* (OK|PREAUTH)`}, step{"a CAPABILITY", `^a |^\* BYE`, `^a OK`}, step{"b STARTTLS", `^b |^\* BYE`, `^b OK`}, "STARTTLS", "c LOGOUT"}
	pop   = mailbox{step{"", ``, `^\+OK`}, step{"CAPA", `^\.$|^-ERR`, `^\.$`}, step{"STLS", ``, `^\+OK`}, "STLS", "QUIT"}
	sieve = mailbox{step{"", `^(OK|NO|BYE)`, `^OK`}, step{}, step{"STARTTLS", ``, `^OK`}, "STARTTLS", "LOGOUT"}
)
