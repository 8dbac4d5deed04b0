package drain

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/procnet"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	maxScript = 64 << 10
	// stopsAge is how long a result is kept, unless a hook is added or removed.
	stopsAge = time.Minute
)

// StopFinder finds what a host's drain hooks stop, without running them. Its zero value works.
// One goroutine at a time may use it.
type StopFinder struct {
	found          []wire.DrainStop
	changed, taken time.Time
}

// Find returns what the hooks below a configuration directory stop. The result only feeds a
// warning, so a hook that cannot be read, or is no script, is left out.
func (f *StopFinder) Find(config string) []wire.DrainStop {
	dir := filepath.Join(config, DrainHooks)
	info, err := os.Stat(dir)
	if err != nil {
		return nil
	}
	if info.ModTime().Equal(f.changed) && time.Since(f.taken) < stopsAge {
		return f.found
	}
	*f = StopFinder{changed: info.ModTime(), taken: time.Now()}
	names, _ := hook.In(dir) // the drain and the self-check report unusable hooks
	for _, name := range names {
		script, err := safefile.Text(filepath.Join(dir, name), maxScript)
		if err != nil {
			continue
		}
		stop := stopsOf(string(script))
		if len(stop.Units)+len(stop.Ports) == 0 || len(f.found) == wire.MaxDrainStops {
			continue
		}
		ports := slices.Concat(stop.Ports, listeningPorts(stop))
		f.found = append(f.found, wire.DrainStop{Hook: name, Units: distinct(stop.Units), Ports: distinct(ports)})
	}
	return f.found
}

func distinct(names []string) []string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	return names[:min(len(names), wire.MaxDrainStops)]
}

var (
	declaration = lazy.Regexp(`(?m)^#[ \t]*afloat-stops:(.*)$`)
	comment     = lazy.Regexp(`(?m)(^|[ \t])#.*$`)
	// stopCommand captures the units of a command that plainly stops them.
	stopCommand = lazy.Regexp(`\bsystemctl(?:[ \t]+-\S+)*[ \t]+(?:stop|(?:disable|mask)[ \t]+--now)[ \t]+([^;&|<>)\n]+)|` +
		`(?:\bservice[ \t]+|\binvoke-rc\.d[ \t]+|/etc/init\.d/)(\S+)[ \t]+stop\b`)
	// stopsPostgreSQL also matches a call through a shell function, as in the example of earlier releases.
	stopsPostgreSQL = lazy.Regexp(`\bpg_ctl(?:cluster)?\b(?:.*[ \t]stop\b|(?s:.*)[ \t]stop[ \t]+-m)`)
	unitWord        = lazy.Regexp(`^[A-Za-z0-9*][A-Za-z0-9:_.@*-]{0,100}$`)
)

// stopsOf reads the comments "# afloat-stops: UNIT PORT..." of a script. Without one, it looks for commands that stop a unit.
func stopsOf(script string) (stop wire.DrainStop) {
	declared := declaration().FindAllStringSubmatch(script, -1)
	for _, m := range declared {
		for word := range strings.FieldsSeq(strings.ReplaceAll(m[1], ",", " ")) {
			if port, err := strconv.ParseUint(word, 10, 16); err == nil {
				stop.Ports = append(stop.Ports, strconv.FormatUint(port, 10))
			} else if word != "nothing" {
				stop.Units = appendUnit(stop.Units, word)
			}
		}
	}
	if declared != nil {
		return stop
	}
	script = comment().ReplaceAllString(script, "")
	for _, m := range stopCommand().FindAllStringSubmatch(script, -1) {
		for word := range strings.FieldsSeq(m[1] + m[2]) {
			stop.Units = appendUnit(stop.Units, strings.Trim(word, `"'`))
		}
	}
	if stopsPostgreSQL().MatchString(script) {
		stop.Units = append(stop.Units, "postgresql@*.service")
	}
	return stop
}

// appendUnit completes a name as systemctl does. It skips options, variables and the number of a redirection.
func appendUnit(units []string, word string) []string {
	if !unitWord().MatchString(word) || strings.Trim(word, "0123456789") == "" {
		return units
	}
	if !slices.Contains([]string{".service", ".socket", ".timer", ".path", ".mount", ".target"}, path.Ext(word)) {
		word += ".service"
	}
	return append(units, word)
}

// listeningPorts returns the TCP ports on which the processes of the stopped units listen now.
func listeningPorts(stop wire.DrainStop) (ports []string) {
	bySocket := map[string]uint16{}
	err := eachTCP(func(s procnet.Socket) {
		if s.State == procnet.Listening {
			bySocket["socket:["+s.Inode+"]"] = s.Local.Port()
		}
	})
	if err != nil {
		return nil
	}
	// Processes may end at any time, so errors are expected below.
	units, _ := unit.Processes("/")
	var stopped []unit.Process
	for name, processes := range units {
		if stop.StopsUnit(name) {
			stopped = append(stopped, unit.WithoutJobs(processes, 0)...)
		}
	}
	for _, p := range stopped {
		files, _ := filepath.Glob(p.Dir + "/fd/*")
		for _, file := range files {
			target, _ := os.Readlink(file)
			if port, ok := bySocket[target]; ok {
				ports = append(ports, strconv.Itoa(int(port)))
			}
		}
	}
	return ports
}
