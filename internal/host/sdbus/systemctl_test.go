package sdbus

import (
	"bufio"
	"bytes"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/systemdtest"
)

var testUnits = map[string]string{
	"web.service":       "Wants=a\\x2db.service gone.service\nAfter=a\\x2db.service\n[Service]\nExecStart=-/bin/sleep 1000 1\n[Install]\nWantedBy=basic.target",
	`a\x2db.service`:    "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\nExecStart=/bin/echo 'two words'",
	"broken.service":    "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'exit 3'",
	"starting.service":  "[Service]\nType=oneshot\nExecStart=/bin/sleep 1000",
	"waiting.service":   "After=starting.service\n[Service]\nExecStart=/bin/sleep 1000",
	"unloaded.service":  "[Service]\nExecStart=/bin/true",
	"listening.socket":  "[Socket]\nListenStream=%t/one\nListenDatagram=%t/two",
	"listening.service": "[Service]\nExecStart=/bin/true",
	"strict.service": "[Service]\nExecStartPre=-/bin/true\nExecStart=+-/bin/sleep 1000\nEnvironment=A=1 B=/x,y\nEnvironmentFile=-/a\nEnvironmentFile=/b c\nGroup=adm\nSupplementaryGroups=mail news\n" +
		"WorkingDirectory=-/srv\nLimitNOFILE=infinity\nRuntimeDirectory=a b\nProtectSystem=full\nReadOnlyPaths=-/srv\nSystemCallFilter=~reboot swapon\nRestrictAddressFamilies=AF_UNIX\nNoNewPrivileges=yes\nRootDirectory=/nowhere",
	"quoted.service":  "[Service]\nExecStart=/bin/true\nEnvironment='A=two words'",
	"capable.service": "[Service]\nExecStart=/bin/true\nAmbientCapabilities=CAP_CHOWN",
	"bound.service":   "[Service]\nExecStart=/bin/true\nBindPaths=/srv",
	"covered.service": "[Service]\nExecStart=/bin/true\nTemporaryFileSystem=/srv",
	"fenced.service":  "[Service]\nExecStart=/bin/true\nIPAddressDeny=any",
	"loader.target":   "After=strict.service quoted.service capable.service bound.service covered.service fenced.service",
	"later.timer":     "[Timer]\nOnActiveSec=1h\nUnit=listening.service",
}

func systemctl(t *testing.T, args ...string) string {
	t.Helper()
	out, _ := exec.CommandContext(t.Context(), "systemctl", append([]string{"--user"}, args...)...).Output() // one unit fails to start
	return string(out)
}

var lastRun = regexp.MustCompile(` ; start_time=.* }`)

// normalized returns the units that "systemctl show" prints, without what this package leaves out or orders differently.
func normalized(output string) (units []string) {
	for block := range strings.SplitSeq(strings.TrimSpace(lastRun.ReplaceAllString(output, " }")), "\n\n") {
		units = append(units, strings.Join(slices.Sorted(strings.SplitSeq(block, "\n")), "\n"))
	}
	return slices.Sorted(slices.Values(units))
}

func firstWords(output string) (words []string) {
	for line := range strings.Lines(output) {
		words = append(words, strings.Join(strings.Fields(line)[:4], " "))
	}
	return words
}

// mountPoint mounts a file system, and returns its path once systemd has a unit for it.
func mountPoint(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "my-data")
	if err := errors.Join(os.Mkdir(dir, 0o700), unix.Mount("test", dir, "tmpfs", 0, "")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }) // the namespace ends with the test
	polltest.Until(t, "systemd sees the mount", func() bool { return systemctl(t, "is-active", dir) == "active\n" })
	return dir
}

