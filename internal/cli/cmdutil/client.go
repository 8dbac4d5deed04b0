package cmdutil

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
)

// Client talks to the server over its local socket, or to one elsewhere.
type Client struct {
	http   *http.Client
	Socket string   // or the address
	base   *url.URL // of a server elsewhere, nil for none
	others []string // addresses to turn to
	key    string   // for that
	broken error    // why there is no way to it
}

// ServerFlag adds --socket to a command that talks to the server.
func ServerFlag(cmd *cobra.Command) *string {
	return cmd.PersistentFlags().String("socket", "", "the server's socket (default $AFLOAT_SOCKET, else that of the server that runs as a service, or else STATE/afloat.sock of the default state directory)")
}

// Dial returns a client of the given socket, or of the one that the environment names.
func Dial(socket string) *Client {
	if socket == "" {
		socket = os.Getenv("AFLOAT_SOCKET")
	}
	if socket == "" {
		if c := loggedIn(); c != nil {
			return c
		}
		socket = defaultSocket()
	}
	return &Client{Socket: socket, http: &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", socket)
		},
	}}}
}

const SocketName = "afloat.sock"

// ofUnit is the socket of the server that the package's unit runs.
const ofUnit = "/run/afloat-server/" + SocketName

// defaultSocket is that of the server's unit where its package is installed, and of
// the default state directory elsewhere.
func defaultSocket() string {
	there := func(path string) bool { _, err := os.Stat(path); return err == nil }
	own := filepath.Join(DefaultState(), SocketName)
	if there(ofUnit) || !there(own) && there("/usr/lib/systemd/system/afloat.service") {
		return ofUnit
	}
	return own
}

// DefaultState is the state directory when nobody names one: /var/lib/afloat
// for root and where it exists, else the user's own.
func DefaultState() string {
	const system = "/var/lib/afloat"
	if info, err := os.Stat(system); err == nil && info.IsDir() || os.Getuid() == 0 {
		return system
	}
	if dir := os.Getenv("XDG_STATE_HOME"); dir != "" {
		return filepath.Join(dir, "afloat")
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return system
	}
	return filepath.Join(home, ".local", "state", "afloat")
}

// Local reports whether the client uses a socket on this machine.
func (c *Client) Local() bool { return c.base == nil && c.broken == nil }

func (c *Client) Get(ctx context.Context, path string, query url.Values, out any) error {
	return c.Do(ctx, http.MethodGet, path, query, nil, out)
}

func (c *Client) Post(ctx context.Context, path string, in, out any) error {
	data, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}
	return c.Do(ctx, http.MethodPost, path, nil, bytes.NewReader(data), out)
}

// leaderless is how long a command waits while no server of a cluster leads.
const leaderless = 15 * time.Second

