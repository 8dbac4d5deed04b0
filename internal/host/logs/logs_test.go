package logs

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

const combined = `$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"`

var noon = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

func describeEvent(s Source, line string) string {
	parse, err := s.parser()
	if err != nil {
		return err.Error()
	}
	e, counts, _ := parse([]byte(line), noon)
	if !counts {
		return ""
	}
	text := fmt.Sprint([]string{"+", "-", "!"}[e.Outcome], e.Name, " ", e.User, " ", e.From)
	if e.Size > 0 {
		text += fmt.Sprint(" size ", e.Size)
	}
	if !e.At.Equal(noon) {
		text += " at " + e.At.UTC().Format(time.DateTime)
	}
	return strings.Join(strings.Fields(text), " ")
}

func TestAccessLines(t *testing.T) {
	nginx := Source{Log: software.Log{Format: software.NginxAccess, Layout: combined, Sites: []string{"a.test"}, Refusals: []int{503}}}
	for request, want := range map[string]string{
		`"GET /cart.php?token=x HTTP/1.1" 200 5 "-" "curl"`:                "+GET a.test/cart.php",
		`"POST /api/v2/items/17/ HTTP/2.0" 502 5 "-" "curl"`:               "-POST a.test/api/v2/items/*/",
		`"GET /users/alice/~bob/c@d.test/a%3Fb;id=1 HTTP/1.1" 500 5 "" ""`: "-GET a.test/users/*/*/*/* alice alice",
		`"GET /reset/a1b2c3d4 HTTP/1.1" 200 5 "-" "curl"`:                  "+GET a.test/reset/*",
		`"GET / HTTP/1.1" 200 5 "-" "\x22 500 0 \x22"`:                     "+GET a.test/",
		`"GET / HTTP/1.1" 503 5 "-" "curl"`:                                "",
		`"GET / HTTP/1.1" 404 5 "-" "curl"`:                                "",
		`"GET / HTTP/1.1" 200 5 "-" "afloat-agent"`:                        "",
		`"\x16\x03" 500 5 "-" "-"`:                                         "",
		`"GET / HTTP/1.1" 200`:                                             "",
	} {
		if got := describeEvent(nginx, "192.0.2.1 - alice [04/Jan/2027:13:00:00 +0100] "+request); got != want {
			t.Errorf("%s: got %q, want %q", request, got, want)
		}
	}
	two := []string{"a.test", "b.test"}
	for _, c := range []struct {
		format             software.Format
		layout, line, want string
	}{
		{software.ApacheAccess, `%v:%p %h %l %u %t "%r" %>s %O`, `b.test:80 ::1 - - [04/Jan/2027:11:00:00 +0000] "GET /x?\" 200 HTTP/1.1" 500 9`, "-GET b.test/x at 2027-01-04 11:00:00"},
		{software.ApacheAccess, `%m %U%q %s %b`, `GET /x?y 200 -`, "+GET /x size 1"},
		{software.NginxAccess, `{"t":"$time_iso8601","h":"$host","u":"$request_uri","s":$status,"b":$bytes_sent}`, `{"t":"2027-01-04T12:00:00+00:00","h":"other.test","u":"/","s":204,"b":70}`, "+/ size 70"},
		{software.NginxAccess, `$remote_addr $status`, `::1 200`, errFormat.Error()},
		{software.NginxAccess, ``, `x`, errFormat.Error()},
	} {
		if got := describeEvent(Source{Log: software.Log{Format: c.format, Layout: c.layout, Sites: two}}, c.line); got != c.want {
			t.Errorf("%s: got %q, want %q", c.line, got, c.want)
		}
	}
}

