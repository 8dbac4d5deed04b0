package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

func TestChangeWithoutAnIntentIsRefused(t *testing.T) {
	dir := t.TempDir()
	s := start(t, dir, nil)
	if err := os.Remove(filepath.Join(dir, "audit.pending")); err != nil {
		t.Fatal(err)
	}
	_, _, err := s.NewToken(t.Context(), operator, enrol.TokenOptions{})
	if refusal, ok := errors.AsType[*RefusedError](err); !ok || refusal.Code != reason.ServerHeld {
		t.Errorf("a token without a record: %v", err)
	}
	if tokens, err := s.Tokens(t.Context()); err != nil || len(tokens) > 0 {
		t.Errorf("the tokens are %+v, %v", tokens, err)
	}
	if status, err := s.Status(t.Context()); err != nil || len(status.WriteFailures) != 1 || status.FailedWrites != 1 {
		t.Errorf("the status is %+v, %v", status, err)
	}
}

func TestLostReportIsShownAndStoredLater(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), nil)
	js, err := jetstream.New(s.topology.Resources().Storage)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(t.Context(), "KV_AFLOAT_REPORTS")
	if err != nil {
		t.Fatal(err)
	}
	limit := func(bytes int32) {
		config := stream.CachedInfo().Config
		config.MaxMsgSize = bytes
		if _, err := js.UpdateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
	}
	failing := func() bool {
		status, err := s.Status(t.Context())
		return err == nil && len(status.WriteFailures) == 1 && strings.Contains(status.WriteFailures[0].Place, "reports")
	}
	limit(1)
	s.join(t, enrol.TokenOptions{}).say(t, func(*wire.Report) {})
	polltest.Until(t, "the failure to show", failing)
	limit(-1)
	polltest.Until(t, "the report to be stored", func() bool {
		reports, err := s.store.Reports(t.Context())
		return err == nil && len(reports) == 1 && !failing()
	})
}
