package agent_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/catalog/feedtest"
)

// followingHost keeps its own live patches, and has a feed that it may follow.
type followingHost struct {
	packagedHost
	dir, url string
	counter  uint64
}

func following(t *testing.T) *followingHost {
	h := &followingHost{packagedHost: packaged(t), dir: t.TempDir()}
	web := httptest.NewServer(http.FileServer(http.Dir(h.dir)))
	t.Cleanup(web.Close)
	h.url = web.URL
	must(t, os.MkdirAll(h.folder.State, 0o700))
	must(t, agent.KeepOwnPatches(h.folder))
	return h
}

func (h *followingHost) patch(name string, cves ...string) []byte {
	return h.bundle(agenttest.Module{Name: name}, func(m *bundle.Manifest) { m.Created, m.CVEs = time.Now(), cves })
}

func (h *followingHost) publish(files ...[]byte) {
	h.counter++
	must(h.t, feedtest.Write(h.dir, h.pub.key, feed.Index{Counter: h.counter}, files...))
}

func (h *followingHost) follow() error {
	_, err := agent.NewLocal(h.options()).Follow(h.t.Context(), h.url, time.Millisecond)
	return err
}

func (h *followingHost) apply(file []byte) {
	h.t.Helper()
	_, err := agent.NewLocal(h.options()).Apply(h.t.Context(), file, nil)
	must(h.t, err)
}

func (h *followingHost) untilStatus(what string, met func(agent.Status) bool) {
	h.t.Helper()
	polltest.Until(h.t, what, func() bool {
		s, err := agent.NewLocal(h.options()).Status(h.t.Context(), h.folder)
		return err == nil && met(s)
	})
}

// untilRuns also waits for the history, which shows that the daemon has seen the patch.
func (h *followingHost) untilRuns(file []byte) {
	h.t.Helper()
	want := bundle.DigestOf(file)
	h.untilStatus("the patch", func(s agent.Status) bool {
		history, err := agent.ReadHistory(h.folder.State)
		_, target := s.Journal.Target()
		seen := err == nil && history.Tracker.Parts.Live == want && history.Tracker.Parts.Boot == s.Report.Boot
		return seen && target == want && s.Report.Phase == wire.PhaseApplied
	})
}

func (h *followingHost) panic() error { return h.kernel.Panic("Kernel panic - not syncing: bad") }

func TestLoneHostFollowsAFeed(t *testing.T) {
	t.Parallel()
	h := following(t)
	first, crashing, repaired := h.patch("first"), h.patch("crashing"), h.patch("repaired")
	h.publish(first)
	must(t, h.follow())
	h.boot(h.cleanly)
	h.untilRuns(first)

	h.publish(first, crashing)
	h.untilRuns(crashing)
	for _, end := range []func() error{h.panic, h.cleanly} {
		h.boot(end)
		h.untilRuns(first)
	}
	h.untilStatus("the failure", func(s agent.Status) bool {
		return s.Lone.Failed != nil && s.Lone.Failed.Digest == bundle.DigestOf(crashing) && s.Lone.Failed.Retry.IsZero()
	})

	h.publish(first, crashing, repaired)
	h.untilRuns(repaired)
	list, err := bundle.SealWithdrawals(h.pub.key, bundle.Withdrawals{Counter: 1, Created: time.Now(), Bundles: []bundle.Digest{bundle.DigestOf(repaired)}})
	must(t, err)
	h.publish(first, crashing, repaired, list)
	h.untilRuns(first)

	history, err := agent.ReadHistory(h.folder.State)
	must(t, err)
	for _, want := range []string{"first", "went down soon after", "loaded again after a boot", "repaired", "was withdrawn"} {
		if !slices.ContainsFunc(history.Log.Changes, func(c wire.Change) bool { return strings.Contains(c.Detail, want) }) {
			t.Errorf("the history lacks %q: %+v", want, history.Log.Changes)
		}
	}
}

func TestLoneHostRefusesBadFeeds(t *testing.T) {
	h := following(t)
	file := h.patch("first")
	h.counter = 5
	h.publish(file)
	must(t, h.follow())
	for want, write := range map[string]func() error{
		"rolled back":         func() error { return feedtest.Write(h.dir, h.pub.key, feed.Index{Counter: 1}, file) },
		"a trusted publisher": func() error { return feedtest.Write(h.dir, newPublisher(t).key, feed.Index{Counter: 9}, file) },
		"expired": func() error {
			return feedtest.Write(h.dir, h.pub.key, feed.Index{Counter: 9, Created: time.Now().Add(-2 * feed.DefaultValidity)}, file)
		},
		"too large": func() error {
			other := h.patch("other")
			h.publish(other)
			return os.WriteFile(feedtest.Path(h.dir, other), append(other, 0), 0o600)
		},
		"status 404": func() error { return os.Remove(filepath.Join(h.dir, feed.IndexName)) },
	} {
		must(t, write())
		h.refuses(h.follow(), want)
		h.publish(file)
	}
}

func TestLoneHostKeepsTheAdministratorsPatch(t *testing.T) {
	t.Parallel()
	h := following(t)
	own := h.patch("own", "CVE-2026-0001")
	h.apply(own)
	h.boot(h.cleanly)
	h.untilRuns(own)

	h.apply(h.patch("crashing", "CVE-2026-0001", "CVE-2026-0002"))
	h.boot(h.panic)
	h.untilRuns(own)

	h.publish(h.patch("lacking", "CVE-2026-0003"))
	must(t, h.follow())
	h.untilStatus("the held bundle", func(s agent.Status) bool { return strings.Contains(s.Lone.Problem, "lacks a fix of the running own") })
	h.runs("own")

	whole := h.patch("whole", "CVE-2026-0001", "CVE-2026-0003")
	h.publish(whole)
	h.untilRuns(whole)
	_, err := agent.NewLocal(h.options()).Revert(t.Context(), nil)
	must(t, err)
	h.boot(h.cleanly)
	h.untilStatus("the revert in the history", func(s agent.Status) bool {
		history, err := agent.ReadHistory(h.folder.State)
		return err == nil && history.Tracker.Parts.Boot == s.Report.Boot
	})
	h.runs("")
}
