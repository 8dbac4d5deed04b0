package dnf

import (
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/scriptlog"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// TestTheLogTellsWhoseScriptRuns has each script create a file in the middle of its time.
func TestTheLogTellsWhoseScriptRuns(t *testing.T) {
	h := newHost(t, true)
	script := func(kind, mark string) string {
		return "\n%" + kind + " posix.sleep(1); io.open('/opt/" + mark + "', 'w'):close(); posix.sleep(1); _ = 'systemctl stop " + mark + "'"
	}
	h.publishEach("1", "data-store"+script("preun", "old"), "app", "closer")
	h.publishEach("2", "data-store", "app"+script("post", "new"), "closer"+script("posttrans", "last"))
	h.preinstall("data-store=1 app=1 closer=1")
	h.refresh("")
	tx := h.prepare("data-store=2 app=2 closer=2", "")

	timeline, err := scriptlog.Record(h.Root, packages.RPM, func() error { return h.Install(t.Context(), tx) })
	h.must(err)
	for mark, want := range map[string]string{"old": "data-store", "new": "app", "last": scriptlog.Closing} {
		var st unix.Stat_t
		h.must(unix.Stat(h.Path("opt/"+mark), &st))
		got := timeline.At(time.Unix(st.Mtim.Unix()))
		if want = h.either(want, scriptlog.Unknown); !slices.Contains(got, want) {
			t.Errorf("the script %q ran in the turn of %q, want %q", mark, got, want)
		}
		if mark == "new" && len(got) != 1 {
			t.Errorf("the script %q ran in the turns of %q, want one", mark, got)
		}
	}
	database := pkgdb.Database{Root: h.Root, Format: packages.RPM, Ask: h.Ask}
	if words := database.StopWords(t.Context(), []string{"app", "closer"}); !slices.Contains(words, "last") || slices.Contains(words, "new") {
		t.Errorf("the closing scripts stop %q", words)
	}
}
