package notice

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

func TestAnnounce(t *testing.T) {
	root := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(name, want string) {
		t.Helper()
		got, err := os.ReadFile(filepath.Join(root, name))
		if !strings.Contains(string(got), want) || (err != nil) != (want == "") {
			t.Errorf("%s has %q (%v), want %q", name, got, err, want)
		}
	}
	h := Host{Root: root, Name: "web", Metrics: filepath.Join(root, "afloat.prom"), Mail: []string{"root"}, MailOn: standalone.MailOnFailure}
	failure := Run{Failed: true, Blocked: 1, Summary: "shop was\nundone", Details: "~ log"}
	must(h.Announce(t.Context(), failure, time.Now())) // a host without mail
	expect("afloat-update.prom", "\nafloat_agent_update_failed 1\n")
	expect(LoginMessage, "the last update failed")

	sendmail := filepath.Join(root, "usr/sbin/sendmail")
	must(os.MkdirAll(filepath.Dir(sendmail), 0o755))
	must(os.WriteFile(sendmail, []byte("#!/bin/sh\n{ echo \"$@\"; cat; } >\"$0.out\"\n"), 0o755))
	must(h.Announce(t.Context(), Run{Changed: true, Blocked: 1}, time.Now()))
	expect(LoginMessage, "): blocked updates: 1.")
	must(h.Announce(t.Context(), Run{Changed: true}, time.Now()))
	expect("afloat-update.prom", "\nafloat_agent_update_failed 0\n")
	expect(LoginMessage, "")
	expect("usr/sbin/sendmail.out", "")

	must(h.Announce(t.Context(), failure, time.Now()))
	expect("usr/sbin/sendmail.out", "-i root\nTo: root\nSubject: afloat: update FAILED on web\n")
	expect("usr/sbin/sendmail.out", "\n\nshop was undone\n\n ~ log\n")
	must(h.Clear())
	expect("afloat-update.prom", "")
	expect(LoginMessage, "")

	must(os.WriteFile(sendmail, []byte("#!/bin/sh\nexit 75\n"), 0o755))
	if h.Announce(t.Context(), failure, time.Now()) == nil {
		t.Error("a failure of sendmail was not reported")
	}
	expect(LoginMessage, "failed")
}

func TestLoginMessageInRun(t *testing.T) {
	for name, r := range map[string]Run{"it ends with the boot": {RebootDue: true}, "/etc cannot be written": {Failed: true}} {
		h := Host{Root: t.TempDir()}
		if r.Failed {
			if err := os.Symlink("missing", filepath.Join(h.Root, "etc")); err != nil {
				t.Fatal(err)
			}
		}
		for i, run := range []Run{{}, r, {}} {
			err := h.Announce(t.Context(), run, time.Now())
			files, _ := filepath.Glob(h.Root + "/run/motd.d/*")
			if err != nil || len(files) != i%2 {
				t.Errorf("%s: step %d left %v (%v)", name, i, files, err)
			}
		}
	}
}

func TestOnlyANewHintIsMailed(t *testing.T) {
	h := Host{Root: t.TempDir(), MailOn: standalone.MailOnFailure}
	known := Run{Hints: 1, Hint: "job (backup.service): 1 run failed"}
	if h.wantsMail(known) || !h.wantsMail(Run{Hints: 1, NewHint: true}) {
		t.Error("want a mail for the new hint alone")
	}
	err := h.Announce(t.Context(), known, time.Now())
	if text, _ := os.ReadFile(filepath.Join(h.Root, LoginMessage)); err != nil || !strings.Contains(string(text), "hints of a regression: 1.\n"+known.Hint+"\n") {
		t.Errorf("the login message is %q (%v)", text, err)
	}
}
