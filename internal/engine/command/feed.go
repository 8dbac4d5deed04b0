package command

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// freezeFeed fills in the bundles of a start. It refuses one whose feed is unusable, or has nothing for any host.
func freezeFeed(s *state.State, v *inventory.Inventory, c *state.Command, frozen eligible.Result, now time.Time) error {
	if why := v.FeedTrouble(c.Parsed.Target.Feed, now); why != "" {
		return &RefusedError{Code: reason.FeedUnusable, Verb: state.Start, Subject: AboutTarget, Reason: why, Hint: `run "afloat feed list"`}
	}
	if c.Feed != nil {
		frozen.Feed.Policy = c.Feed.Policy
	}
	c.Feed, c.Reboot = frozen.Feed, ""
	for _, d := range c.Feed.Bundles {
		c.Reboot = c.Reboot.Stricter(v.Catalog[d].Manifest.Reboot)
	}
	if w := Pending(s, v, c.Parsed, now); w.Ready+w.Blocked > 0 {
		return nil
	}
	code, why := FeedWait(v, c.Parsed.Target.Feed, frozen.Picks)
	return &RefusedError{Code: reason.NothingToDo, Cause: code, Verb: state.Start, Reason: cmp.Or(why, "the feed has no newer bundle for any selected host")}
}

// FeedWait returns what the kernels of a usable feed wait for. A wait after a revert decides the code.
func FeedWait(v *inventory.Inventory, feed string, picks []eligible.Pick) (code reason.Code, why string) {
	var waits []string
	for _, x := range picks {
		switch {
		case x.Code == reason.AwaitingBundle:
			code, waits = x.Code, slices.Insert(waits, 0, x.Wait)
		case x.Code != "":
			code, waits = cmp.Or(code, x.Code), append(waits, x.Wait)
		}
	}
	if f := v.Feeds[feed]; f.Error != "" && !f.Refused {
		code = cmp.Or(code, reason.FeedUnreachable)
		waits = append(waits, "feed "+feed+` is unreachable, so no new bundle arrives; run "afloat feed list"`)
	}
	return code, state.Clip(strings.Join(waits, "; "), state.MaxSaid/2)
}
