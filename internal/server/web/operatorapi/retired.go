package web

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// retired is one page of the rollouts that are over for good.
func (o *operators) retired(r *http.Request, _ audit.Actor) (any, error) {
	before := uint64(0)
	if text := r.URL.Query().Get("before"); text != "" {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, &badRequest{fmt.Errorf("before %q: want the next of an earlier page", text)}
		}
		before = n
	}
	page, next, err := o.server.Retired(r.Context(), before)
	if err != nil {
		return nil, err
	}
	out := api.RetiredPage{Rollouts: make([]api.Rollout, len(page)), Next: next}
	for i, st := range page {
		out.Rollouts[i] = rolloutOf(st, time.Now())
	}
	return out, nil
}
