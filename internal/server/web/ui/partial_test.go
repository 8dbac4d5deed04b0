package ui

import (
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// A revert that is under way on some hosts fails, but must not claim that nothing changed.
func TestPartialFailureIsMarked(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	p := newPages(t, nil)
	for _, partial := range []bool{false, true} {
		refused := &server.RefusedError{Reason: "rollout r1 applied it", Partial: partial}
		page := httptest.NewRecorder()
		p.fail(page, httptest.NewRequest("POST", "/do/rollout", nil), session{}, refused)
		if text := page.Body.String(); page.Code < 400 || !strings.Contains(text, refused.Reason) || strings.Contains(text, "Nothing was changed") == partial {
			t.Errorf("partial=%v: page %d: %s", partial, page.Code, text)
		}
		answer := httptest.NewRecorder()
		httpapi.Respond(answer, log, nil, refused)
		var got api.ErrorResponse
		if err := json.Unmarshal(answer.Body.Bytes(), &got); err != nil || answer.Code < 400 || got.Partial != partial {
			t.Errorf("partial=%v: API %d: %+v, %v", partial, answer.Code, got, err)
		}
	}
}
