package fleetcmd

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/command"
)

// sourcesFirst moves each policy before those that name it in packages.from, so that the server can check them against it.
func sourcesFirst(files []policyFile) (sorted []policyFile) {
	names, sources := make([]string, len(files)), make([]string, len(files))
	for i, f := range files {
		if p, err := command.ParseStored(f.text); err == nil { // the server reports an invalid policy
			names[i], sources[i] = p.Name, p.Packages.From
		}
	}
	visited := make([]bool, len(files))
	var visit func(i int)
	visit = func(i int) {
		if i < 0 || visited[i] {
			return
		}
		visited[i] = true
		if sources[i] != "" {
			visit(slices.Index(names, sources[i]))
		}
		sorted = append(sorted, files[i])
	}
	for i := range files {
		visit(i)
	}
	return sorted
}
