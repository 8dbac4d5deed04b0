package wayin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/signals"
)

const (
	security = "/lib64/security/"
	passwd   = "root:x:0:0::/root:/bin/bash\nalice:x:1000:1000::/home/alice:/bin/bash\nbob:x:1001:1001::/home/bob:/bin/bash\n"
	shadow   = "root:*:19000:0:99999:7:::\nalice:$y$1:19000:0:99999:7:::\nbob:$y$2:19000:0:99999:7:::\n"
	pamSudo  = "auth substack system-auth\n@include common-account\nsession required pam_limits.so # a comment\n" +
		"-session optional pam_lastlog.so\npassword required pam_pwquality.so\n"
	commonAccount = "account [success=1 \\\n default=ignore] pam_unix.so\naccount required pam_listfile.so item=user file=/etc/allowed\n"
)

// pamHost has sudo. Its sandbox passes every step that answers lacks.
type pamHost struct {
	files
	answers map[string]string // by "KIND SUBJECT", as "STATUS OUTPUT"
	broken  bool
}

func newPAMHost(t *testing.T) *pamHost {
	h := &pamHost{files: files{t, t.TempDir()}, answers: map[string]string{}}
	for name, text := range map[string]string{
		"etc/passwd": passwd, "etc/shadow": shadow, "etc/group": "wheel:x:10:alice\n", "etc/sudoers": "%wheel ALL=(ALL) ALL\n", "etc/sudoers.d/ops": "",
		"etc/allowed": "alice", "etc/pam.d/sudo": pamSudo, "etc/pam.d/common-account": commonAccount, "usr/bin/sudo": "",
		"etc/pam.d/system-auth":  "auth sufficient pam_unix.so\nsession required pam_unused.so\nauth include system-auth\n",
		security + "pam_unix.so": "", security + "pam_limits.so": "", security + "pam_lastlog.so": "", security + "pam_listfile.so": "",
	} {
		h.install(name, text)
	}
	h.must(os.Chmod(h.path("usr/bin/sudo"), 0o755|fs.ModeSetuid))
	return h
}

func (h *pamHost) checker() Checker {
	return Checker{Root: h.root, ReadOnly: func(_ context.Context, _ string, args ...string) (text string, _ error) {
		if h.broken {
			return "", errors.New("unshare: alice")
		}
		for step := range slices.Chunk(args[slices.Index(args, "afloat")+2:], 2) {
			usual := "0"
			if step[0] == "account" {
				usual = "1 su: cannot open session: denied"
			}
			status, output, _ := strings.Cut(cmp.Or(h.answers[strings.Join(step, " ")], usual), " ")
			text += output + "\nafloat-step " + status + "\n"
		}
		return text, nil
	}}
}

