package attack

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

// bombs are small inputs that cost their reader much.
func bombs() []Attack {
	return []Attack{
		{Name: "use up the server's memory with a policy", Try: func(_ *testing.T, w *World) string {
			x := w.Thief(api.CreateTokenRequest{})
			before := w.Memory()
			for _, p := range []string{strings.Repeat("[", 40_000), "waves: " + strings.Repeat("- ", 20_000), strings.Repeat("a: &a [*a]\n", 3000)} {
				used := w.processor()
				done := make(chan error, 1)
				go func() { done <- w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: p}, nil) }()
				if err := x.Say(nil); err != nil {
					return fmt.Sprintf("a host got no answer: %v", err)
				}
				if err := <-done; err == nil {
					return "the policy was taken"
				}
				if used = w.processor() - used; used > time.Second {
					return fmt.Sprintf("%s of the server's processor time", used)
				}
			}
			if grown := w.Memory() - before; grown > 200<<20 {
				return fmt.Sprintf("%d MB", grown>>20)
			}
			return ""
		}},
	}
}
