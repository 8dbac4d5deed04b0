package scriptlog

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// dialect describes the log of a package manager.
type dialect struct {
	log string
	// next returns whose turn it is after a line, "" for nobody's. words are those after the line's timestamp.
	next       func(current string, words []string) string
	timeFields int
	// closes is set if scripts that the log does not name follow the last package.
	closes bool
}

// dialectOf knows the log of dnf 4. dnf 5 does not write to it, so its installations stay Unknown.
func dialectOf(format packages.Format) dialect {
	if format == packages.RPM {
		return dialect{log: "var/log/dnf.rpm.log", next: afterDNFLine, timeFields: 1, closes: true}
	}
	return dialect{log: "var/log/dpkg.log", next: afterDpkgLine, timeFields: 2}
}

// afterDpkgLine reads "ACTION PACKAGE:ARCH ...", "status STATE PACKAGE:ARCH VERSION" and "startup ...".
// dpkg marks a package as half-configured or half-installed before it runs one of its scripts.
func afterDpkgLine(current string, words []string) string {
	if len(words) < 3 {
		return current
	}
	switch words[0] {
	case "startup":
		return ""
	case "install", "upgrade", "configure", "trigproc", "remove", "purge", "disappear":
		return withoutArch(words[1])
	case "status":
		state, name := words[1], withoutArch(words[2])
		if strings.HasPrefix(state, "half-") {
			return name
		}
		configured := state == "installed" || strings.HasPrefix(state, "triggers-")
		if configured && name == current {
			return ""
		}
	}
	return current
}

func withoutArch(id string) string {
	name, _, _ := strings.Cut(id, ":")
	return name
}

var dnfActions = []string{"Installed:", "Upgrade:", "Upgraded:", "Downgrade:", "Downgraded:", "Reinstall:", "Reinstalled:", "Obsolete:", "Obsoleted:", "Erase:", "Cleanup:"}

// afterDNFLine reads "SUBDEBUG ACTION: NAME-VERSION-RELEASE.ARCH", which dnf writes before a package's first script,
// and the line with which each run of dnf begins.
func afterDNFLine(current string, words []string) string {
	if strings.Join(words, " ") == "INFO --- logging initialized ---" {
		return Unknown
	}
	if len(words) != 3 || words[0] != "SUBDEBUG" || !slices.Contains(dnfActions, words[1]) {
		return current
	}
	parts := strings.Split(words[2], "-")
	if len(parts) < 3 {
		return Unknown
	}
	return strings.Join(parts[:len(parts)-2], "-")
}

// recorder turns the lines of one installation into spans. It errs on the side of longer spans.
type recorder struct {
	dialect
	spans   Timeline
	current Span
	// lastRead is when the previous read began. All later lines were written after that.
	lastRead time.Time
}

func newRecorder(d dialect, began time.Time) *recorder {
	return &recorder{dialect: d, current: Span{Package: Unknown, From: began}, lastRead: began}
}

// add takes the lines that a read has returned, and the times around that read.
func (r *recorder) add(text string, began, ended time.Time) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		next := r.next(r.current.Package, words[min(r.timeFields, len(words)):])
		if next != r.current.Package {
			r.endTurn(ended, next == Unknown)
			r.current = Span{Package: next, From: r.lastRead}
		}
	}
	r.lastRead = began
}

func (r *recorder) endTurn(at time.Time, wasLast bool) {
	turn := r.current
	if turn.Package == "" {
		return
	}
	turn.To = at
	r.spans = append(r.spans, turn)
	if wasLast && r.closes && turn.Package != Unknown {
		r.spans = append(r.spans, Span{Closing, turn.From, at})
	}
}

func (r *recorder) end(at time.Time) Timeline {
	r.endTurn(at, true)
	return r.spans
}
