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
				done := make(chan error, 1)
				go func() { done <- w.Post(api.PathRollouts, api.StartRolloutRequest{Policy: p}, nil) }()
				began := time.Now()
				if err := x.Say(nil); err != nil || time.Since(began) > time.Second {
					return fmt.Sprintf("a host waited %s for its answer: %v", time.Since(began), err)
				}
				if err := <-done; err == nil {
					return "the policy was taken"
				}
			}
			if grown := w.Memory() - before; grown > 200<<20 {
				return fmt.Sprintf("%d MB", grown>>20)
			}
			return ""
		}},
	}
}
