package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/server/enrol"
)

func TestJoinWaitsOnlyForEarlierOnes(t *testing.T) {
	a, b := enrol.Registration{Host: "a"}, enrol.Registration{Host: "b"}
	for name, c := range map[string]struct {
		earlier func(*joinOrder, *joinTicket)
		want    string
		waits   time.Duration
	}{
		"is stored later": {func(q *joinOrder, t *joinTicket) { q.await(t, a) }, "ab", time.Millisecond},
		"is refused":      {(*joinOrder).end, "b", time.Millisecond},
		"hangs":           {func(*joinOrder, *joinTicket) {}, "b", joinPatience},
	} {
		synctest.Test(t, func(t *testing.T) {
			var q joinOrder
			own, earlier := q.begin(time.Now), q.begin(time.Now) // within a millisecond, IDs are random
			time.Sleep(time.Millisecond)
			later := q.begin(time.Now)
			time.AfterFunc(time.Millisecond, func() { c.earlier(&q, earlier) })
			q.await(own, b)
			got := ""
			for _, reg := range q.take(b) {
				got += string(reg.Host)
			}
			if waited := time.Since(later.at); got != c.want || waited != c.waits {
				t.Errorf("the earlier join %s: got %q after %s, want %q after %s", name, got, waited, c.want, c.waits)
			}
		})
	}
}
