package clitest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// maxMessage exceeds the longest packet that a socket takes by default.
const maxMessage = 256 << 10

// call is a run of afloat.
type call struct {
	args, env []string
	dir       string
	// files are the descriptors of the standard input, output and error.
	files []int
}

// ownProcess has the words of commands that handle signals, hold locks or start themselves again.
var ownProcess = []string{"server", "lab", "publisher", "publish", "cluster", "backup", "restore", "build", "--build", "objdiff", "demo"}

// needsProcess reports whether a worker would run the call differently from a new process.
func (c call) needsProcess() bool {
	argument := func(arg string) bool { return slices.Contains(ownProcess, arg) || strings.Contains(arg, "/dev/fd/") }
	readOnce := func(variable string) bool { // by Go's standard library
		name, _, _ := strings.Cut(strings.ToUpper(variable), "=")
		return (strings.HasSuffix(name, "_PROXY") || strings.HasPrefix(name, "SSL_CERT_")) && !slices.Contains(firstEnv, variable)
	}
	terminal := func(fd int) bool {
		_, err := unix.IoctlGetTermios(fd, unix.TCGETS)
		return err == nil
	}
	return slices.ContainsFunc(c.args, argument) || slices.ContainsFunc(c.env, readOnce) || slices.ContainsFunc(c.files, terminal)
}

// encode gives each string a letter for its kind, and ends it with a zero byte.
func (c call) encode() (message []byte) {
	for _, variable := range c.env {
		message = append(message, "e"+variable+"\x00"...)
	}
	for _, arg := range c.args {
		message = append(message, "a"+arg+"\x00"...)
	}
	return append(message, "d"+c.dir+"\x00"...)
}

func (c call) send(conn *net.UnixConn) error {
	_, _, err := conn.WriteMsgUnix(c.encode(), unix.UnixRights(c.files...), nil)
	return err
}

// receive reads a call into a buffer of maxMessage bytes. The caller must close the call.
func receive(conn *net.UnixConn, buffer []byte) (c call, err error) {
	control := make([]byte, unix.CmsgSpace(3*4))
	n, controlSize, flags, _, err := conn.ReadMsgUnix(buffer, control)
	if err != nil {
		return c, err
	}
	if n == 0 {
		return c, io.EOF
	}
	rights, err := unix.ParseSocketControlMessage(control[:controlSize])
	if err != nil || len(rights) != 1 || flags&unix.MSG_TRUNC != 0 {
		return c, errors.Join(err, fmt.Errorf("a call of %d bytes is incomplete", n))
	}
	for field := range strings.SplitSeq(string(buffer[:n-1]), "\x00") {
		switch value := field[1:]; field[0] {
		case 'e':
			c.env = append(c.env, value)
		case 'a':
			c.args = append(c.args, value)
		case 'd':
			c.dir = value
		}
	}
	c.files, err = unix.ParseUnixRights(&rights[0])
	return c, err
}

func (c call) close() (err error) {
	for _, fd := range c.files {
		err = errors.Join(err, unix.Close(fd))
	}
	return err
}
