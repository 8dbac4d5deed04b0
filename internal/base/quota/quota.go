// Package quota says how much one may ask for in a time: a host, an address, or
// all strangers together. What is not used comes back with time, up to a burst
// that an honest one never needs.
package quota

import (
	"net/netip"
	"sync"
	"time"
)

// Rate is how much there is after a rest, and how much comes back in a second.
type Rate struct{ Burst, PerSecond float64 }

// Meter measures everyone by the same rate. Any goroutine may use it.
type Meter struct {
	rate Rate

	mu    sync.Mutex // guards what follows
	left  map[string]level
	swept time.Time
	kept  int // keys after the last sweep
}

type level struct {
	left float64
	at   time.Time
}

// New returns a meter on which everyone has had a rest.
func New(r Rate) *Meter { return &Meter{rate: r, left: map[string]level{}} }

const (
	// maxKeys bounds how many are told apart. Those beyond share one quota.
	maxKeys    = 1 << 16
	sweepEvery = 10 * time.Second
	// minSweep is the number of keys below which a sweep frees too little.
	minSweep = 256
)

// Take says whether who has n left, and takes it if so.
func (m *Meter) Take(who string, n float64, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	who = m.account(who, now)
	l := m.level(who, now)
	if l.left < n {
		return false
	}
	l.left -= n
	m.left[who] = l
	return true
}

// Give returns n that who was right to take.
func (m *Meter) Give(who string, n float64, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.left[who]; !known {
		return // all of it has come back already
	}
	l := m.level(who, now)
	l.left = min(m.rate.Burst, l.left+n)
	m.left[who] = l
}

func (m *Meter) level(who string, now time.Time) level {
	l, known := m.left[who]
	if !known {
		return level{left: m.rate.Burst, at: now}
	}
	if passed := now.Sub(l.at); passed > 0 {
		l.left, l.at = min(m.rate.Burst, l.left+passed.Seconds()*m.rate.PerSecond), now
	}
	return l
}

// account is the name that who is measured under.
func (m *Meter) account(who string, now time.Time) string {
	if _, known := m.left[who]; known {
		return who
	}
	// A key whose quota is full needs no entry. Sweeping after each doubling costs a constant time per key.
	if n := len(m.left); n >= max(minSweep, 2*m.kept) || n >= maxKeys && now.Sub(m.swept) >= sweepEvery {
		m.swept = now
		for k := range m.left {
			if m.level(k, now).left >= m.rate.Burst {
				delete(m.left, k)
			}
		}
		m.kept = len(m.left)
	}
	if len(m.left) < maxKeys {
		return who
	}
	return ""
}

// Address is what an address counts as: itself, or for IPv6 the /64 that one
// subscriber has. remote may have a port.
func Address(remote string) string {
	ip, err := netip.ParseAddr(remote)
	if err != nil {
		port, err := netip.ParseAddrPort(remote)
		if err != nil {
			return remote
		}
		ip = port.Addr()
	}
	ip = ip.Unmap().WithZone("")
	if ip.Is4() {
		return ip.String()
	}
	net, err := ip.Prefix(64)
	if err != nil {
		return ip.String()
	}
	return net.String()
}
