package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/model/audit"
)

// Refuse records that who was not let do something, by the layer that knows.
func (s *Server) Refuse(ctx context.Context, who audit.Actor, what, target, reason string) {
	s.recorder.Refused(audit.Entry{Who: who, What: what, Target: target, Reason: reason})
}

// Note records what another layer has let somebody do.
func (s *Server) Note(ctx context.Context, who audit.Actor, what, target string) error {
	return s.auditor.Act(ctx, who, what, target, func() (string, error) { return "", nil })
}
