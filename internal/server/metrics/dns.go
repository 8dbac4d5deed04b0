package metrics

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// Resolver looks up names and addresses. *net.Resolver implements it.
type Resolver interface {
	LookupAddr(ctx context.Context, ip string) ([]string, error)
	LookupHost(ctx context.Context, name string) ([]string, error)
}

// Limits of the DNS lookups that match IP addresses to hosts.
const (
	dnsRefresh  = 10 * time.Minute
	dnsRetry    = time.Minute
	dnsForget   = time.Hour
	dnsBudget   = 2 * time.Second // for one round of lookups; the rest follow in the next one
	dnsParallel = 16
	// dnsMaxForward is the largest fleet whose names are all resolved to find an address that has no PTR record.
	dnsMaxForward = 2000
	dnsMaxRecords = 16
)

// dnsCache holds reverse records by IP address and forward records by name.
type dnsCache struct{ entries map[string]dnsEntry }

type dnsEntry struct {
	records []string
	expires time.Time
}

// namesOf returns the DNS names of each IP address: its PTR records, and those of hostNames that
// resolve to it.
func (c *dnsCache) namesOf(ctx context.Context, r Resolver, ips, hostNames []string) map[string][]string {
	if r == nil || len(ips) == 0 {
		return nil
	}
	if len(hostNames) > dnsMaxForward {
		hostNames = nil
	}
	c.refresh(ctx, r, slices.Concat(ips, hostNames))
	out := map[string][]string{}
	for _, ip := range ips {
		out[ip] = slices.Clone(c.entries[ip].records)
	}
	for _, name := range hostNames {
		for _, ip := range c.entries[name].records {
			out[ip] = append(out[ip], name)
		}
	}
	return out
}

// refresh looks up the keys that are new or expired, as far as dnsBudget allows. An expired entry
// stays in use while DNS fails.
func (c *dnsCache) refresh(ctx context.Context, r Resolver, keys []string) {
	now := time.Now()
	if c.entries == nil {
		c.entries = map[string]dnsEntry{}
	}
	maps.DeleteFunc(c.entries, func(_ string, e dnsEntry) bool { return now.Sub(e.expires) > dnsForget })
	keys = slices.DeleteFunc(keys, func(key string) bool { return now.Before(c.entries[key].expires) })
	slices.SortStableFunc(keys, func(a, b string) int { return c.entries[a].expires.Compare(c.entries[b].expires) })

	ctx, cancel := context.WithTimeout(ctx, dnsBudget)
	defer cancel()
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(dnsParallel)
	for _, key := range keys {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			records, err := lookup(ctx, r, key)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				c.entries[key] = dnsEntry{c.entries[key].records, now.Add(dnsRetry)}
			} else {
				c.entries[key] = dnsEntry{records, now.Add(dnsRefresh)}
			}
			return nil
		})
	}
	_ = group.Wait() // no task returns an error
}

// lookup returns the names of an IP address, or the addresses of a name.
func lookup(ctx context.Context, r Resolver, key string) (out []string, err error) {
	find := r.LookupHost
	if isIP(key) {
		find = r.LookupAddr
	}
	records, err := find(ctx, key)
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return nil, nil
	}
	for _, record := range records[:min(len(records), dnsMaxRecords)] {
		out = append(out, address(record))
	}
	return out, err
}
