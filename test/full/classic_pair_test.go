package full

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// pairSetup makes a host one of a pair. Its drain stops keepalived, which hands the address over.
const pairSetup = `cat >/etc/keepalived/keepalived.conf <<END
vrrp_instance shop {
 state BACKUP
 nopreempt
 interface lb1
 virtual_router_id 1
 priority 200
 virtual_ipaddress {
  %s
 }
}
END
sed -i 's|^rotation:.*|rotation: {units: [keepalived.service]}|' /etc/afloat/agent.yaml
mkdir -p /etc/afloat/active.d
cat >/etc/afloat/active.d/address <<'END'
#!/bin/sh
addresses=$(ip -o address show to %[1]s) || exit 126
[ -n "$addresses" ]
END
chmod 755 /etc/afloat/active.d/address
systemctl restart keepalived afloat-agent`

// answerOf returns the body of a successful response, or "".
func answerOf(url string) string {
	client := http.Client{Timeout: 900 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}} // before TCP retransmits
	resp, err := client.Get(url)
	if err != nil {
		return ""
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

// follow asks url every 20 ms while do runs. It returns each change of the answer, and the longest time without one.
func (f *fleet) follow(url string, do func()) (answers []string, gap time.Duration) {
	ctx, stop := context.WithCancel(f.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var mu sync.Mutex // guards last and the results
	last := time.Now()
	ask := func() bool {
		answer := answerOf(url)
		mu.Lock()
		defer mu.Unlock()
		if answer != "" {
			answers, gap, last = slices.Compact(append(answers, answer)), max(gap, time.Since(last)), time.Now()
		}
		return answer != ""
	}
	running.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			running.Go(func() { ask() })
		}
	})
	do()
	polltest.Until(f, "the address answers", ask)
	stop()
	running.Wait()
	return answers, gap
}

// TestClassicPair updates a keepalived pair, and follows which host and version answer at its address.
func TestClassicPair(t *testing.T) {
	t.Parallel()
	f := classicFleet(t, 2, "--label=pair=a", "--label=h1:role=passive", "--label=h2:role=active")
	b := f.newBalancer(1)
	address := b.subnet + "100"
	url := b.relay(address + ":8000")
	shop := func(version string) string { return f.shop(version, `return 200 '$hostname %s';`) }
	a := f.newArchive()
	a.install(shop("1.0.1"))
	for _, h := range f.Hosts() {
		f.installDebian(h, "keepalived")
		f.script(h, fmt.Sprintf(pairSetup, address))
		polltest.Until(f, "h1 has the address", func() bool { return answerOf(url) == "h1 1.0.1" })
	}
	// The control goes by labels, which describe the pair as it was before the last move.
	for _, c := range []struct{ name, version, order, want string }{
		{"first", "1.0.2", "host.role", "h1 1.0.1, h2 1.0.2"},
		{"second", "1.0.3", "host.role", "h2 1.0.2, h1 1.0.3"},
		{"control-by-label", "1.0.4", "role", "h1 1.0.3, h2 1.0.3, h1 1.0.4"},
	} {
		a.offer(c.version, shop)
		answers, gap := f.follow(url, func() {
			f.untilRollout(time.Minute, f.rollWithin(c.name, "budgets: [{groupBy: pair, order: "+c.order+"}]"), complete)
		})
		fmt.Printf("classic: pair, %s: moves of the address: %d; longest gap: %s\n", c.name, len(answers)-1, gap.Round(time.Millisecond))
		if got := strings.Join(answers, ", "); got != c.want {
			t.Errorf("%s: the address answered %s; want %s", c.name, got, c.want)
		}
	}
}
