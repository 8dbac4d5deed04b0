package selftest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
)

// ServiceFlag is the hidden flag of "afloat-agent preflight" that runs Serve.
const ServiceFlag = "self-test-service"

const (
	packageName = "afloat-selftest"
	// serviceName does not start with "afloat-", because the comparison ignores the agent's own units.
	serviceName = "selftest-afloat.service"
	socketPath  = "/run/afloat-selftest/service.sock"
	dataDir     = "/usr/share/afloat-selftest"
	versionFile = dataDir + "/version"
)

// The versions of the test package. The bad one runs, but does not listen.
const (
	firstVersion = iota + 1
	goodVersion
	badVersion
)

func packageVersion(version int) string { return strconv.Itoa(version) + "-1" }

// file is an entry of the test package. A directory has no text.
type file struct{ path, text string }

// contents returns the files of a version, sorted by path. The package has no scripts, so only the agent restarts its service.
func contents(version int, program string) []file {
	quoted := strings.NewReplacer("%", "%%", "$", "$$").Replace(strconv.Quote(program))
	// env gives the service a domain in which SELinux lets it run a program from any directory.
	unit := "[Unit]\nDescription=afloat self-test\n\n[Service]\nExecStart=/usr/bin/env " + quoted + " preflight --" + ServiceFlag +
		"\nRuntimeDirectory=afloat-selftest\nRuntimeDirectoryMode=0700\n"
	return []file{{"/usr/lib/systemd/system/" + serviceName, unit}, {dataDir, ""}, {versionFile, strconv.Itoa(version)}}
}

// Serve is the test's service. It tells each client the version that was installed when it started, until ctx ends.
func Serve(ctx context.Context) error {
	version, err := safefile.Bytes(versionFile, 64)
	if err != nil {
		return err
	}
	if string(version) == strconv.Itoa(badVersion) {
		<-ctx.Done()
		return nil
	}
	listener, err := net.Listen("unix", socketPath)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() }) // the process is ending
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
		_, _ = conn.Write(version) // the client reports a missing answer
		_ = conn.Close()
	}
}

// serves returns an error unless a version is both installed and running.
func serves(ctx context.Context, version int) error {
	installed, err := safefile.ReadFile(versionFile)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	running, err := "", context.Cause(ctx)
	for range wait.Poll(ctx, 100*time.Millisecond) {
		if running, err = askService(); err == nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf(`the service does not answer; see "journalctl --unit %s": %w`, serviceName, err)
	}
	if want := strconv.Itoa(version); string(installed) != want || running != want {
		return fmt.Errorf("version %s is installed and version %s runs, expected %s", installed, running, want)
	}
	return nil
}

func askService() (string, error) {
	conn, err := net.Dial("unix", socketPath)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }() // nothing was written
	if err := conn.SetDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(io.LimitReader(conn, 64))
	return string(answer), err
}
