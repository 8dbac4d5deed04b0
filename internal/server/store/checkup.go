package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Check is one thing that was looked at.
type Check struct {
	Verdict    Verdict
	Text, Hint string
}

// Verdict of a Check.
type Verdict string

const (
	CheckGood    Verdict = "ok"
	CheckUnknown Verdict = "?"
	CheckBad     Verdict = "BAD"
)

// CheckCluster looks whether a cluster can keep what must not be lost, and makes the streams
// that are missing once it can.
func CheckCluster(ctx context.Context, nc *nats.Conn, c Cluster, monitors []string) iter.Seq[Check] {
	return func(yield func(Check) bool) {
		js, err := jetstream.New(nc)
		if err == nil {
			_, err = js.AccountInfo(ctx)
		}
		if err != nil {
			yield(Check{CheckBad, "JetStream does not answer: " + err.Error(), "enable it on the nodes, and for this account"})
			return
		}
		if !yield(Check{CheckGood, "JetStream answers", ""}) {
			return
		}
		if c.Replicas < 3 && !yield(Check{CheckBad, fmt.Sprintf("%d replicas: with one node everything is gone", c.Replicas), "take three nodes, and --nats-replicas 3"}) {
			return
		}
		for _, at := range monitors {
			if !yield(checkNode(ctx, at)) {
				return
			}
		}
		if len(monitors) < c.Replicas && !yield(Check{CheckUnknown, "whether all nodes write everything to their disks at once: only their monitoring addresses say it", "give --monitor http://NODE:8222 for each, or see that their configuration has jetstream { sync_interval: always }"}) {
			return
		}
		yield(makeStreams(ctx, nc, c))
	}
}

// checkNode asks a node how it writes.
func checkNode(ctx context.Context, at string) Check {
	var says struct {
		Config struct {
			SyncAlways bool `json:"sync_always"`
		} `json:"config"`
	}
	if err := getJSON(ctx, strings.TrimSuffix(at, "/")+"/jsz?config=true", &says); err != nil {
		return Check{CheckBad, fmt.Sprintf("%s does not say how it writes: %v", at, err), "give the address of its monitoring, and let this machine reach it"}
	}
	if !says.Config.SyncAlways {
		return Check{CheckBad, at + " acknowledges what is not on its disk yet: a power cut loses it", "set jetstream { sync_interval: always } there, and restart the node"}
	}
	return Check{CheckGood, at + " writes everything to its disk at once", ""}
}

func getJSON(ctx context.Context, url string, out any) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return json.NewDecoder(http.MaxBytesReader(nil, resp.Body, 1<<20)).Decode(out)
}

// makeStreams opens the store once, which makes what is missing.
func makeStreams(ctx context.Context, nc *nats.Conn, c Cluster) Check {
	dir, err := os.MkdirTemp("", "afloat-")
	if err != nil {
		return Check{CheckBad, err.Error(), ""}
	}
	defer os.RemoveAll(dir)
	root, err := os.OpenRoot(dir)
	if err != nil {
		return Check{CheckBad, err.Error(), ""}
	}
	defer root.Close()
	before, err := streams(ctx, nc)
	if err == nil {
		_, err = Open(ctx, nc, Options{Shared: true, Replicas: c.Replicas, Bundles: root})
	}
	if err != nil {
		return Check{CheckBad, "the streams cannot be made: " + err.Error(), "let the account make streams, with room for them on as many nodes as there are replicas"}
	}
	after, err := streams(ctx, nc)
	if err != nil {
		return Check{CheckBad, err.Error(), ""}
	}
	if why := lagging(before); why != "" {
		return Check{CheckBad, why, "see to that node"}
	}
	return Check{CheckGood, fmt.Sprintf("%d streams, of which %d were missing", len(after), len(after)-len(before)), ""}
}

// Trouble says what is wrong with the cluster that has the store, "" for nothing.
func (s *Store) Trouble(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	all, err := streams(ctx, s.js.Conn())
	if err != nil {
		return "the NATS cluster does not answer: most of its nodes are down, or out of reach"
	}
	return lagging(all)
}

// A replica is away when it is silent for replicaQuiet, and behind when it lacks replicaLag entries.
const (
	replicaQuiet = 10 * time.Second
	replicaLag   = 1000
)

// lagging names the first node that does not keep up with a stream, "" for none.
func lagging(all []*jetstream.StreamInfo) string {
	for _, s := range all {
		for _, r := range cmp.Or(s.Cluster, &jetstream.ClusterInfo{}).Replicas {
			switch {
			case r.Offline || r.Active > replicaQuiet:
				return fmt.Sprintf("NATS node %s is away: the cluster may not survive the loss of another", r.Name)
			case r.Lag > replicaLag:
				return fmt.Sprintf("NATS node %s is %d entries behind in %s", r.Name, r.Lag, s.Config.Name)
			}
		}
	}
	return ""
}
