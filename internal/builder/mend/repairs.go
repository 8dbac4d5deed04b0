package mend

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// shortest is the length of the shortest abbreviated hash that git prints.
const shortest = 7

// reference matches a hash, and the title that may follow it.
const reference = `([0-9a-f]{7,40})\b(?:\s*\("(.*)"\))?`

var (
	// fixesTag also matches prose such as "partially reverts commit", which describes a repair.
	fixesTag    = lazy.Regexp(`(?mi)(?:^[ \t]*Fixes:?[ \t]*['"<]?(?:commit:? )?|\breverts?\s+(?:of\s+)?commit\s+)` + reference)
	revertsLine = lazy.Regexp(`(?i)\bThis\s+reverts\s+(?:upstream\s+)?commit\s+` + reference)
	revertTitle = lazy.Regexp(`^Revert "(.*)"$`)
	// revertedOrigin is how a stable revert names the upstream hash of the commit that it reverts.
	revertedOrigin = lazy.Regexp(`(?i)\bwhich\s+(?:is|was)\s+(?:upstream\s+)?commit\s+[0-9a-f]+`)
	cherryPicked   = lazy.Regexp(`(?m)^\(cherry picked from commit ([0-9a-f]{12,40})\)`)
)

// linesWith returns the lines of a message that contain one of the lower-case words, each with the
// line after it. Matching the patterns against whole messages takes seconds for a stable branch.
func linesWith(message string, words ...string) string {
	var kept strings.Builder
	previous := false
	for line := range strings.Lines(message) {
		lower := strings.ToLower(line)
		found := slices.ContainsFunc(words, func(word string) bool { return strings.Contains(lower, word) })
		if found || previous {
			kept.WriteString(line)
		}
		previous = found
	}
	return kept.String()
}

// hashes returns the hashes by which later commits may refer to c.
func (c *Commit) hashes() []string {
	all := []string{c.ID, c.origin()}
	for _, m := range cherryPicked().FindAllStringSubmatch(linesWith(c.Message, "cherry picked"), -1) {
		all = append(all, m[1])
	}
	return slices.DeleteFunc(all, func(hash string) bool { return len(hash) < digits })
}

// commitIndex finds commits by title, and by the first digits of their hashes.
type commitIndex struct{ byPrefix, byTitle map[string][]*Commit }

// resolve returns the commits that the references in a message name. The title counts where the
// hash is unknown, because a backport may carry a hash of another stable series.
func (x commitIndex) resolve(references *regexp.Regexp, message string) (found []*Commit) {
	for _, m := range references.FindAllStringSubmatch(message, -1) {
		hash := strings.ToLower(m[1])
		matches := func(own string) bool { return strings.HasPrefix(own, hash) || strings.HasPrefix(hash, own) }
		named := slices.DeleteFunc(slices.Clone(x.byPrefix[hash[:shortest]]), func(c *Commit) bool { return !slices.ContainsFunc(c.hashes(), matches) })
		if len(named) == 0 && m[2] != "" {
			named = x.byTitle[cve.TitleKey(m[2])]
		}
		found = append(found, named...)
	}
	return found
}

// linkRepairs records, for each commit, the later commits that repair or revert it.
func linkRepairs(commits []*Commit) {
	earlier := commitIndex{map[string][]*Commit{}, map[string][]*Commit{}}
	for _, c := range commits {
		tags := linesWith(c.Message, "fixes", "revert", "this\n")
		reverted := earlier.resolve(revertsLine(), tags)
		if m := revertTitle().FindStringSubmatch(c.Title); m != nil && len(reverted) == 0 {
			reverted = earlier.byTitle[cve.TitleKey(m[1])]
		}
		for _, target := range reverted {
			if target.revert == nil {
				target.revert = c
			}
		}
		for _, target := range earlier.resolve(fixesTag(), tags) {
			if !slices.Contains(reverted, target) && !slices.Contains(target.repairs, c) {
				target.repairs = append(target.repairs, c)
			}
		}
		for _, hash := range c.hashes() {
			earlier.byPrefix[hash[:shortest]] = append(earlier.byPrefix[hash[:shortest]], c)
		}
		earlier.byTitle[cve.TitleKey(c.Title)] = append(earlier.byTitle[cve.TitleKey(c.Title)], c)
	}
}

// replacement returns the commit that takes the place of the reverted commit c, or nil: the
// revert of the revert, a second backport, or a later repair of a commit of f that c repaired.
func (h *History) replacement(f *Fix, c *Commit) *Commit {
	candidates := []*Commit{c.revert.revert, h.byUpstream[c.origin()], h.byTitle[cve.TitleKey(c.Title)]}
	for _, repaired := range f.commits {
		if slices.Contains(repaired.repairs, c) {
			candidates = append(candidates, repaired.repairs...)
		}
	}
	for _, other := range candidates {
		if other != nil && other.place > c.revert.place {
			return other
		}
	}
	return nil
}

// addRepairs adds to f the commits that repair its commits, directly or in a chain. It returns a
// commit of f that was reverted without a replacement, or nil.
func (h *History) addRepairs(f *Fix) *Commit {
	for queue := slices.Clone(f.commits); len(queue) > 0; queue = queue[1:] {
		c := queue[0]
		later := slices.Clone(c.repairs)
		// A revert is expected if the CVE record lists it, or if it restores a commit of f.
		restores := slices.ContainsFunc(f.commits, func(o *Commit) bool { return o.revert == c })
		if c.revert != nil && !slices.Contains(f.own, c.revert) && !restores {
			next := h.replacement(f, c)
			if next == nil {
				return c
			}
			later = append(later, c.revert, next)
		}
		for _, repair := range later {
			if slices.Contains(f.own, c) && !slices.Contains(f.own, repair) {
				f.own = append(f.own, repair)
			}
			if !slices.Contains(f.commits, repair) {
				f.Repairs = append(f.Repairs, repair.ID)
			}
			for _, needed := range append(h.wants(repair), repair) {
				if f.needs(needed) {
					queue = append(queue, needed)
				}
			}
		}
	}
	return nil
}

// missingRepair returns why the fix of a CVE in the bundle of On is outdated by a later repair or
// revert, or "" if it is not. has reports whether the bundle contains a diff.
func (o Options) missingRepair(ctx context.Context, id cve.ID, has func(diff []byte) bool) (string, error) {
	at := slices.IndexFunc(o.On.Manifest.Sources, func(s bundle.Source) bool { return slices.Contains(cve.Mentioned(s.Name), id) })
	if at < 0 {
		return "", nil
	}
	published := o.On.Manifest.Sources[at].Diff
	for _, c := range o.History.commits {
		later := slices.DeleteFunc(append([]*Commit{c.revert}, c.repairs...), func(l *Commit) bool { return l == nil })
		if len(later) == 0 || len(c.Files) == 0 || !strings.Contains(published, c.Files[0]) {
			continue
		}
		text, err := o.History.text(ctx, c)
		if err != nil {
			return "", err
		}
		if !strings.Contains(published, string(diffOf(text))) {
			continue
		}
		for _, l := range later {
			if text, err = o.History.text(ctx, l); err != nil {
				return "", err
			}
			if !has(text) {
				return fmt.Sprintf("the later commit %s repairs or reverts %s", l.short(), c.short()), nil
			}
		}
	}
	return "", nil
}