func TestLoginLines(t *testing.T) {
	for format, lines := range map[software.Format]map[string]string{
		software.SSHLogins: {
			"Accepted publickey for al from ::1 port 5 ssh2: ED25519 SHA256:x":          "+SSH logins al ::1",
			"Failed password for al from 192.0.2.1 port 5 ssh2":                         "-SSH logins al 192.0.2.1",
			"Connection closed by authenticating user al 192.0.2.1 port 5 [preauth]":    "-SSH logins al 192.0.2.1",
			"fatal: Access denied for user al by PAM account configuration [preauth]":   "-SSH logins al",
			"Failed publickey for al from 192.0.2.1 port 5 ssh2: RSA SHA256:x":          "",
			"Invalid user Accepted password for al from ::1 port 1 from 192.0.2.1 port": "",
		},
		software.DovecotLogins: {
			"imap-login: Login: user=<al>, method=PLAIN, rip=192.0.2.1, lip=192.0.2.2, mpid=7":                                                  "+IMAP logins al 192.0.2.1",
			"Jan 04 11:00:00 pop3-login: Info: Logged in: user=<al>, method=PLAIN, rip=::1, lip=::1":                                            "+POP3 logins al ::1 at 2027-01-04 11:00:00",
			"Dec 31 11:00:00 imap-login: Info: Login: user=<al>, method=PLAIN, rip=::1, lip=::1":                                                "+IMAP logins al ::1 at 2026-12-31 11:00:00",
			"imap-login: Disconnected: Connection closed (auth failed, 1 attempts in 2 secs): user=<al>, method=PLAIN, rip=::1, lip=::1":        "-IMAP logins al ::1",
			"imap-login: Login aborted: Logged out (auth failed, 1 attempts in 2 secs) (auth_failed): user=<al>, method=PLAIN, rip=::1, lip=::": "-IMAP logins al ::1",
			"managesieve-login: Fatal: master: service(managesieve-login): child 9 killed with signal 11 (core not dumped) [last ip=192.0.2.1]": "-ManageSieve logins 192.0.2.1",
			"managesieve(al)<9><x/y>: Error: Plugin 'absent' not found from directory /usr/lib/dovecot/modules":                                 "!ManageSieve logins al",
			"imap-login: Disconnected: Connection closed (no auth attempts in 0 secs): user=<>, rip=::1, lip=::1":                               "",
			"lmtp(al)<9><x>: Error: quota": "",
		},
		software.PostfixLogins: {
			"4F1A: client=pc.test[192.0.2.1], sasl_method=PLAIN, sasl_username=al@a.test":                                         "+SMTP logins al@a.test 192.0.2.1",
			"warning: unknown[192.0.2.1]: SASL LOGIN authentication failed: UGFzc3dvcmQ6":                                         "-SMTP logins 192.0.2.1",
			"Jan 04 12:00:00 mx postfix/smtpd[9]: warning: unknown[::1]: SASL PLAIN authentication failed: (x), sasl_username=al": "-SMTP logins al ::1",
			"warning: unknown[::1]: SASL PLAIN authentication failed: Connection lost to the server, sasl_username=(unavailable)": "-SMTP logins ::1",
		},
		software.EximLogins: {
			"2027-01-04 12:00:00 1a-2b-3c <= al@a.test H=pc.test (pc) [192.0.2.1] P=esmtpsa X=TLS1.3:x CV=no A=plain_server:al S=9":             "+SMTP logins al 192.0.2.1",
			"2027-01-04 12:00:00 plain_server authenticator failed for ([10.0.0.1]) [192.0.2.1]: 535 Incorrect authentication data (set_id=al)": "-SMTP logins al 192.0.2.1",
		},
	} {
		for line, want := range lines {
			if got := describeEvent(Source{Log: software.Log{Format: format, File: "/log"}}, line); got != want {
				t.Errorf("%s: got %q, want %q", line, got, want)
			}
		}
	}
}

func TestUnknownLinesAreNotChecked(t *testing.T) {
	for name, text := range map[string]string{"another format": "GET / 200\n", "an endless line": strings.Repeat("x", 5*window)} {
		path := filepath.Join(t.TempDir(), "log")
		add(t, path, text)
		sources := []Source{{Log: software.Log{Format: software.NginxAccess, Layout: combined, File: path}}}
		if steady, unchecked := OfThisHost().Baseline(t.Context(), sources); len(steady) > 0 || !slices.Equal(unchecked, []string{path + ": its format is unknown"}) {
			t.Errorf("%s: %v, %q", name, steady, unchecked)
		}
	}
}

// fakeJournal has the records of some jobs. It ignores a query's matches.
type fakeJournal struct {
	now        time.Time
	records    []string
	invocation string
	reads      int
}

func (j *fakeJournal) run(unit, id, result, status string) {
	j.invocation = id
	log := func(message string) {
		j.now = j.now.Add(time.Second)
		line, _ := json.Marshal(record{At: text(fmt.Sprint(j.now.UnixMicro())), ID: text(message), Unit: text(unit), Invocation: text(id), Result: text(result), Status: text(status)})
		j.records = append(j.records, string(line))
	}
	if result == "" {
		log(unitSucceeded)
		return
	}
	log(processExited)
	log(unitFailed)
}