func TestPAMAfterAChange(t *testing.T) {
	const refused = "1 su: Authentication failure for alice"
	type answers = map[string]string
	alice, everyone := answers{"account alice": refused}, answers{"account alice": refused, "account root": refused}
	edits := func(name, text string) func(*pamHost) { return func(h *pamHost) { h.edit(name, text) } }
	removes := func(name string) func(*pamHost) { return func(h *pamHost) { h.must(os.Remove(h.path(name))) } }
	for name, c := range map[string]struct {
		before, after answers
		change        func(*pamHost)
		query         signals.Query
		want          signals.State
		detail, file  string
	}{
		"nothing":             {want: signals.Works},
		"everyone is refused": {after: everyone, want: signals.Fails, detail: "PAM's account stage refuses root"},
		"an administrator is": {after: alice, want: signals.Fails, detail: "PAM's account stage refuses an administrator"},
		"she was before, too": {before: alice, after: alice, want: signals.Works},
		"an ordinary user is": {after: answers{"account bob": refused}, want: signals.Works},
		"a crash":             {after: answers{"account root": "139"}, want: signals.Fails, detail: "crashes for root (signal 11)"},
		"a hang":              {after: answers{"account root": "124"}, want: signals.NotReady},
		"no memory":           {after: answers{"account root": "137", "account alice": "137"}},
		"no sandbox":          {change: func(h *pamHost) { h.broken = true }},

		"she is locked":       {after: alice, change: edits("etc/shadow", strings.Replace(shadow, "$y$1", "!$y$1", 1)), want: signals.Works},
		"she is removed":      {after: alice, change: edits("etc/passwd", strings.ReplaceAll(passwd, "alice", "carol")), want: signals.Works},
		"she leaves wheel":    {after: answers{"sudo alice": "1"}, change: edits("etc/group", "wheel:x:10:\n"), want: signals.Works},
		"only she is changed": {after: everyone, change: edits("etc/shadow", strings.Replace(shadow, "$y$1", "$y$3", 1)), want: signals.Fails},
		"root expires": {after: answers{"account root": refused, "sudo-root root": "1", "sudo alice": "1"}, want: signals.Works,
			change: edits("etc/shadow", strings.Replace(shadow, "7:::", "7::1:", 1))},
		"nologin":                 {after: alice, change: edits("etc/nologin", ""), want: signals.Works},
		"a module's list":         {after: everyone, change: edits("etc/allowed", "")},
		"sudoers is edited":       {after: answers{"sudo alice": "1"}, change: edits("etc/sudoers", ""), want: signals.Works},
		"a rule's file goes":      {after: answers{"sudo alice": "1"}, change: removes("etc/sudoers.d/ops"), want: signals.Works},
		"a script rewrites PAM":   {after: everyone, change: edits("etc/pam.d/common-account", commonAccount), want: signals.Fails},
		"an administrator, later": {after: everyone, change: edits("etc/pam.d/common-account", commonAccount), query: signals.Query{InRotation: true}},
		"sudoers is updated": {after: answers{"sudo alice": "1"}, change: func(h *pamHost) { h.install("etc/sudoers", "") },
			want: signals.Fails, detail: "sudo refuses an administrator", file: "/usr/bin/sudo"},

		"sudo is removed":      {change: removes("usr/bin/sudo")},
		"its update lacks it":  {change: removes("usr/bin/sudo"), query: signals.Query{Changed: []string{"sudo"}}, want: signals.Fails},
		"sudo is not setuid":   {change: func(h *pamHost) { h.must(os.Chmod(h.path("usr/bin/sudo"), 0o755)) }, want: signals.Fails, detail: "setuid"},
		"an optional one goes": {change: removes(security + "pam_lastlog.so"), want: signals.Works},
		"a required one goes":  {change: removes(security + "pam_limits.so"), want: signals.Fails, detail: "cannot load pam_limits.so"},
		"a module lacks a symbol": {after: answers{"account root": refused, "load " + security + "pam_limits.so": "0 undefined symbol: gone"},
			want: signals.Fails, detail: "cannot load pam_limits.so: undefined symbol: gone", file: security + "pam_limits.so"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newPAMHost(t)
			h.answers = c.before
			before := working(t, h.checker(), h.checker().findPAM(), "sudo")
			if h.answers = c.after; c.change != nil {
				c.change(h)
			}
			got := h.checker().Read(t.Context(), c.query, before)[0]
			if got.State != c.want || !strings.Contains(got.Detail, c.detail) || strings.Contains(got.Detail, "alice") {
				t.Errorf("got %q (%s), want %q (%s)", got.State, got.Detail, c.want, c.detail)
			}
			if c.file != "" && !slices.Equal(got.Files, []string{c.file}) {
				t.Errorf("the suspects are %v, want %s", got.Files, c.file)
			}
		})
	}
}

func TestStack(t *testing.T) {
	s := newPAMHost(t).checker().stackOf("sudo", security)
	got := strings.ReplaceAll(strings.Join(s.moduleFiles(func(m module) bool { return !m.dispensable }), " "), security, "")
	if got != "pam_unix.so pam_listfile.so pam_limits.so" {
		t.Errorf("got %s", got)
	}
}

func TestAccounts(t *testing.T) {
	h := newPAMHost(t)
	const today = 20000
	users, secrets := "root:x:0:0::/root:/bin/sh\n+nis::::::\n", ""
	for _, u := range [][3]string{
		{"daemon", "10::/:/usr/sbin/nologin", "19000:0:99999:7:::"},
		{"ordinary", "100::/:/bin/sh", "19000:0:99999:7:::"},
		{"ends", "10::/:/bin/sh", "19000:0:99999:7::20001:"},
		{"ages", "10::/:/bin/sh", "19911:0:90:7:::"},
		{"must-change", "10::/:/bin/sh", "0:0:99999:7:::"},
		{"primary", "10::/:/bin/sh", "19912:0:90:7::20002:"},
		{"cloud", "100::/:/bin/sh", "::::::"},
		{"operator", "20::/:/bin/sh", "19000:0::7:::"},
		{"fourth", "10::/:/bin/sh", "19000:0:99999:7:::"},
	} {
		users, secrets = users+fmt.Sprintf("%s:x:1000:%s\n", u[0], u[1]), secrets+fmt.Sprintf("%s:!:%s\n", u[0], u[2])
	}
	h.install("etc/passwd", users)
	h.install("etc/shadow", secrets)
	h.install("etc/group", "wheel:x:10:+nis\nops:x:20:\n")
	h.install("etc/sudoers.d/ops", "cloud ALL=(ALL) NOPASSWD:ALL\n%ops ALL=(ALL) ALL\nordinary ALL=/bin/ls\n")
	var names []string
	for _, a := range few(h.checker().accounts(time.Unix(today*24*60*60, 0))) {
		names = append(names, a.Name)
	}
	if got := strings.Join(names, " "); got != "root primary cloud operator" {
		t.Errorf("got %s", got)
	}
}
