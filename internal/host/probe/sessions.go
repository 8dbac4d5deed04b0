package probe

import "context"

type despiteSessionsKey struct{}

// DespiteSessions returns a context in which logged-in users are no objection to a reboot. Inhibitor locks still are.
func DespiteSessions(ctx context.Context) context.Context {
	return context.WithValue(ctx, despiteSessionsKey{}, true)
}

func ignoresSessions(ctx context.Context) bool { return ctx.Value(despiteSessionsKey{}) != nil }
