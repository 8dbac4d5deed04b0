// Command watch-rollout starts a rollout from a policy file and watches it until it ends.
// It exits with status 1 unless every host gets the target.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/afloat-project/afloat/api"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: watch-rollout SOCKET POLICY.yaml")
	}
	ctx, client := context.Background(), api.NewSocketClient(os.Args[1])
	policy, err := os.ReadFile(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	r, err := client.StartRollout(ctx, api.StartRolloutRequest{Policy: string(policy)})
	if err != nil {
		log.Fatal(err)
	}
	r, err = client.WatchRollout(ctx, r.ID, api.WatchOptions{OnUpdate: func(d api.RolloutDetail) {
		for _, h := range d.Members {
			fmt.Printf("%q: %s\n", h.Name, h.Phase)
		}
	}})
	if err != nil {
		log.Fatal(err)
	}
	if !r.Good {
		log.Fatalf("rollout %s is %s: %q", r.ID, r.State, r.Reason)
	}
	fmt.Printf("rollout %s is %s\n", r.ID, r.State)
}
