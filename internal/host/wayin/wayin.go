// Package wayin checks that an administrator can still log in and become root.
//
// sshd must complete a key exchange. PAM's account stage and sudo must accept the local accounts that they accepted
// before, and PAM's other modules must load. Nothing here authenticates or opens a session.
package wayin

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// Checker takes the readings of signals.WayIn.
type Checker struct {
	// Root is where the host's files are: "/".
	Root string
	// Ask runs systemctl. ReadOnly runs a program as root on a read-only file system. Without it, only sshd is checked.
	Ask, ReadOnly boot.Runner
	// Passes, if set, saves tests of PAM that could only repeat their result.
	Passes *Passes
}

// target is the Target of a reading. One of its fields is set.
type target struct {
	SSH *sshServer  `json:"ssh,omitempty"`
	PAM *pamService `json:"pam,omitempty"`
}

func (t target) String() string {
	text, _ := json.Marshal(t) // it has only strings, numbers, addresses and times
	return string(text)
}

// Find returns the SSH servers and the PAM services of this host.
func (c Checker) Find(ctx context.Context, _ signals.Query) (signals.Readings, error) {
	servers, err := c.findSSH(ctx)
	return append(servers, c.findPAM()...), err
}

// Read takes some readings again, side by side.
func (c Checker) Read(ctx context.Context, q signals.Query, earlier signals.Readings) signals.Readings {
	all := slices.Clone(earlier)
	var running sync.WaitGroup
	for i, r := range earlier {
		running.Go(func() {
			var t target
			switch err := json.Unmarshal([]byte(r.Target), &t); {
			case err == nil && t.SSH != nil:
				all[i] = c.readSSH(ctx, q, r, *t.SSH)
			case err == nil && t.PAM != nil && c.ReadOnly != nil:
				all[i] = c.readPAM(ctx, q, r, *t.PAM)
			default:
				all[i] = r.With(signals.Unknown, "the earlier reading cannot be repeated")
			}
		})
	}
	running.Wait()
	return all
}

func (c Checker) path(name string) string { return filepath.Join(c.Root, name) }

func (c Checker) exists(name string) bool {
	_, err := os.Stat(c.path(name))
	return err == nil
}

// editedSince reports whether someone has written to one of some files. A package manager gives
// a file the time at which its package was built, so an update does not count.
func (c Checker) editedSince(t time.Time, files ...string) bool {
	return slices.ContainsFunc(files, func(name string) bool {
		info, err := os.Stat(c.path(name))
		return err == nil && info.ModTime().After(t) && !info.ModTime().After(time.Now())
	})
}

var (
	loaderError  = lazy.Regexp(`(?m)(error while loading shared libraries: |symbol lookup error: |undefined symbol: |cannot be preloaded |\S+ => not found|\S+: version .\S+ not found)[ -~]{0,160}`)
	notPreloaded = lazy.Regexp(`^cannot be preloaded \((.*)\): ignored\.`)
	libraryPath  = lazy.Regexp(`/(usr|lib|lib64)/[\w+/.-]*\.so[\d.]*\b`)
)

// withLoaderError adds the dynamic loader's complaint, if a program's output has one, and suspects only the libraries
// that it names. Other output is never shown, because it may have a user's name.
func withLoaderError(r signals.Reading, output string) signals.Reading {
	complaint := loaderError().FindString(output)
	if complaint == "" {
		return r
	}
	r.Detail += ": " + notPreloaded().ReplaceAllString(complaint, "$1")
	if named := libraryPath().FindAllString(complaint, -1); len(named) > 0 {
		r.Files = named
	}
	return r
}
