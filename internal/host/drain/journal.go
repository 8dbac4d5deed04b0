package drain

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

const journalFile = "rotation"

// phase is what afloat is doing about the host's place in rotation.
type phase string

const (
	within   phase = ""         // nothing
	leaving  phase = "leaving"  // taking it out
	left     phase = "left"     // it is out
	entering phase = "entering" // putting it back
)

// journal is what afloat has changed, or is about to change, to take the host out of
// rotation. It is on the disk before that is done.
type journal struct {
	Phase phase     `json:"phase,omitempty"`
	Since time.Time `json:"since,omitzero"` // for people
	// Up is CLOCK_BOOTTIME at that moment, as the wall clock may be set, and Boot the boot that it is of.
	Up   time.Duration `json:"up_ns,omitempty"`
	Boot string        `json:"boot,omitempty"`
	// Held are the servers that no one had taken out before.
	Held []held `json:"held,omitempty"`
	// Marker is what afloat did with the health URL's marker. Polled is set once the load balancers have acted on it.
	Marker marker `json:"marker,omitempty"`
	Polled bool   `json:"polled,omitempty"`
	// Noticed is how long this phase had taken by then, nil before.
	Noticed *time.Duration `json:"noticed_ns,omitempty"`
	// Units ran before, and were stopped.
	Units []string `json:"units,omitempty"`
	// Hooks are those of this phase that ended well.
	Hooks []string `json:"hooks,omitempty"`
}

// held is a server that afloat took out of rotation.
type held struct {
	Server
	// Shut: not only drained, but in maintenance, also by afloat.
	Shut bool `json:"shut,omitempty"`
}

// set says whether the server is as afloat leaves it.
func (h held) set(a admin) bool { return a.own() == byDrain || h.Shut && a.own() == byMaint }

func (j *journal) begin(p phase) {
	j.Phase, j.Since, j.Hooks, j.Noticed = p, time.Now().UTC(), nil, nil
	j.Up, j.Boot = uptime()
}

// uptime is that of the boot with that id, zero where it cannot be read.
func uptime() (time.Duration, string) {
	var ts unix.Timespec
	id, err := safefile.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts) != nil {
		return 0, ""
	}
	return time.Duration(ts.Nano()), strings.TrimSpace(string(id))
}

// held returns the entry of a server, nil if it is not held.
func (j *journal) held(s Server) *held {
	i := slices.IndexFunc(j.Held, func(h held) bool { return h.Server == s })
	if i < 0 {
		return nil
	}
	return &j.Held[i]
}

// ours says whether afloat made the server what it is.
func (j *journal) ours(s Server, a admin) bool {
	h := j.held(s)
	return h != nil && h.set(a)
}

// so far is how long the phase has taken.
func (j *journal) soFar() time.Duration {
	if now, boot := uptime(); boot != "" && boot == j.Boot {
		return (now - j.Up).Round(time.Second)
	}
	return max(0, time.Since(j.Since)).Round(time.Second)
}

func readJournal(dir string) (*journal, error) {
	j := &journal{}
	path := filepath.Join(dir, journalFile)
	data, err := safefile.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err == nil {
		err = json.Unmarshal(data, j)
	}
	if err != nil {
		return nil, fmt.Errorf("read the drain state %s: %w; return the host to its load balancers manually, then remove the file", path, err)
	}
	return j, nil
}

func (j *journal) write(dir string) error {
	if err := safefile.ReplaceJSON(filepath.Join(dir, journalFile), j, "", 0o600); err != nil {
		return fmt.Errorf("save the drain state: %w", err)
	}
	return nil
}
