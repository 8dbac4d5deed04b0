package logs

import (
	"regexp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// loginRule is one form of a line about a login. Its groups are user, from, and for Dovecot protocol.
// Each begins at the start of the message, because a client chooses the name that it tries.
type loginRule struct {
	outcome signals.Outcome
	cause   string
	pattern func() *regexp.Regexp
}

const (
	sshClient     = `(?P<user>\S+) from (?P<from>\S+) port `
	dovecotLogin  = `^(?P<protocol>\w+)-login: (?:Info: )?`
	dovecotClient = `: user=<(?P<user>[^>]*)>, (?:method=[^,]*, )?rip=(?P<from>[^,]+)`
	// postfixPrefix is that of a file. The journal has none.
	postfixPrefix = `^(?:\S+ [\w/-]+\[\d+\]: )?`
	eximPrefix    = `^(?:[-+]\d{4} )?(?:\[\d+\] )?`
	eximAddress   = `\[(?P<from>[^]]+)\](?::\d+)?(?: I=\S+)?`
)

const refused, broken = "authentication failed", "internal error"

var loginRules = map[software.Format][]loginRule{
	software.SSHLogins: {
		{signals.Passed, "", lazy.Regexp(`^Accepted \S+ for ` + sshClient)},
		{signals.Failed, refused, lazy.Regexp(`^(?:Failed (?:password|keyboard-interactive\S*) for|Invalid user) ` + sshClient)},
		{signals.Failed, refused, lazy.Regexp(`^(?:Connection (?:closed|reset) by|Disconnected from|Disconnecting) authenticating user (?P<user>\S+) (?P<from>\S+) port `)},
		{signals.Failed, "refused by PAM", lazy.Regexp(`^fatal: Access denied for user (?P<user>\S+) by PAM account`)},
	},
	software.DovecotLogins: {
		{signals.Passed, "", lazy.Regexp(dovecotLogin + `(?:Login|Logged in)` + dovecotClient)},
		{signals.Failed, refused, lazy.Regexp(dovecotLogin + `[^<]*\((?:auth|authorization) failed, [^<]*` + dovecotClient)},
		{signals.Failed, broken, lazy.Regexp(dovecotLogin + `[^<]*(?:internal failure|temporary failure|communication failure|Auth process broken)[^<]*` + dovecotClient)},
		{signals.Failed, "crash", lazy.Regexp(dovecotLogin + `Fatal: master: [^<]*last ip=(?P<from>[0-9a-f.:]+)`)},
		{signals.Retracted, "the session did not start", lazy.Regexp(`^(?P<protocol>\w+)\((?P<user>[^)]+)\)(?:<[^>]*>)*: (?:Error|Fatal|Panic): `)},
	},
	software.PostfixLogins: {
		{signals.Passed, "", lazy.Regexp(postfixPrefix + `\w+: client=[^[]*\[(?P<from>[^]]+)\](?::\d+)?, sasl_method=[^,]*, sasl_username=(?P<user>[^,]+)`)},
		{signals.Failed, refused, lazy.Regexp(postfixPrefix + `warning: [^[]*\[(?P<from>[^]]+)\](?::\d+)?: SASL \S+ authentication failed:.*?(?:, sasl_username=(?:\(unavailable\)|(?P<user>\S+)))?$`)},
	},
	software.EximLogins: {
		{signals.Passed, "", lazy.Regexp(eximPrefix + `\S+ <= \S+ H=(?:[^ (\[]+ )?(?:\([^)]*\) )?` + eximAddress + ` (?:[A-Z]+=\S+ )*?A=[\w-]+:(?P<user>[^ :]+)`)},
		{signals.Failed, refused, lazy.Regexp(eximPrefix + `[\w-]+ authenticator failed for (?:H=)?(?:[^ (\[]+ )?(?:\([^)]*\) )?` + eximAddress + `: [45]35 .*?(?:\(set_id=(?P<user>[^)]+)\).*)?$`)},
	},
}

var protocolNames = map[string]string{"imap": "IMAP", "pop3": "POP3", "managesieve": "ManageSieve", "submission": "submission"}

// maxLogin is as much of a line as the rules need, in bytes.
const maxLogin = 512

func (s Source) loginParser() (parser, error) {
	rules, program := loginRules[s.Format], "SMTP"
	if rules == nil {
		return nil, errFormat
	}
	if s.Format == software.SSHLogins {
		program = "SSH"
	}
	return func(line []byte, at time.Time) (e signals.Event, counts, known bool) {
		message := string(line[:min(len(line), maxLogin)])
		if s.File != "" {
			at, message, known = cutTime(message, at)
		}
		for _, rule := range rules {
			match := rule.pattern().FindStringSubmatch(message)
			if match == nil {
				continue
			}
			group := func(name string) string {
				if i := rule.pattern().SubexpIndex(name); i > 0 {
					return strings.Clone(match[i])
				}
				return ""
			}
			protocol := program
			if s.Format == software.DovecotLogins {
				protocol = protocolNames[group("protocol")]
			}
			return signals.Event{Subject: signals.Subject{Kind: signals.Logins, Unit: s.Unit, Name: protocol + " logins"},
				Client: signals.Client{User: group("user"), From: group("from")}, At: at, Outcome: rule.outcome, Cause: rule.cause}, protocol != "", true
		}
		return e, false, known || s.Format == software.SSHLogins // sshd's own file has no times
	}, nil
}

// cutTime takes the local time off the start of a line. A line without one is as old as now.
func cutTime(line string, now time.Time) (at time.Time, message string, found bool) {
	for _, format := range []string{time.Stamp, time.DateTime, "2006-01-02T15:04:05"} {
		at, err := time.ParseInLocation(format, line[:min(len(line), len(format))], now.Location())
		if err != nil {
			continue
		}
		if at.Year() == 0 { // the last such day
			if at = at.AddDate(now.Year(), 0, 0); at.Sub(now) > 24*time.Hour {
				at = at.AddDate(-1, 0, 0)
			}
		}
		_, message, _ = strings.Cut(line[min(len(line), len(format)):], " ")
		return at, message, true
	}
	return now, line, false
}
