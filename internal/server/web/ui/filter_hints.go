package ui

import (
	"context"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// hintSelector notes the probable mistakes in a selector, as the CLI does. It looks only at the hosts that the user may read.
func (p *Pages) hintSelector(ctx context.Context, f *form, selector string) {
	sel, err := fleet.ParseSelector(selector)
	if err != nil || sel.All() {
		return
	}
	list, err := p.hostList(ctx)
	if err != nil { // the page's own query reports that
		return
	}
	hosts := list.Labels()
	if len(hosts) > 0 && !slices.ContainsFunc(hosts, sel.Matches) {
		why, hint := command.Nobody(sel, hosts)
		f.Hints = append(f.Hints, capitalize(why+"; "+hint))
		return
	}
	for _, w := range fleet.Warnings([]fleet.Selector{sel}, slices.Values(hosts)) {
		f.Hints = append(f.Hints, capitalize(strings.TrimPrefix(w, "warning: ")))
	}
}

// hintSearch offers the name that is nearest to a search without results.
func (f *form) hintSearch(search string, names []string) {
	if hint := nearest.Name(strings.TrimSpace(search), names); hint != "" {
		f.Hints = append(f.Hints, capitalize(hint))
	}
}