// exchange asks again for as long as nobody leads who could have heard it.
func (c *Client) exchange(req *http.Request) (*http.Response, error) {
	for begun := time.Now(); ; {
		resp, err := c.http.Do(req)
		again := c.turnedAway(req, err) || err == nil && resp.StatusCode == http.StatusServiceUnavailable
		if !again || time.Since(begun) > leaderless || req.Body != nil && req.GetBody == nil {
			return resp, err
		}
		if resp != nil {
			resp.Body.Close()
		}
		if req.GetBody != nil {
			if req.Body, err = req.GetBody(); err != nil {
				return nil, err
			}
		}
		select {
		case <-req.Context().Done():
			return nil, context.Cause(req.Context())
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// turnedAway points a request at the next server, if it has not reached this one.
func (c *Client) turnedAway(req *http.Request, err error) bool {
	if e, ok := errors.AsType[*net.OpError](err); !ok || e.Op != "dial" || len(c.others) == 0 {
		return false
	}
	c.base.Host, c.others = strings.TrimPrefix(c.others[0], "https://"), c.others[1:]
	req.URL.Host, req.Host = c.base.Host, c.base.Host
	return true
}

// Do asks for something. What comes is written to out if that is an io.Writer, and else JSON.
func (c *Client) Do(ctx context.Context, method, path string, query url.Values, body io.Reader, out any) error {
	if c.broken != nil {
		return WithHint(c.broken, "afloat login URL makes it anew; afloat logout forgets it")
	}
	u := url.URL{Scheme: "http", Host: "afloat", Path: path, RawQuery: query.Encode()}
	if c.base != nil {
		u.Scheme, u.Host = c.base.Scheme, c.base.Host
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return fmt.Errorf("make request: %w", err)
	}
	if c.key != "" {
		req.Header.Set("Authorization", "Bearer "+c.key)
	}
	resp, err := c.exchange(req)
	if err == nil {
		defer resp.Body.Close()
	}
	if err := c.queryTooLong(u.RawQuery, resp, err); err != nil {
		return err
	}
	if err != nil {
		return c.unreachable(err)
	}
	if to, ok := out.(io.Writer); ok && resp.StatusCode == http.StatusOK {
		_, err := io.Copy(to, resp.Body)
		return err
	}
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("read answer: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		return refused(resp.StatusCode, data)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(data, out); err != nil {
		return fmt.Errorf("read answer: %w", err)
	}
	return nil
}

// queryTooLong explains the failure of a request whose query exceeds the limit on headers. The
// server closes the connection while it is still being written, so its answer may be lost.
func (c *Client) queryTooLong(query string, resp *http.Response, failed error) error {
	limit := api.MaxQuery
	if c.base != nil {
		limit = http.DefaultMaxHeaderBytes
	}
	const hint = "give the hosts a label (afloat hosts label) and select by that"
	refused := resp != nil && (resp.StatusCode == http.StatusRequestHeaderFieldsTooLarge || resp.StatusCode == http.StatusRequestURITooLong)
	op, isNet := errors.AsType[*net.OpError](failed)
	switch {
	case len(query) > limit && (refused || failed != nil && (!isNet || op.Op != "dial")):
		return WithHint(fmt.Errorf("the selector is too long: %d bytes when URL-encoded (limit: %d)", len(query), limit), hint)
	case refused:
		return WithHint(fmt.Errorf("the request is too long for the server or its proxy: its query has %d bytes", len(query)), hint)
	}
	return nil
}

// closedAbove is the folder above the one of a socket that lets nobody through, "" for none.
func closedAbove(socket string) string {
	for dir := filepath.Dir(filepath.Dir(socket)); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if unix.Access(dir, unix.X_OK) != nil && unix.Access(filepath.Dir(dir), unix.X_OK) == nil {
			return dir
		}
	}
	return ""
}

func (c *Client) unreachable(err error) error {
	switch {
	case c.base != nil:
		return WithHint(fmt.Errorf("cannot reach the server at %s: %w", c.Socket, ListenCause(err)), "afloat login named it; afloat logout forgets it")
	case (errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)) && c.Socket == ofUnit:
		return WithHint(errors.New("the server does not run"), "systemctl status afloat says why; systemctl start afloat starts it")
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return WithHint(fmt.Errorf("cannot reach the server at %s: none is running there", c.Socket),
			"start it with: afloat server; or name its socket with --socket or AFLOAT_SOCKET")
	case errors.Is(err, os.ErrPermission) && closedAbove(c.Socket) != "":
		return WithHint(fmt.Errorf("cannot reach the server at %s: %s is closed to you", c.Socket, closedAbove(c.Socket)),
			"let others pass through that folder (chmod o+x), or have the server make its --socket elsewhere")
	case errors.Is(err, os.ErrPermission):
		return WithHint(fmt.Errorf("cannot reach the server at %s: no permission", c.Socket),
			"the socket is for its owner and group; ask to be added to the group")
	}
	return fmt.Errorf("cannot reach the server at %s: %w", c.Socket, err)
}

func refused(status int, data []byte) error {
	var e api.Error
	if json.Unmarshal(data, &e) != nil || e.Error == "" {
		return fmt.Errorf("the server answered %d %s", status, http.StatusText(status))
	}
	if e.Hint != "" {
		return WithHint(errors.New(e.Error), "%s", e.Hint)
	}
	return errors.New(e.Error)
}

// ListenCause is an error of package net without what the message says already.
func ListenCause(err error) error {
	if e, ok := errors.AsType[*os.SyscallError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New(e.Err)
	}
	if e, ok := errors.AsType[*net.AddrError](err); ok {
		return errors.New(e.Err)
	}
	return err
}
