package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// BlockHosts names the hosts that a block binds, or returns "" for all.
func BlockHosts(b api.Block) string { return cmp.Or(b.Host, b.Select) }

// BlockVerdict gives the verdict of a block with its proof, its next try and its exception. It returns "" if it has none.
func BlockVerdict(b api.Block) string {
	next := map[verdict.Try]string{verdict.NextRun: "the next run tries it again", verdict.Operator: "it is tried again only if you unblock it"}
	head := strings.TrimSuffix(strings.ReplaceAll(b.Verdict, "-", " ")+": "+b.Proof, ": ")
	parts := []string{head, next[verdict.Try(b.NextTry)], b.Exception}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}
