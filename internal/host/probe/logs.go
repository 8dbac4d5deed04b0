package probe

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/logs"
	systemd "github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/software"
)

// maxLogs bounds the logs of a host.
const maxLogs = 256

// LogReader returns the reader of Logs.
func (h *Host) LogReader() logs.Reader { return logs.OfThisHost() }

// Logs returns the logs of the known programs among the host's services, and the source of its jobs.
func (h *Host) Logs() ([]logs.Source, error) {
	if h.Bare {
		return nil, nil
	}
	services, err := h.members()
	all, rowOf := []logs.Source{{Log: software.Log{Format: logs.Jobs}}}, software.LogFinder()
	for _, ofRoot := range []bool{true, false} { // a file belongs to the first service that names it
		for _, unit := range slices.Sorted(maps.Keys(services)) {
			for _, l := range h.logsOf(services[unit], ofRoot, rowOf) {
				isKnown := slices.ContainsFunc(all, func(s logs.Source) bool {
					sameRecords := s.File == l.File && (l.File != "" || len(l.Identifiers) > 0)
					return sameRecords && s.Format == l.Format && s.Layout == l.Layout
				})
				if !isKnown && len(all) < maxLogs {
					all = append(all, logs.Source{Log: l, Unit: unit})
				}
			}
		}
	}
	return all, err
}

// logsOf asks the oldest process of each known program in a service, if that is root's or else if it is not.
// Another user chooses the arguments and variables of a process, so such a program gets its default configuration.
func (h *Host) logsOf(m systemd.Members, ofRoot bool, rowOf func(string) software.Logs) (all []software.Log) {
	asked := map[string]bool{}
	for _, p := range m.All {
		if asked[p.Program] {
			continue
		}
		asked[p.Program] = true
		row, isRoots := rowOf(filepath.Base(p.Program)), int64(p.UID) == int64(os.Geteuid())
		if row.Find == nil || isRoots != ofRoot || safefile.Trusted(filepath.Join(h.Root, p.Program)) != nil {
			continue
		}
		running := p.Running(h.Root)
		if !isRoots {
			running.Args, running.Variable = nil, func(string) string { return "" }
		}
		all = append(all, row.Find(running)...)
	}
	return all
}
