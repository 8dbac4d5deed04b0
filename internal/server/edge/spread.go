package edge

import (
	"crypto/ed25519"
	"runtime"
	"sync"
	"time"
)

const (
	// A returning host gets two to three times the processor time that it costs. That cost is mostly
	// cryptography, so it is counted in signature checks, which take longer on a slow processor.
	checksPerHost                  = 80
	minHostReserve, maxHostReserve = 6500 * time.Microsecond, 12 * time.Millisecond
	// usefulCores limits the gain from more cores: NATS verifies JWTs under one lock, and one
	// event loop takes all reports.
	usefulCores = 4
)

// ReconnectSpread returns the time over which hosts should reconnect after they lose this server.
// If it proves too short, an agent that queues in vain lengthens its own delay.
func (e *Edge) ReconnectSpread(hosts int) time.Duration {
	return reconnectSpread(hosts, runtime.GOMAXPROCS(0), e.signatureCheck)
}

func reconnectSpread(hosts, cores int, check time.Duration) time.Duration {
	reserve := min(max(checksPerHost*check, minHostReserve), maxHostReserve)
	return time.Duration(hosts) * reserve / time.Duration(min(cores, usefulCores))
}

// signatureCheckTime returns the fastest of a few checks, which other load rarely affects. A process measures it once.
var signatureCheckTime = sync.OnceValue(func() time.Duration {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, signature := ed25519.PublicKey(key[ed25519.SeedSize:]), ed25519.Sign(key, nil)
	fastest := maxHostReserve
	for range 8 {
		start := time.Now()
		if ed25519.Verify(public, nil, signature) {
			fastest = min(fastest, time.Since(start))
		}
	}
	return fastest
})
