package notice

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/standalone"
)

func TestMailLeavesTheSandbox(t *testing.T) {
	const summary = `100%s of $HOME's\n`
	var sent []byte
	h := Host{Root: t.TempDir(), Mail: []string{"ops"}, MailOn: standalone.MailOnFailure}
	h.Outside = func(ctx context.Context, name string, args ...string) (_ string, err error) {
		sent, err = exec.CommandContext(ctx, name, args...).Output()
		return "", err
	}
	mailer := filepath.Join(h.Root, "usr/sbin/sendmail")
	if err := os.MkdirAll(filepath.Dir(mailer), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(mailer, []byte("#!/bin/sh\ncat; echo \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, failed := range []bool{false, true} {
		err := h.SendMail(t.Context(), Run{Failed: failed, Summary: summary})
		if err != nil || strings.HasSuffix(string(sent), summary+"\n\n\n-i ops\n") != failed {
			t.Errorf("failed=%v: sent %q (%v)", failed, sent, err)
		}
	}
}
