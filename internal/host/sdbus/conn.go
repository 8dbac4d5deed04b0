// Package sdbus talks to systemd over the socket that systemctl uses when root runs it.
//
// It replaces the calls of systemctl and systemd-run that an update makes dozens of times. Each of those costs
// a process with many libraries, and has systemd send several hundred properties of every unit that it looks at.
// A caller falls back on the program whenever this package has no answer.
package sdbus

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Manager is the path of a systemd instance's private socket.
type Manager string

// System is the host's service manager. Only root can connect to it.
const System Manager = "/run/systemd/private"

const (
	managerPath      = "/org/freedesktop/systemd1"
	managerInterface = "org.freedesktop.systemd1.Manager"
	// replyLimit is how long systemctl waits for a reply, too.
	replyLimit = 25 * time.Second
	// window is the number of calls that are sent before their replies are read. They fit a socket's buffer.
	window = 256
)

// conn is a connection. One goroutine at a time may use it.
type conn struct {
	socket net.Conn
	input  *bufio.Reader
	serial uint32
	// broken is set once replies may no longer match their calls.
	broken bool
}

func (m Manager) dial(ctx context.Context) (*conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "unix", string(m))
	if err != nil {
		return nil, err
	}
	c := &conn{socket: socket, input: bufio.NewReader(socket)}
	if err := c.during(ctx, (*conn).authenticate); err != nil {
		c.close()
		return nil, fmt.Errorf("authenticate to systemd: %w", err)
	}
	return c, nil
}

// during calls f, and breaks the connection if the context ends meanwhile.
func (c *conn) during(ctx context.Context, f func(*conn) error) error {
	stop := context.AfterFunc(ctx, c.close)
	err := f(c)
	c.broken = !stop() || c.broken
	return err
}

func (c *conn) close() { _ = c.socket.Close() } // all replies have been read, or are not wanted

// authenticate sends BEGIN before it reads the answer, as sd-bus does. If BEGIN arrives together with the
// first call, systemd may leave that call in its buffer until more input follows.
func (c *conn) authenticate() error {
	if err := c.write(fmt.Appendf(nil, "\x00AUTH EXTERNAL %x\r\nBEGIN\r\n", strconv.Itoa(os.Geteuid()))); err != nil {
		return err
	}
	answer, err := c.input.ReadString('\n')
	if err == nil && !strings.HasPrefix(answer, "OK ") {
		return fmt.Errorf("it answered %q", answer)
	}
	return err
}

func (c *conn) write(data []byte) error {
	if err := c.socket.SetDeadline(time.Now().Add(replyLimit)); err != nil {
		return err
	}
	_, err := c.socket.Write(data)
	return err
}

// errNoReply means that systemd may have received a call.
var errNoReply = errors.New("no reply from systemd")

// exchange returns the reply to each call.
func (c *conn) exchange(calls ...call) (replies []reply, err error) {
	defer func() { c.broken = c.broken || err != nil }()
	const usualSize = 256 // bytes, of one call
	messages := make([]byte, 0, usualSize*min(len(calls), window))
	for some := range slices.Chunk(calls, window) {
		first := c.serial + 1
		for _, one := range some {
			c.serial++
			if messages, err = one.appendTo(messages, c.serial); err != nil {
				return nil, err
			}
		}
		if err := c.write(messages); err != nil {
			return nil, err
		}
		for serial := first; serial <= c.serial; serial++ { // systemd answers these methods in order
			r, err := readReply(c.input)
			if err == nil && r.to != serial {
				err = errMalformed
			}
			if err != nil {
				return nil, fmt.Errorf("%w: %w", errNoReply, err)
			}
			replies = append(replies, r)
		}
		messages = messages[:0]
	}
	return replies, nil
}

// callManager calls a method of the manager.
func (c *conn) callManager(name, signature string, arguments func(*encoder)) (reply, error) {
	replies, err := c.exchange(call{managerPath, managerInterface, name, signature, arguments})
	if err != nil {
		return reply{}, err
	}
	return replies[0], replies[0].failure
}
