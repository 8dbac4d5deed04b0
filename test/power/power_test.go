package power

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/porttest"
	"github.com/afloat-project/afloat/internal/cli"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"afloat": func() { os.Exit(cli.Main()) }})
}

// TestPower cuts the power of servers a few times. `make power` does it as often as
// AFLOAT_POWER says, and shows the last line.
func TestPower(t *testing.T) {
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Getuid() != 0 {
		t.Skip("only root can mount a disk, and only with /dev/fuse")
	}
	if testing.Short() {
		t.Skip("starts several servers")
	}
	program, err := exec.LookPath("afloat")
	check(t, err)
	n, err := strconv.Atoi(os.Getenv("AFLOAT_POWER"))
	if err != nil {
		few := trial{program: program, cuts: 4, load: 2 * time.Second}
		few.run(t)
		fmt.Printf("power: cuts=%d lost=%d\n", few.done, few.lost)
		return
	}
	t.Run("a server that does not sync loses something", func(t *testing.T) {
		careless := trial{program: changed(t, "server/edge/embedded.go", "SyncAlways: true", "SyncAlways: false"), cuts: 5, load: 2 * time.Second, careless: true}
		if careless.run(t); careless.lost == 0 {
			t.Error("nothing was lost: this test would not see it")
		}
	})
	usual := trial{program: program, cuts: n, load: 5 * time.Second}
	t.Run("nothing is lost", usual.run)
	// A snapshot comes with a trimmed log and other rare writes, every thousand events.
	tidy := trial{program: changed(t, "server/turn.go", "snapshotEvery   = 1000", "snapshotEvery = 20"), cuts: n / 5, load: 5 * time.Second}
	t.Run("nothing is lost around snapshots", tidy.run)
	fmt.Printf("power: cuts=%d lost=%d\n", usual.done+tidy.done, usual.lost+tidy.lost)
}

// changed builds the program with a line of the source changed.
func changed(t *testing.T, file, from, to string) string {
	t.Helper()
	dir := t.TempDir()
	path, err := filepath.Abs(filepath.Join("../../internal", file))
	check(t, err)
	source, err := os.ReadFile(path)
	check(t, err)
	if strings.Count(string(source), from) != 1 {
		t.Fatalf("%s does not have %q once", file, from)
	}
	other, overlay, program := filepath.Join(dir, "other.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "afloat")
	check(t, os.WriteFile(other, []byte(strings.Replace(string(source), from, to, 1)), 0o600))
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {path: other}})
	check(t, err)
	check(t, os.WriteFile(overlay, replace, 0o600))
	if out, err := exec.Command("go", "build", "-overlay", overlay, "-o", program, "github.com/afloat-project/afloat/cmd/afloat").CombinedOutput(); err != nil {
		t.Fatalf("build: %v: %s", err, out)
	}
	return program
}

// trial has one server after the other lose its power at work. Each next one starts
// from what the last has left.
type trial struct {
	program  string
	cuts     int
	load     time.Duration // before the power goes
	careless bool          // losses are no failure
	done     int
	lost     int
}

// perServer is how many places of one server's log the power is cut at.
const perServer = 10

func (x *trial) run(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 0))
	l := newLoad(t)
	listen := []string{"--listen", address(t), "--listen-nats", address(t)} // hosts find each next server there
	disk := newDisk(formatted(t))
	for x.done < x.cuts {
		l.ledger.on(disk)
		s := start(t, x.program, disk, listen...)
		check(t, s.runs(startLimit))
		up := disk.told()
		if x.done == 0 {
			l.agents(s, 2)
		}
		end := l.run(s, x.load)
		for i := range min(perServer, x.cuts-x.done) {
			at := random.IntN(end + 1)
			if i == 0 { // while it starts, which takes few writes
				at = random.IntN(up)
			}
			x.cut(t, l, disk, at, random)
		}
		disk = newDisk(disk.cut(end, random))
	}
}

// cut looks what a server that starts after a cut of the power has lost.
func (x *trial) cut(t *testing.T, l *Load, disk *Disk, at int, random *rand.Rand) {
	facts := l.ledger.at(at)
	lost := after(t, x.program, newDisk(disk.cut(at, random)), facts)
	x.done++
	x.lost += len(lost)
	if len(lost) > 0 && !x.careless {
		t.Errorf("the power went at write %d of %d, with %d facts acknowledged; lost: %s", at, disk.told(), len(facts), strings.Join(lost, "; "))
	}
}

const (
	startLimit = time.Minute
	// settles is how long a server may take to put on record what it had promised to.
	settles = 5 * time.Second
)

// after starts a server on what a cut has left, and says what it has lost.
func after(t *testing.T, program string, disk *Disk, facts []*Fact) []string {
	t.Helper()
	s := start(t, program, disk, "--listen", "127.0.0.1:0", "--listen-nats", "127.0.0.1:0")
	defer s.kill(t)
	if err := s.runs(startLimit); err != nil {
		return []string{err.Error()}
	}
	var lost []string
	polltest.Within(settles, 200*time.Millisecond, func() bool {
		seen, err := s.look()
		if err != nil {
			lost = []string{err.Error()}
			return true
		}
		lost = seen.lacks(facts)
		return len(lost) == 0
	})
	return lost
}

func address(t *testing.T) string {
	t.Helper()
	return porttest.Addr(t)
}
