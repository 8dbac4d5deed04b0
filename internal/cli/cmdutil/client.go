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
	return cmd.PersistentFlags().String("socket", "", "path of the server's socket (default: $AFLOAT_SOCKET, then the server of \"afloat login\", then the local server)")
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

// HasServer reports whether anything names a server: the socket, the environment, a login, or one on this machine, even if it is down.
func HasServer(socket string) bool {
	if socket != "" || os.Getenv("AFLOAT_SOCKET") != "" || loggedIn() != nil || defaultSocket() == api.DefaultSocket {
		return true
	}
	_, err := os.Stat(defaultSocket())
	return err == nil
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
		return WithHint(fmt.Errorf("cannot reach the server at %s: %w", err.Address, ListenCause(err.Err)), "check the server and the network, or run \"afloat logout\" to use the local server")
	case (errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)) && err.Address == api.DefaultSocket:
		return WithHint(errors.New("the afloat server is not running"), "run \"systemctl status afloat\" to see why, then \"systemctl start afloat\"")
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return WithHint(fmt.Errorf("cannot reach the server at %s: no server is listening", err.Address),
			"start one with \"afloat server\", or give its socket with --socket or AFLOAT_SOCKET")
	case errors.Is(err, os.ErrPermission) && closedAbove(err.Address) != "":
		return WithHint(fmt.Errorf("cannot reach the server at %s: permission denied on directory %s", err.Address, closedAbove(err.Address)),
			"run chmod o+x on that directory, or start the server with another --socket")
	case errors.Is(err, os.ErrPermission):
		return WithHint(fmt.Errorf("cannot reach the server at %s: permission denied", err.Address),
			"use sudo, or ask an administrator to add you to the socket's group")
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
