package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
)

// commandLimit ends a command that waits for the clock, which stands still.
const commandLimit = 2 * time.Minute

// surfaces reads what an operator sees at one moment. After a failure it returns empty values, and keeps the first error.
type surfaces struct {
	*world
	ctx             context.Context
	socket, browser *http.Client
	err             error
}

// openSurfaces signs in to the pages.
func openSurfaces(ctx context.Context, w *world) *surfaces {
	jar, err := cookiejar.New(nil)
	s := &surfaces{world: w, ctx: ctx, err: err,
		browser: &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}, // its own server, on loopback
		socket: &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", w.server.socket)
		}}}}
	s.refreshPages()
	link, err := w.server.client.CreateSignInLink(ctx)
	s.fail(err)
	s.request(s.browser, http.MethodPost, link.URL, http.StatusOK)
	return s
}

// refreshPages sends an empty request for a change. Until there is one, pages reuse a slow answer for some real time.
func (s *surfaces) refreshPages() {
	s.request(s.socket, http.MethodPost, "http://afloat"+api.PathRolloutDo, http.StatusBadRequest)
}

func (s *surfaces) close() error {
	s.socket.CloseIdleConnections()
	s.browser.CloseIdleConnections()
	return s.err
}

func (s *surfaces) fail(err error) {
	if s.err == nil {
		s.err = err
	}
}

func (s *surfaces) request(c *http.Client, method, url string, status int) string {
	req, err := http.NewRequestWithContext(s.ctx, method, url, nil)
	if s.fail(err); s.err != nil {
		return ""
	}
	resp, err := c.Do(req)
	if s.fail(err); err != nil {
		return ""
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxOutput))
	if s.fail(errors.Join(err, resp.Body.Close())); resp.StatusCode != status {
		s.fail(fmt.Errorf("%s %s: %s: %.300s", method, url, resp.Status, body))
	}
	return string(body)
}

func (s *surfaces) shown(from source, output string) string {
	if s.distort == nil {
		return output
	}
	return s.distort(from, output)
}

func decode[T any](s *surfaces, what, document string) (v T) {
	if err := json.Unmarshal([]byte(document), &v); err != nil {
		s.fail(fmt.Errorf("%s: %w: %.300s", what, err, document))
	}
	return v
}

// fetch returns the answer of an API route.
func fetch[T any](s *surfaces, from source, path string) T {
	return decode[T](s, path, s.shown(from, s.request(s.socket, http.MethodGet, "http://afloat"+path, http.StatusOK)))
}

// page returns the HTML of a page.
func (s *surfaces) page(path string) string {
	return s.shown(fromPage, s.request(s.browser, http.MethodGet, s.server.JoinAt()+path, http.StatusOK))
}

// run returns the output of a program. It is refused unless its exit code is 0, or one of those
// by which afloat describes the fleet: 2 for attention, and 3 for a rollout that has missed hosts.
func (s *surfaces) run(program string, args ...string) (output string, refused error) {
	ctx, cancel := context.WithTimeout(s.ctx, commandLimit)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = append(s.environment(), "TZ=UTC"), s.dir, &stdout, &stderr
	err := runProgram(ctx, cmd)
	if code := exitCode(err); err != nil && (code != 2 && code != 3 || program == "bash" && strings.HasPrefix(stderr.String(), "bash:")) {
		return "", fmt.Errorf("%s: %w: %.300s", strings.Join(args, " "), err, stderr.String())
	}
	return stdout.String(), nil
}

// cli returns the output of afloat.
func (s *surfaces) cli(args ...string) string {
	output, err := s.run("afloat", args...)
	s.fail(err)
	return s.shown(fromCLI, output)
}

// cliJSON returns the output of afloat with "-o json".
func cliJSON[T any](s *surfaces, args ...string) T {
	return decode[T](s, strings.Join(args, " "), s.cli(append(args, "-o", "json")...))
}

// metrics are the values of a scrape, by name and labels as Prometheus writes them.
type metrics map[string]int

func (s *surfaces) metrics() metrics {
	all := metrics{}
	for line := range strings.Lines(s.shown(fromMetrics, s.request(s.browser, http.MethodGet, s.server.JoinAt()+"/metrics", http.StatusOK))) {
		if at := strings.LastIndexByte(line, ' '); at > 0 && line[0] != '#' {
			v, err := strconv.ParseFloat(strings.TrimSpace(line[at:]), 64)
			s.fail(err)
			all[line[:at]] = int(v)
		}
	}
	return all
}

// absent stands for a figure that a surface should have, but lacks.
var absent = text("absent")

func (m metrics) get(format string, args ...any) value {
	if n, found := m[fmt.Sprintf(format, args...)]; found {
		return number(n)
	}
	return absent
}

var tags = regexp.MustCompile(`<[^>]*>`)

// visible returns the text of HTML, with single spaces.
func visible(page string) string {
	return strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(page, " "))), " ")
}

// find returns the first group of a pattern's first match, or "". A dot also matches a line break.
func find(in, pattern string) string {
	if m := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(in); m != nil {
		return m[1]
	}
	return ""
}

// figure returns the number that find finds, or otherwise.
func figure(in, pattern string, otherwise value) value {
	if n, err := strconv.Atoi(strings.ReplaceAll(find(in, pattern), ",", "")); err == nil {
		return number(n)
	}
	return otherwise
}

// element returns the text of the first element with a tag and an ID, which must not contain that tag again.
func element(page, tag, id string) string {
	return visible(find(page, fmt.Sprintf(`<%s id="%s"[^>]*>(.*?)</%[1]s>`, tag, regexp.QuoteMeta(id))))
}
