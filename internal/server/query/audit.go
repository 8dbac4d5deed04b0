package query

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/auditlog"
)

// Audit returns the chain's records after seq, at most limit of them.
func (s *Service) Audit(ctx context.Context, after uint64, limit int) ([]audit.Record, error) {
	return s.recorder.Read(ctx, after, limit)
}

// AuditIn is Audit without the records outside a period.
func (s *Service) AuditIn(ctx context.Context, after uint64, p auditlog.Period, limit int) ([]audit.Record, error) {
	return s.recorder.ReadIn(ctx, after, p, limit)
}

// AuditSpan returns sequence numbers such that all records of a period are after older, and not after last.
func (s *Service) AuditSpan(ctx context.Context, p auditlog.Period) (older, last uint64, err error) {
	return s.recorder.Span(ctx, p)
}

// AuditHead is the chain's end, signed.
func (s *Service) AuditHead() audit.Sealed {
	return audit.Seal(s.keys.OrdersKey(), s.recorder.Head(), time.Now())
}
