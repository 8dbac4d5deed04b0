package scope

import (
	"context"
)

type legacyKey struct{}

// WithLegacyRights returns the context of a request by a key or socket user that has not been tightened. Its
// reverts, acceptances and wave approvals need no second person.
func WithLegacyRights(ctx context.Context) context.Context {
	return context.WithValue(ctx, legacyKey{}, true)
}

// HasLegacyRights reports whether a context comes from WithLegacyRights.
func HasLegacyRights(ctx context.Context) bool { return ctx.Value(legacyKey{}) != nil }
