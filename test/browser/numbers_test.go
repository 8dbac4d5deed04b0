package browser

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// figure is a number on a page that counts something.
type figure struct {
	Number int    `json:"number"`
	Text   string `json:"text"` // around it
	Link   string `json:"link"` // where a click on it leads, or ""
}

// listPage is one page of a list.
type listPage struct {
	Rows []string `json:"rows"` // a name for each
	Next string   `json:"next"`
}

// TestNumbersLinkToTheirRows follows every count on the overview, before and after a revert.
func TestNumbersLinkToTheirRows(t *testing.T) {
	t.Parallel()
	demo := startDemo(t)
	b := demo.signIn(t)
	confirmed := map[figure]bool{}
	checkOverview := func(t *testing.T) {
		b := b.in(t)
		var problems []string
		// Running rollouts change numbers between the overview and a list, so a mismatch must last.
		if !eventually(func() bool {
			b.open("/")
			problems = b.mismatches(must(b, helper[[]figure]("counts")), confirmed)
			return len(problems) == 0
		}) {
			t.Error(strings.Join(problems, "\n"))
		}
	}
	t.Run("fresh", checkOverview)
	for _, kind := range []string{"status=", "kernel=", "live=", "item=", "only=changed", "only=needing", "state=uncovered", "only=crashed", "#items"} {
		if !hasLink(confirmed, kind) {
			t.Errorf("no number links to %s", kind)
		}
	}

	t.Run("needs", func(t *testing.T) {
		b := b.in(t)
		b.open("/fixes?state=blocked&select=service%3Dapi")
		linked := slices.DeleteFunc(must(b, helper[[]figure]("counts")), func(f figure) bool { return f.Link == "" })
		rows := len(b.texts("#needs .courses li"))
		if problems := b.mismatches(linked, confirmed); len(problems) > 0 || len(linked) != rows || rows == 0 {
			t.Errorf("%d rows have %d linked counts, of which these are wrong: %q", rows, len(linked), problems)
		}
	})

	t.Run("control", func(t *testing.T) {
		b := b.in(t)
		b.open("/")
		wrong := `<p>3 hosts lack a link</p> <a href="/hosts">199 hosts</a> <a href="/hosts">50 hosts</a> <a href="/hosts">200 hosts</a>`
		added := slices.DeleteFunc(must(b, helper[[]figure]("counts", wrong)), func(f figure) bool { return !strings.HasPrefix(f.Text, "control: ") })
		if got := b.mismatches(added, map[figure]bool{}); len(added) != 4 || len(got) != 3 {
			t.Errorf("of the numbers %v, these are wrong: %q", added, got)
		}
	})

	demo.afloat("rollout", "revert", "db-kernel", "--reason", "the kernel panics")
	demo.shows(t, "blocked since rollout", "status")
	b.open("/")
	b.sees("#attention", "blocked since rollout")
	t.Run("after a revert", checkOverview)
	if !hasLink(confirmed, "item=leftover") {
		t.Error("no number links to the hosts that keep the reverted kernel")
	}
}

func hasLink(figures map[figure]bool, part string) bool {
	for f := range figures {
		if strings.Contains(f.Link, part) {
			return true
		}
	}
	return false
}

// mismatches describes the figures that do not lead to as many rows. It skips those in confirmed, and adds to it.
func (b *tab) mismatches(figures []figure, confirmed map[figure]bool) (problems []string) {
	b.Helper()
	for _, f := range figures {
		if confirmed[f] {
			continue
		}
		if f.Link == "" {
			problems = append(problems, fmt.Sprintf("%d in %q has no link", f.Number, f.Text))
		} else if rows := b.countRows(f.Link); rows != f.Number {
			problems = append(problems, fmt.Sprintf("%d in %q leads to %d rows at %s", f.Number, f.Text, rows, f.Link))
		} else {
			b.Logf("%d rows at %s", rows, f.Link)
			confirmed[f] = true
		}
	}
	return problems
}

// countRows counts the distinct rows on all pages of a list. A fragment in the link names the list's element.
func (b *tab) countRows(link string) int {
	b.Helper()
	path, fragment, _ := strings.Cut(link, "#")
	within, rows := "main", map[string]bool{}
	if fragment != "" {
		within = "#" + fragment
	}
	for path != "" {
		if status := b.open(path); status != http.StatusOK {
			b.Fatalf("%s: status %d", path, status)
		}
		page := must(b, helper[listPage]("listPage", within))
		for _, row := range page.Rows {
			rows[row] = true
		}
		path = page.Next
	}
	return len(rows)
}
