package scriptlog

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// logLine is a line, and whose scripts may run a moment after it.
type logLine struct{ text, want string }

func appendLine(t *testing.T, path, line string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err == nil {
		_, err = f.WriteString(line + "\n")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func newLog(t *testing.T, format packages.Format) (root, path string) {
	t.Helper()
	root = t.TempDir()
	path = filepath.Join(root, dialectOf(format).log)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	return root, path
}

func TestTurns(t *testing.T) {
	const day, moment = "2026-03-01 10:00:00 ", "2026-03-01T10:00:00+0000 "
	for format, lines := range map[packages.Format][]logLine{
		packages.Deb: {
			{"", Unknown},
			{day + "startup archives unpack", ""},
			{day + "upgrade redis-server:amd64 5:7.0.15-1 5:7.0.15-2", "redis-server"},
			{day + "status triggers-pending man-db:amd64 2.11.2-2", "redis-server"},
			{day + "status unpacked redis-server:amd64 5:7.0.15-1", "redis-server"},
			{day + "status half-configured plugin:all 1", "plugin"},
			{day + "status half-installed redis-server:amd64 5:7.0.15-1", "redis-server"},
			{day + "startup packages configure", ""},
			{day + "configure redis-server:amd64 5:7.0.15-2 <none>", "redis-server"},
			{day + "conffile /etc/redis/redis.conf keep", "redis-server"},
			{day + "status installed redis-server:amd64 5:7.0.15-2", ""},
			{day + "trigproc man-db:amd64 2.11.2-2 <none>", "man-db"},
			{day + "status installed man-db:amd64 2.11.2-2", ""},
		},
		packages.RPM: {
			{moment + "INFO --- logging initialized ---", Unknown},
			{moment + "SUBDEBUG Upgrade: redis-server-1:6.2.7-2.el9.x86_64", "redis-server"},
			{moment + "INFO Upgrade: printed-by-a-script-1-1.noarch", "redis-server"},
			{moment + "SUBDEBUG Upgraded: tool-1-1.noarch", "tool " + Closing},
			{moment + "INFO --- logging initialized ---", Unknown},
			{moment + "SUBDEBUG Installed: kernel-core-5.14.0-1.el9.x86_64", "kernel-core " + Closing},
		},
	} {
		root, path := newLog(t, format)
		appendLine(t, path, day+"configure earlier:all 1 <none>")
		synctest.Test(t, func(t *testing.T) {
			var moments []time.Time
			timeline, _ := Record(root, format, func() error {
				for _, line := range lines {
					appendLine(t, path, line.text)
					time.Sleep(5 * interval)
					moments = append(moments, time.Now())
					time.Sleep(5 * interval)
				}
				return nil
			})
			for i, line := range lines {
				if got := strings.Join(timeline.At(moments[i]), " "); got != line.want {
					t.Errorf("after %q: got %q, want %q", line.text, got, line.want)
				}
			}
			if got := timeline.At(time.Now().Add(time.Second)); len(got) > 0 {
				t.Errorf("after the installation: got %q", got)
			}
		})
	}
}

func TestAnUnusableLogSaysNothing(t *testing.T) {
	for name, spoil := range map[string]func(path string) error{
		"rotated":          func(path string) error { return os.Rename(path, path+".1") },
		"truncated":        func(path string) error { return os.Truncate(path, 0) },
		"open to everyone": func(path string) error { return os.Chmod(path, 0o666) },
		"flooded":          func(path string) error { return os.Truncate(path, 2*maxGrowth) },
	} {
		root, path := newLog(t, packages.Deb)
		synctest.Test(t, func(t *testing.T) {
			var moment time.Time
			timeline, err := Record(root, packages.Deb, func() error {
				appendLine(t, path, "2026-03-01 10:00:00 startup packages configure")
				time.Sleep(time.Second)
				moment = time.Now()
				time.Sleep(time.Second + interval/2)
				return spoil(path)
			})
			if got := timeline.At(moment); err != nil || !slices.Equal(got, []string{Unknown}) {
				t.Errorf("%s: got %q, %v", name, got, err)
			}
		})
	}
}

func TestAFailedInstallationLeavesTheTimeUntilTheNextUnknown(t *testing.T) {
	root, path := newLog(t, packages.Deb)
	synctest.Test(t, func(t *testing.T) {
		locked, _ := Record(root, packages.Deb, func() error { return errors.New("locked") })
		time.Sleep(time.Second)
		between := time.Now()
		time.Sleep(time.Second)
		next, _ := Record(root, packages.Deb, func() error {
			appendLine(t, path, "2026-03-01 10:00:00 startup packages configure")
			return nil
		})
		timeline := locked.Then(next)
		if got := timeline.At(between); !slices.Equal(got, []string{Unknown}) {
			t.Errorf("between the installations: got %q", got)
		}
		if got := timeline.At(time.Now().Add(time.Second)); len(got) > 0 {
			t.Errorf("after the second: got %q", got)
		}
	})
}