func TestAnswersAsSystemctlDoes(t *testing.T) {
	socket, dir := systemdtest.Inside(t)
	if socket == "" {
		return
	}
	for name, text := range testUnits {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("[Unit]\nDefaultDependencies=no\n"+text+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	systemctl(t, "start", "web.service", "broken.service", "listening.socket", "later.timer", "loader.target")
	systemctl(t, "start", "--no-block", "starting.service", "waiting.service")
	if !polltest.Eventually(func() bool { return systemctl(t, "is-active", "starting.service") == "activating\n" }) {
		t.Fatal("starting.service does not start")
	}
	m := Manager(socket)
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(ofAllUnits, slices.Concat(slices.Collect(maps.Values(ofTypes))...)))))
	all, start := "--property="+strings.Join(slices.DeleteFunc(names, func(name string) bool { return slices.Contains(ofStart, name) }), ","), "--property="+strings.Join(ofStart, ",")
	for _, unit := range []string{"quoted.service", "capable.service", "bound.service", "covered.service", "fenced.service", "listening.socket"} {
		if out, answered := m.Systemctl(t.Context(), []string{"show", start, unit}); answered {
			t.Errorf("%s: got %q, want it left to systemctl", unit, out)
		}
	}
	for _, selection := range [][]string{
		{"--", "web.service", `a\x2db.service`, "broken.service", "starting.service", "waiting.service", "gone.service"},
		{"--all", "listening.socket", "later.timer", "basic.target"},
		{"--state=active", "*mount"},
		{"*ing*.socket", "*ing*.service"},
		{"--all", "*ing*.service"},
		{"none*.service"},
		{start, "web.service", "strict.service"},
		{"--", mountPoint(t)},
	} {
		args := append([]string{"show", all}, selection...)
		got, answered := m.Systemctl(t.Context(), args)
		if diff := cmp.Diff(normalized(systemctl(t, args...)), normalized(got)); diff != "" || !answered {
			t.Errorf("show %v: answered %v (-systemctl +own):\n%s", selection, answered, diff)
		}
	}
	for _, selection := range [][]string{{"--type=service"}, {"--state=failed"}, {"--type=service,socket", "--state=running,listening"}, {"--state=active,activating", "st*"}} {
		args := append([]string{"list-units", "--plain", "--no-legend", "--full"}, selection...)
		got, _ := m.Systemctl(t.Context(), args)
		if diff := cmp.Diff(firstWords(systemctl(t, args...)), firstWords(got)); diff != "" || got == "" {
			t.Errorf("list-units %v (-systemctl +own):\n%s", selection, diff)
		}
	}
	for _, line := range []string{"show --property=Id unloaded.service", "show --property=Id web", "show --property=Id /dev", "show --property=Id /no/mount", "show --property=MemoryMax web.service",
		"show --value --property=Id web.service", "show web.service", "show --property=Id", "list-units", "stop web.service", "is-system-running"} {
		if out, answered := m.Systemctl(t.Context(), strings.Fields(line)); answered {
			t.Errorf("%s: got %q, want it left to systemctl", line, out)
		}
	}
}

func TestRequestsShareAConnectionThatStillWorks(t *testing.T) {
	socket, _ := systemdtest.Inside(t)
	if socket == "" {
		return
	}
	used := func() (c *conn) {
		err := Manager(socket).request(t.Context(), func(own *conn) error {
			c = own
			_, err := own.list(nil, []string{"basic.target"})
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	polltest.Until(t, "two requests share a connection", func() bool { first := used(); return used() == first })
	used().close() // as after a new execution of systemd
	last := used()
	polltest.Until(t, "the unused connection is closed", func() bool { return last.socket.SetWriteDeadline(time.Time{}) != nil })
}

func TestPathsNameTheirMounts(t *testing.T) {
	q, understood := parseQuery([]string{"show", "/srv/my-data/v1.2"})
	if want := []string{`srv-my\x2ddata-v1.2.mount`}; !understood || !slices.Equal(q.names, want) {
		t.Errorf("got %q, %v, want %q", q.names, understood, want)
	}
	for _, path := range []string{"/", "/srv/.hidden", "/srv/../x", "/srv/a b", "/srv/", "/sys/fs"} {
		if q, understood := parseQuery([]string{"show", path}); understood {
			t.Errorf("%s: got %q, want it left to systemctl", path, q.names)
		}
	}
}

func TestNoAnswerWithoutSystemd(t *testing.T) {
	if out, answered := Manager(t.TempDir()+"/private").Systemctl(t.Context(), []string{"is-system-running"}); answered {
		t.Errorf("got %q", out)
	}
}

func TestUnitThatChangesIsNotDescribed(t *testing.T) {
	properties := []property{{}, {name: "ActiveState"}, {}}
	if out, err := describe(properties, []value{{"1"}, {"active"}, {"1"}}); out != "ActiveState=active\n" || err != nil {
		t.Errorf("got %q, %v", out, err)
	}
	if out, err := describe(properties, []value{{"1"}, {"active"}, {"2"}}); err == nil {
		t.Errorf("got %q from two states of the unit", out)
	}
}

func FuzzReadReply(f *testing.F) {
	seed, _ := call{"/", "a.b", "C", "v", func(e *encoder) {
		e.signature("as")
		e.texts([]string{"a.service"})
	}}.appendTo(nil, 1)
	f.Add(seed)
	f.Add(seed[:len(seed)-3])
	f.Fuzz(func(t *testing.T, message []byte) {
		r, err := readReply(bufio.NewReader(bytes.NewReader(message)))
		if err != nil {
			return
		}
		if v, err := valueOf("Listen", r.values("v")); err == nil && len(v) > len(message) {
			t.Errorf("%d values in %d bytes", len(v), len(message))
		}
	})
}
