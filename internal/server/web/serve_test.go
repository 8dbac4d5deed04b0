package web

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPanicIsAnsweredAndLogged(t *testing.T) {
	var log strings.Builder
	d := &Doors{cfg: Config{Log: slog.New(slog.NewTextHandler(&log, nil))}}
	d.now.Store(&answers{local: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("out of range") })})
	w := httptest.NewRecorder()
	d.handler(func(a *answers) http.Handler { return a.local }).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/hosts", nil))
	if w.Code != http.StatusInternalServerError || strings.Contains(w.Body.String(), "out of range") {
		t.Errorf("answered %d: %s", w.Code, w.Body)
	}
	if !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), "out of range") {
		t.Errorf("logged: %s", &log)
	}
}