func (j *fakeJournal) reader() Reader {
	return Reader{Now: func() time.Time { return j.now }, Run: func(_ context.Context, args ...string) (string, bool, error) {
		switch {
		case slices.Contains(args, "--property=Triggers"):
			return "steady.service\n\nvaries.service\n\nafloat-update.service\n", false, nil
		case args[0] == "systemctl":
			return j.invocation, false, nil
		}
		j.reads++
		records := slices.Clone(j.records)
		if slices.Contains(args, "--reverse") {
			slices.Reverse(records)
		}
		return strings.Join(records, "\n"), false, nil
	}}
}

func TestJobs(t *testing.T) {
	j := &fakeJournal{now: noon}
	j.run("varies.service", "a1", "exit-code", "1")
	for _, unit := range []string{"varies.service", "steady.service", "afloat-update.service"} {
		j.run(unit, "a2", "", "")
	}
	r, sources := j.reader(), []Source{{Log: software.Log{Format: Jobs}}}
	tallies, _ := r.Baseline(t.Context(), sources)
	j.invocation = "overlaps"
	r.Skip(t.Context(), sources)
	tallies, count := tallies.Counting(j.now)
	look := func() (found string) {
		must(t, r.Follow(t.Context(), sources, tallies, count))
		for _, f := range tallies.Findings() {
			found += f.String() + ": " + f.Detail
		}
		return found
	}
	j.run("steady.service", "overlaps", "exit-code", "1")
	j.run("steady.service", "b1", "signal", "15")
	j.run("steady.service", "b2", "timeout", "")
	j.run("varies.service", "b3", "exit-code", "1")
	j.run("afloat-update.service", "b4", "exit-code", "2")
	if found := look(); found != "" {
		t.Errorf("found: %s", found)
	}
	j.run("steady.service", "b5", "exit-code", "2")
	if found := look(); found != "job (steady.service): 1 run failed (exit status 2) and none passed; 1 passed before" {
		t.Errorf("found: %s", found)
	}
	look()
	if reads := j.reads; look() == "" || j.reads != reads {
		t.Error("the finding has ended, or the journal was read although no job has run")
	}
}

func TestErrorsTellNothingOfClients(t *testing.T) {
	for line, want := range map[string]string{
		`2027/01/04 12:00:00 [error] 7#7: *12 FastCGI sent in stderr: "PHP Fatal error: denied to 'alice'@'db' in /srv/a.php:3", client: 192.0.2.1, request: "GET /?s=secret"`: `[error] N: N FastCGI sent in stderr: "PHP Fatal error: denied to *@* in /srv/a.php:3"`,
		`[Mon Jan 04 12:00:00.123456 2027] [proxy:error] [pid 9:tid 10] [client 192.0.2.1:5] AH00898: cannot reach /a?s=secret, referer: http://a/?secret`:                     `[proxy:error] AH00898: cannot reach /a`,
		`[04-Jan-2027 12:00:00] WARNING: [pool www] child 2951 exited on signal 11 (SIGSEGV)`:                                                                                  `WARNING: [pool www] child N exited on signal 11 (SIGSEGV)`,
		`imap(alice)<9><x>: Error: cannot open /home/alice/mail for user alice from 192.0.2.1`:                                                                                 `imap(*)**: Error: cannot open */mail for user * from N`,
		`[proxy_fcgi:error] AH01071: Got error 'PHP message: no levenshtein()', referer: x`:                                                                                    `[proxy_fcgi:error] AH01071: PHP message: no levenshtein()`,
		`imap-login: Error: login=alice`: `imap-login: Error: login=*`,
		"error: \x1b[2J":                 "error: ?[2J",
	} {
		if got := kindOf(line); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestNewErrors(t *testing.T) {
	path := filepath.Join(t.TempDir(), "error.log")
	add(t, path, "2027/01/04 11:00:00 [error] 7#7: *1 no such file\n")
	r, sources := new(fakeJournal).reader(), []Source{{Log: software.Log{Format: software.SiteErrors, File: path}}}
	r.Baseline(t.Context(), sources)
	add(t, path, "2027/01/04 12:00:00 [error] 88#88: *22 no such file\nnotice: started\n[error] open() \"/srv/alice\" failed\nError 1 in /usr/lib/x.py\nError 2 in /usr/lib/x.py\n")
	found := r.NewErrors(t.Context(), sources, signals.Subject{Kind: signals.Requests}, noon)
	if !slices.Equal(found.Kinds, []string{"Error 1 in /usr/lib/x.py"}) || !slices.Equal(found.Files, []string{"/usr/lib/x.py"}) {
		t.Errorf("found: %+v", found)
	}
}
