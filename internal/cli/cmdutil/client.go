package cmdutil

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
)

// ServerFlag adds --socket to a command that talks to the server.
func ServerFlag(cmd *cobra.Command) *string {
	return cmd.PersistentFlags().String("socket", "", "the server's socket (default $AFLOAT_SOCKET, else that of the server that runs as a service, or else STATE/afloat.sock of the default state directory)")
}

// Dial returns a client of the given socket, or of the one that the environment names.
func Dial(socket string) *api.Client {
	if socket == "" {
		socket = os.Getenv("AFLOAT_SOCKET")
	}
	if socket == "" {
		if c := loggedIn(); c != nil {
			return c
		}
		socket = defaultSocket()
	}
	c := api.NewSocketClient(socket)
	c.WrapError = addHint(c)
	return c
}

const SocketName = "afloat.sock"

// defaultSocket is that of the server's unit where its package is installed, and of
// the default state directory elsewhere.
func defaultSocket() string {
	there := func(path string) bool { _, err := os.Stat(path); return err == nil }
	own := filepath.Join(DefaultState(), SocketName)
	if there(api.DefaultSocket) || !there(own) && there("/usr/lib/systemd/system/afloat.service") {
		return api.DefaultSocket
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

// addHint returns a function that attaches the next step to the errors of a client.
func addHint(c *api.Client) func(error) error {
	return func(err error) error {
		if e, ok := errors.AsType[*api.StatusError](err); ok && e.Hint != "" {
			return WithHint(err, "%s", e.Hint)
		}
		if e, ok := errors.AsType[*api.ConnectionError](err); ok {
			return unreachable(e, c.Socket() == "")
		}
		return err
	}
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

func unreachable(err *api.ConnectionError, remote bool) error {
	switch {
	case remote:
		return WithHint(fmt.Errorf("cannot reach the server at %s: %w", err.Address, ListenCause(err.Err)), "afloat login named it; afloat logout forgets it")
	case (errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)) && err.Address == api.DefaultSocket:
		return WithHint(errors.New("the server does not run"), "systemctl status afloat says why; systemctl start afloat starts it")
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return WithHint(fmt.Errorf("cannot reach the server at %s: none is running there", err.Address),
			"start it with: afloat server; or name its socket with --socket or AFLOAT_SOCKET")
	case errors.Is(err, os.ErrPermission) && closedAbove(err.Address) != "":
		return WithHint(fmt.Errorf("cannot reach the server at %s: %s is closed to you", err.Address, closedAbove(err.Address)),
			"let others pass through that folder (chmod o+x), or have the server make its --socket elsewhere")
	case errors.Is(err, os.ErrPermission):
		return WithHint(fmt.Errorf("cannot reach the server at %s: no permission", err.Address),
			"the socket is for its owner and group; ask to be added to the group")
	}
	return err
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
