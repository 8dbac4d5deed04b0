package notify

import (
	"io"
	"mime"
	"mime/quotedprintable"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestNoChannelCarriesControlCharacters(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	got, program, template := filepath.Join(dir, "got"), filepath.Join(dir, "program"), filepath.Join(dir, "template")
	check(os.WriteFile(program, []byte("#!/bin/sh\ncat >"+got+"\n"), 0o755))
	check(os.WriteFile(template, []byte("{{.Name}} {{.Text}} {{.Do}} {{.Summaries}}"), 0o644))
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_ = os.WriteFile(got, body, 0o600) // the test misses the file
	}))
	defer receiver.Close()

	const text = "café\x1b[2J\u202e\u009b"
	control := regexp.MustCompile(`[\x1b\x{202e}\x{9b}]|[^\\]\\u001b.*"`) // raw, or as JSON encodes it
	list := []string{text}
	m := Message{Event: EventHeld, Rollout: "r1", Name: text, Text: text, Do: text, Link: text, At: at,
		Summaries: []Summary{{Policy: text, Installed: list, Restarted: list, LeftOut: list}}}
	url := receiver.URL
	for _, to := range []string{url, "slack:" + url, "teams:" + url, "alertmanager:" + url, "template:" + template + ":" + url, "exec:" + program, "mail:ops@example.org"} {
		c, err := Options{Mail: &Mailer{sendmail: program}}.Parse(to)
		check(err)
		inspect := func(err error) {
			check(err)
			data, err := os.ReadFile(got)
			check(err)
			check(os.Remove(got))
			if strings.HasPrefix(to, "mail:") {
				sent, err := mail.ReadMessage(strings.NewReader(string(data)))
				check(err)
				subject, err := new(mime.WordDecoder).DecodeHeader(sent.Header.Get("Subject"))
				check(err)
				data, err = io.ReadAll(quotedprintable.NewReader(sent.Body))
				check(err)
				data = append(data, subject...)
			}
			if control.Match(data) || !strings.Contains(string(data), "café") {
				t.Errorf("%s got %q", c.Name, data)
			}
		}
		inspect(c.Send(t.Context(), m))
		if c.Resolve != nil {
			inspect(c.Resolve(t.Context(), m))
		}
	}
	if list[0] != text || m.Summaries[0].Policy != text {
		t.Error("sending has changed the caller's message")
	}
}
