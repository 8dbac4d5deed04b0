package state

import (
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// maxAllowNames is how many blocks an AllowCommand names. The alert about the others remains, with their command.
const maxAllowNames = 20

var shellWord = regexp.MustCompile(`^\w[\w.:+=~-]*$`)

// AllowCommand returns the shell command that lifts some blocks and no others. A name is a key of
// BadTargets, a digest or an update. A rollout's ID stands for all of its blocks.
func AllowCommand(names ...string) string {
	words := slices.Compact(slices.Sorted(slices.Values(names)))
	words = words[:min(len(words), maxAllowNames)]
	for i, name := range words {
		if words[i] = strings.TrimPrefix(name, updatePrefix); !shellWord.MatchString(words[i]) {
			words[i] = "'" + strings.ReplaceAll(words[i], "'", `'\''`) + "'"
		}
	}
	return "afloat unblock " + strings.Join(words, " ") + " --reason WHY"
}

// AllowCommand returns the command that unblocks updates which the rollout by has blocked. A set that
// is blocked as a whole has no other name than its rollout.
func (b Blocks) AllowCommand(by string, releases ...packages.Release) string {
	names := make([]string, len(releases))
	for i, release := range releases {
		local := slices.ContainsFunc(b.Local, func(scope LocalScope) bool { return scope.Targets[UpdateKey(release)].Rollout == by })
		if _, named := b.releases[release]; !named && !local {
			return AllowCommand(by)
		}
		names[i] = string(release)
	}
	return AllowCommand(names...)
}
