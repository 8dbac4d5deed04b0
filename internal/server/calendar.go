package server

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// Now is the time that decisions count with: soaks and deadlines are in it.
func (s *Server) Now() time.Time { return s.clock.Now() }

// WallTime returns the time on the server's wall clock, which dates and ages are shown in.
func (s *Server) WallTime() time.Time { return s.clock.Wall() }

const (
	// setBy is by how much the wall clock must depart from this one to have been set.
	setBy = 5 * time.Second
	// unsure is for how long it must then stand before anybody relies on it.
	unsure = 5 * time.Minute
)

// date tells the windows and freezes what the wall clock shows, and holds them for
// a while when it was set.
func (o *owner) date(now time.Time) {
	ahead := o.server.clock.Ahead()
	by := ahead - o.calendar.Ahead
	if by.Abs() < setBy {
		return
	}
	way := "forward"
	if by < 0 {
		way = "back"
	}
	why := fmt.Sprintf("the server's clock jumped %s by %s, so windows and freezes wait until it has been stable for %s", way, humanize.Rounded(by.Abs()), humanize.Duration(unsure))
	o.calendar = plan.Calendar{Ahead: ahead, Sure: now.Add(unsure), Why: why}
	o.view.Dated(o.calendar)
	o.log.Warn("system clock jumped; maintenance windows wait until it is stable", "by", by, "way", way)
	o.server.recorder.Note(nil, audit.Entry{Who: audit.ServerActor(), What: "server.clock", Target: way, Outcome: audit.Done, Reason: why})
}
