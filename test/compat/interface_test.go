package compat

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// promised returns the lines of a list of each release, oldest first.
func promised(t *testing.T, name string, by []string) (lines []string) {
	t.Helper()
	for _, release := range by {
		lines = append(lines, strings.Split(strings.TrimSpace(string(fixture(t, "interface-"+release+"/"+name))), "\n")...)
	}
	return lines
}

func missing(want, have []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(line string) bool { return slices.Contains(have, line) })
}

func TestInterfaceIsKept(t *testing.T) {
	have, err := surface("../../internal")
	check(t, err)
	want := slices.Compact(slices.Sorted(slices.Values(promised(t, "interface.txt", since(firstListed)))))
	for _, line := range missing(want, have) {
		t.Errorf("the release has this, and today's product does not: %s", line)
	}
	// Control: the removal of one item of each kind is reported.
	for _, line := range []string{"command afloat rollout revert", "flag afloat-agent join --token", "policy target.live",
		"json Host.name string", `value rollout "reverted"`, "output cli state",
		"api StoredPolicy.name string", "code update-unhealthy", "metric afloat_feed_healthy"} {
		if !slices.Contains(missing(want, missing(have, []string{line})), line) {
			t.Errorf("removing %q went unnoticed", line)
		}
	}
}

// TestRunningInterface checks routes, metrics and exit codes on a running server and agent. The
// full run does the same with each release, which shows that its lists and the earlier ones are true of it.
func TestRunningInterface(t *testing.T) {
	listed := since(firstListed)
	tested := map[string][]string{"today": listed}
	for i, release := range listed {
		if full() {
			tested[release] = listed[:i+1]
		}
	}
	for name, by := range tested {
		p := programsOf(t, name)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, p)
			https := w.serve()
			w.join()
			w.kill()
			w.run(p, "afloat-agent", "--state", "host", "--config", "etc", "run", "--proven-after", "1s", "--metrics", filepath.Join(w.dir, "agent.prom"))
			w.publish("fix")
			w.afloat("rollout", "start", "policy.yaml")
			w.afloat("rollout", "watch", "r1")
			w.checkMetrics(https, promised(t, "metrics.txt", by))
			w.checkExitCodes(promised(t, "exit-codes.txt", by))
			w.checkRoutes(https, promised(t, "routes.txt", by))
		})
	}
}

// request calls the server's HTTPS listener, or its socket if address is empty.
func (w *world) request(address, method, path string) (status int, body string) {
	w.t.Helper()
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	url := "https://" + address + path
	if address == "" {
		url = "http://afloat" + path
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", filepath.Join(w.dir, "st", "afloat.sock"))
		}
	}
	var payload io.Reader
	if method != http.MethodGet {
		payload = strings.NewReader("{") // invalid, so that no route acts on it
	}
	req, err := http.NewRequestWithContext(w.t.Context(), method, url, payload)
	check(w.t, err)
	resp, err := transport.RoundTrip(req)
	check(w.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	check(w.t, err)
	return resp.StatusCode, string(text)
}

func (w *world) checkRoutes(https string, routes []string) {
	routed := func(line string) bool {
		f := strings.Fields(line)
		status, body := w.request(map[string]string{"https": https}[f[0]], f[1], f[2])
		return status != http.StatusMethodNotAllowed && !strings.HasPrefix(body, "404 page not found") && !strings.Contains(body, "no such route")
	}
	for _, line := range routes {
		if !routed(line) {
			w.t.Errorf("route is gone: %s", line)
		}
	}
	for _, control := range []string{"socket GET /v1/absent", "socket GET /v1/stop", "https GET /v1/absent", "https GET /absent"} {
		if routed(control) {
			w.t.Errorf("the check accepts a route that does not exist: %s", control)
		}
	}
}

var (
	samplePattern = regexp.MustCompile(`(?m)^(afloat_\w+)(\{.*\})? `)
	labelPattern  = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
)

func (w *world) checkMetrics(https string, metrics []string) {
	if !full() { // the first report takes half a minute
		metrics = slices.DeleteFunc(metrics, func(line string) bool { return strings.HasPrefix(line, "afloat_report_") })
	}
	// A host in observe mode lacks the completed rollout, which afloat_hosts_lacking needs.
	token := decode[struct{ Server, Token string }](w.t, w.json("token", "create"))
	folders := []string{"--state", "host2", "--config", "etc2"}
	check(w.t, w.command(w.agent, "afloat-agent", append(folders, "join", "--server", token.Server, "--token", token.Token, "--publisher-key", "pub.pub", "--name", "h2")...).Run())
	var lost []string
	defer func() {
		for _, line := range lost {
			w.t.Errorf("metric is gone: %s", line)
		}
	}()
	w.until("every metric of the release", func() bool {
		_, text := w.request(https, http.MethodGet, "/metrics")
		ofAgent, _ := os.ReadFile(filepath.Join(w.dir, "agent.prom")) // absent until the agent's first report
		var have []string
		for _, sample := range samplePattern.FindAllStringSubmatch(text+string(ofAgent), -1) {
			have = append(have, sample[1])
			for _, label := range labelPattern.FindAllStringSubmatch(sample[2], -1) {
				have = append(have, sample[1]+" "+label[1])
			}
		}
		lost = missing(metrics, have)
		return len(lost) == 0
	})
}

// checkExitCodes runs the commands of exit-codes.txt in order.
func (w *world) checkExitCodes(commands []string) {
	w.write("invalid.yaml", []byte("name: x\ntarjet: {}\n"))
	w.write("weekly.yaml", []byte("name: weekly\ntarget: {packages: security}\nschedule: Tue 09:00 UTC\n"))
	w.write("cves", fixture(w.t, "cve-1/cves"))
	for _, line := range commands {
		f := strings.Fields(line)
		w.exits(int(f[0][0]-'0'), f[1], f[2:]...)
	}
}

func (w *world) exits(want int, program string, args ...string) {
	w.t.Helper()
	cmd := w.command(w.server, program, args...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != want {
		w.t.Errorf("%s %v: %v, want exit status %d\n%s", program, args, err, want, out)
	}
}
