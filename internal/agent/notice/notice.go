// Package notice makes the result of an update visible on a host that has no server to report to:
// in the node exporter's metrics, in the login message and by mail.
package notice

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"mime"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/model/standalone"
)

// Run is the result of one run of "afloat-agent update".
type Run struct {
	Failed, Changed bool
	// Summary is one line, and Details is the rest of the mail.
	Summary, Details string
	// Blocked counts the updates that the host leaves out because they have failed.
	Blocked   int
	RebootDue bool
	// Unresolved is set if an earlier update has failed, and this run has not tried it again. It causes no mail.
	Unresolved bool
	Warnings   int
	// Hints counts the host's hints, and Hint describes the first for all users. A NewHint is mailed like a failure.
	Hints   int
	Hint    string
	NewHint bool
}

// LoginMessage is the file that pam_motd shows. It is in /etc, so that it outlasts a reboot.
const LoginMessage = "/etc/motd.d/afloat"

// bootMessage takes its place if only a reboot is needed, or if the disk is full or read-only.
const bootMessage = "/run/motd.d/afloat-update"

// Host says where results go.
type Host struct {
	Root, Name string
	// Metrics is the daemon's metrics file, or "". The results of runs go to a second file beside it.
	Metrics string
	Mail    []string
	MailOn  standalone.MailOn
	// Outside, if set, starts the mailer outside the daemon's sandbox. The text is then on a command line, which every user can read.
	Outside func(ctx context.Context, name string, args ...string) (string, error)
}

// Announce publishes a result. A channel that fails does not stop the others.
func (h Host) Announce(ctx context.Context, r Run, now time.Time) error {
	return errors.Join(h.writeMetrics(r, now), h.writeLoginMessage(r, now), h.SendMail(ctx, r))
}

// Clear removes the last result from a host that no longer updates itself.
func (h Host) Clear() error {
	return errors.Join(h.removeLoginMessage(), remove(h.metricsFile()))
}

func (h Host) removeLoginMessage() error {
	return errors.Join(remove(filepath.Join(h.Root, LoginMessage)), remove(filepath.Join(h.Root, bootMessage)))
}

func remove(path string) error {
	if err := safefile.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// metricsFile returns "" if the host has no node exporter.
func (h Host) metricsFile() string {
	if _, err := os.Stat(filepath.Dir(h.Metrics)); err != nil || h.Metrics == "" {
		return ""
	}
	return strings.TrimSuffix(h.Metrics, ".prom") + "-update.prom"
}

func (h Host) writeMetrics(r Run, now time.Time) error {
	path := h.metricsFile()
	if path == "" {
		return nil
	}
	var text []byte
	gauge := func(name, help string, value int64) {
		text = fmt.Appendf(text, "# HELP %[1]s %[2]s\n# TYPE %[1]s gauge\n%[1]s %[3]d\n", "afloat_agent_"+name, help, value)
	}
	gauge("update_failed", "1 if the last update without a server failed or was partly undone.", number(r.Failed || r.Unresolved))
	gauge("update_blocked", "Number of updates that are blocked on this host.", int64(r.Blocked))
	gauge("update_reboot_due", "1 if the host needed a reboot after that update.", number(r.RebootDue))
	gauge("update_timestamp_seconds", "Unix time at which that update ended.", now.Unix())
	if safefile.Replace(path, text, 0o644) == nil {
		return nil
	}
	return safefile.WriteFile(path, text, 0o644) // a full disk has no room for a second copy
}

func number(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// writeLoginMessage quotes no log, and names a package only in a hint, because every user can read it.
func (h Host) writeLoginMessage(r Run, now time.Time) error {
	var problems []string
	if r.Failed || r.Unresolved {
		problems = append(problems, "the last update failed")
	}
	if r.Blocked > 0 {
		problems = append(problems, fmt.Sprintf("blocked updates: %d", r.Blocked))
	}
	if r.Warnings > 0 {
		problems = append(problems, fmt.Sprintf("warnings: %d", r.Warnings))
	}
	hint := ""
	if r.Hints > 0 {
		problems, hint = append(problems, fmt.Sprintf("hints of a regression: %d", r.Hints)), r.Hint+"\n"
	}
	outlastsBoot := len(problems) > 0
	if r.RebootDue {
		problems = append(problems, "a reboot is needed")
	}
	err := h.removeLoginMessage()
	if len(problems) == 0 {
		return err
	}
	text := fmt.Appendf(nil, "\nafloat (%s): %s.\n%sFor details, run: sudo afloat-agent status\n", now.Format("2006-01-02 15:04"), strings.Join(problems, "; "), hint)
	if outlastsBoot && h.write(LoginMessage, text) == nil {
		return err
	}
	return errors.Join(err, h.write(bootMessage, text))
}

func (h Host) write(name string, text []byte) error {
	path := filepath.Join(h.Root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return safefile.Replace(path, text, 0o644)
}

func (h Host) wantsMail(r Run) bool {
	switch h.MailOn {
	case standalone.MailOnFailure:
		return r.Failed || r.NewHint
	case standalone.MailOnChange:
		return r.Failed || r.NewHint || r.Changed
	}
	return h.MailOn == standalone.MailAlways
}

// Mailer returns the program that sends the host's mail, or "" if it has none.
func Mailer(root string) string {
	for _, name := range []string{"/usr/sbin/sendmail", "/usr/bin/mail"} {
		if path, err := exec.LookPath(filepath.Join(root, name)); err == nil {
			return path
		}
	}
	return ""
}

// SendMail mails a result, if the host has a mailer and its settings ask for that.
func (h Host) SendMail(ctx context.Context, r Run) error {
	program := Mailer(h.Root)
	if program == "" || len(h.Mail) == 0 || !h.wantsMail(r) {
		return nil
	}
	r.Summary = strings.Join(strings.Fields(r.Summary), " ")
	verdict := "succeeded"
	if r.Failed {
		verdict = "FAILED"
	} else if r.Hints > 0 {
		verdict = "may have broken something"
	}
	subject := fmt.Sprintf("afloat: update %s on %s", verdict, h.Name)
	// Some versions of mail take a line that starts with a tilde as a command, and logs may contain one.
	text := strings.ReplaceAll("\n"+r.Summary+"\n\n"+r.Details+"\n", "\n~", "\n ~")
	args := []string{"-s", subject}
	if filepath.Base(program) == "sendmail" {
		args = []string{"-i"}
		text = fmt.Sprintf("To: %s\nSubject: %s\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\nContent-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit\n%s",
			strings.Join(h.Mail, ", "), mime.QEncoding.Encode("utf-8", subject), text)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // an interrupted run is reported too
	defer cancel()
	if h.Outside != nil {
		_, err := h.Outside(ctx, "sh", slices.Concat([]string{"-ec", `text=$1; shift; printf %s "$text" | "$@"`, "afloat", text, program}, args, h.Mail)...)
		return err
	}
	// Its output is no pipe, because Exim delivers in a child that would keep the pipe open.
	cmd := subprocess.Command{Args: slices.Concat([]string{program}, args, h.Mail), Stdin: strings.NewReader(text), Stdout: os.Stderr, Combined: true, Grace: time.Second}
	if _, err := cmd.Run(ctx); err != nil {
		return fmt.Errorf("send mail with %s: %w", program, err)
	}
	return nil
}
