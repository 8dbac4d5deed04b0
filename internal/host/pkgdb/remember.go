package pkgdb

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/boot"
)

// rememberFor covers one update, and then frees the memory.
const rememberFor = 2 * time.Minute

// answers are those of dpkg-query for one state of dpkg's database.
type answers struct {
	mu      sync.Mutex
	state   string
	byQuery map[string]string
	expiry  *time.Timer
}

// Remembering returns a runner that repeats the answers of "dpkg-query --show" and "--status" while the database below root stays the same.
func Remembering(root string, ask boot.Runner) boot.Runner {
	a := &answers{}
	return func(ctx context.Context, name string, args ...string) (string, error) {
		readsStatusFile := len(args) > 0 && (args[0] == "--show" || args[0] == "--status")
		if name != "dpkg-query" || !readsStatusFile {
			return ask(ctx, name, args...)
		}
		state, query := dpkgState(root), strings.Join(args, "\x00")
		if out, known := a.recall(state, query); known {
			return out, nil
		}
		out, err := ask(ctx, name, args...)
		if unchanged := state != "" && dpkgState(root) == state; unchanged && err == nil {
			a.note(state, query, out)
		}
		return out, err
	}
}

// dpkgState returns a text that changes with the database, or "" while dpkg has changes in its journal. dpkg replaces the file as a whole.
func dpkgState(root string) string {
	var file unix.Stat_t
	journal, err := os.ReadDir(filepath.Join(root, "var/lib/dpkg/updates"))
	if err != nil || len(journal) > 0 || unix.Stat(filepath.Join(root, "var/lib/dpkg/status"), &file) != nil {
		return ""
	}
	return fmt.Sprint(file.Ino, file.Size, file.Ctim)
}

func (a *answers) recall(state, query string) (out string, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	out, known = a.byQuery[query]
	return out, known && state == a.state
}

func (a *answers) note(state, query, out string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if state != a.state || a.byQuery == nil {
		a.state, a.byQuery = state, map[string]string{}
	}
	a.byQuery[query] = out
	if a.expiry == nil {
		a.expiry = time.AfterFunc(rememberFor, a.forget)
	}
}

func (a *answers) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.byQuery, a.expiry = nil, nil
}
