package lab

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// Proxy is the HAProxy in front of the guests' workload. It never tries a
// request twice: retries would hide what a change to a host breaks.
type Proxy struct {
	dir   string
	port  int
	admin int // takes commands from the hosts, as they leave and return
	hosts []*Host
	// slowdown multiplies the timeouts and the interval of the health checks. 0 means 1.
	slowdown int
}

// Backend is one host as the load balancer sees it.
type Backend struct {
	Host     string `json:"host"`
	Status   string `json:"status"`   // UP, DOWN, DRAIN, MAINT ...
	Sessions string `json:"sessions"` // requests it got so far
}

const (
	proxyConfig = "haproxy.cfg"
	proxySocket = "haproxy.sock"
)

// Proxy returns the lab's load balancer.
func (l *Lab) Proxy() *Proxy {
	return &Proxy{dir: l.dir, port: l.state.ProxyPort, admin: l.state.AdminPort, hosts: l.hosts}
}

// URL is where the service answers.
func (p *Proxy) URL() string { return fmt.Sprintf("http://127.0.0.1:%d/", p.port) }

// Socket is the path of HAProxy's stats socket, which takes its commands.
func (p *Proxy) Socket() string { return filepath.Join(p.dir, proxySocket) }

// Running says whether HAProxy runs.
func (p *Proxy) Running() bool { return p.process().pid() != 0 }

func (p *Proxy) process() process {
	return process{program: "haproxy", marker: filepath.Join(p.dir, proxyConfig)}
}

// Start starts HAProxy; one that runs is left alone.
func (p *Proxy) Start() error {
	if p.Running() {
		return nil
	}
	haproxy, err := Lookup("haproxy")
	if err != nil {
		return err
	}
	config := filepath.Join(p.dir, proxyConfig)
	if err := os.WriteFile(config, []byte(p.config()), 0o644); err != nil {
		return fmt.Errorf("write load balancer's configuration: %w", err)
	}
	return startDetached(p.dir, filepath.Join(p.dir, "haproxy.log"), haproxy, "-db", "-f", config)
}

// Stop ends HAProxy; open requests are broken.
func (p *Proxy) Stop(ctx context.Context) error {
	return p.process().stop(ctx, unix.SIGTERM, 3*time.Second)
}

// Stretch restarts HAProxy with timeouts and intervals for guests that run slowdown times slower than usual.
func (p *Proxy) Stretch(ctx context.Context, slowdown int) error {
	if err := p.Stop(ctx); err != nil {
		return err
	}
	p.slowdown = slowdown
	if err := p.Start(); err != nil {
		return err
	}
	return p.WaitAllUp(ctx)
}

// config has no redispatch, which is HAProxy's default, and retries 0. It logs state changes, but no requests.
func (p *Proxy) config() string {
	admin := ""
	if p.admin != 0 {
		admin = fmt.Sprintf("    stats socket ipv4@127.0.0.1:%d level admin\n", p.admin)
	}
	n := max(1, p.slowdown)
	var b strings.Builder
	fmt.Fprintf(&b, `global
    maxconn 4000
    log stdout format iso local0 notice
    stats socket unix@%s mode 600 level admin
%sdefaults
    mode http
    log global
    retries 0
    no option redispatch
    option http-server-close
    timeout connect %ds
    timeout client %ds
    timeout server %ds
    timeout check %ds
frontend service
    bind 127.0.0.1:%d
    default_backend hosts
backend hosts
    balance roundrobin
    option httpchk GET /healthz
    default-server check inter %dms fall 2 rise 2 weight 100
`, proxySocket, admin, 4*n, 10*n, 6*n, 2*n, p.port, 500*n)
	for _, h := range p.hosts {
		fmt.Fprintf(&b, "    server %s 127.0.0.1:%d\n", h.Name, h.WorkloadPort())
	}
	return b.String()
}

// command sends one line to the stats socket and returns the answer.
func (p *Proxy) command(ctx context.Context, line string) (string, error) {
	conn, err := dialIn(ctx, p.dir, proxySocket)
	if err != nil {
		return "", fmt.Errorf("query load balancer: %w", err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return "", fmt.Errorf("query load balancer: %w", err)
	}
	if _, err := io.WriteString(conn, line+"\n"); err != nil {
		return "", fmt.Errorf("query load balancer: %w", err)
	}
	out, err := io.ReadAll(conn)
	if err != nil {
		return "", fmt.Errorf("query load balancer: %w", err)
	}
	return string(out), nil
}

// Backends lists the hosts as the load balancer sees them.
func (p *Proxy) Backends(ctx context.Context) ([]Backend, error) {
	out, err := p.command(ctx, "show stat hosts 4 -1")
	if err != nil {
		return nil, err
	}
	return parseStat(out)
}

// parseStat reads the CSV of "show stat"; its first line names the columns.
func parseStat(text string) ([]Backend, error) {
	text = strings.TrimPrefix(strings.TrimSpace(text), "# ")
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("read load balancer's statistics: %w", err)
	}
	if len(rows) == 0 {
		return nil, errors.New("read load balancer's statistics: empty")
	}
	column := map[string]int{}
	for i, name := range rows[0] {
		column[name] = i
	}
	for _, need := range []string{"svname", "status", "stot"} {
		if _, ok := column[need]; !ok {
			return nil, fmt.Errorf("read load balancer's statistics: no column %s", need)
		}
	}
	var out []Backend
	for _, row := range rows[1:] {
		out = append(out, Backend{Host: row[column["svname"]], Status: row[column["status"]], Sessions: row[column["stot"]]})
	}
	return out, nil
}

// WaitAllUp waits until every host takes traffic. A guest answers the lab before it
// has started its services, so it gets the time of a boot.
func (p *Proxy) WaitAllUp(ctx context.Context) error {
	limit := bootLimit
	if slices.ContainsFunc(p.hosts, (*Host).Full) {
		limit = fullBootLimit
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("hosts not healthy within %.0f s", limit.Seconds()))
	defer cancel()
	var err error
	for range wait.Poll(ctx, 100*time.Millisecond) {
		var backends []Backend
		if backends, err = p.Backends(ctx); err == nil && p.allUp(backends) {
			return nil
		}
		if !p.Running() {
			return fmt.Errorf("the load balancer exited: %s", lastLines(filepath.Join(p.dir, "haproxy.log")))
		}
	}
	return errors.Join(fmt.Errorf("wait for load balancer: %w", context.Cause(ctx)), err)
}

// allUp wants a passed check of each host. HAProxy takes a server for up until
// its first check failed, which "UP" without more does not tell apart; Up has
// waited for the guests before.
func (p *Proxy) allUp(backends []Backend) bool {
	up := map[string]bool{}
	for _, b := range backends {
		up[b.Host] = b.Status == "UP"
	}
	return !slices.ContainsFunc(p.hosts, func(h *Host) bool { return !up[h.Name] && !h.Vacant() })
}
