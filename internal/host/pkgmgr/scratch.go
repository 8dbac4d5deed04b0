package pkgmgr

import "context"

type scratchKey struct{}

// WithScratch returns a context in which a Manager may keep files in a directory, to speed up its next queries.
// The caller removes the directory afterwards.
func WithScratch(ctx context.Context, dir string) context.Context {
	return context.WithValue(ctx, scratchKey{}, dir)
}

// Scratch returns that directory, or "".
func Scratch(ctx context.Context) string {
	dir, _ := ctx.Value(scratchKey{}).(string)
	return dir
}
