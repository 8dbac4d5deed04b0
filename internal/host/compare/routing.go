package compare

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// The positions of fields in struct rtmsg. struct fib_rule_hdr has its action in place of the type.
const (
	atFamily, atDestinationBits, atSourceBits = 0, 1, 2
	atTable, atProtocol, atType, atFlags      = 4, 5, 7, 8
)

// routing returns the routes and rules that somebody has configured. Those of the kernel, of DHCP
// clients, of router advertisements and of routing daemons follow the network, and change by themselves.
func (h *Host) routing(context.Context) (all []Entry, err error) {
	l, err := readLinks(h.Root)
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	collect := func(entryOf func(message, links) (Entry, bool)) func(message) {
		return func(m message) {
			// More than maxEntries, so that new entries do not push old ones out of a later look.
			if e, ok := entryOf(m, l); ok && !known[e.Name] && len(all) < 10*maxEntries {
				known[e.Name], all = true, append(all, e)
			}
		}
	}
	if err := dump(unix.RTM_GETRULE, collect(ruleOf)); err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return nil, fmt.Errorf("list routing rules: %w", err)
	}
	if err := dump(unix.RTM_GETROUTE, collect(routeOf)); err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	return all, nil
}

func configured(protocol byte) bool {
	return protocol == unix.RTPROT_UNSPEC || protocol == unix.RTPROT_BOOT || protocol == unix.RTPROT_STATIC
}

// prefix returns an attribute as a network. Without the attribute, that is all addresses.
func (m message) prefix(kind uint16, bits byte) netip.Prefix {
	addr, ok := netip.AddrFromSlice(m.attribute(kind))
	if !ok && m.head[atFamily] == unix.AF_INET6 {
		addr = netip.IPv6Unspecified()
	} else if !ok {
		addr = netip.IPv4Unspecified()
	}
	return netip.PrefixFrom(addr, int(bits))
}

// table returns the suffix that names a route's or a rule's table. The main table has none.
func (m message) table() string {
	if n := cmp.Or(m.number(unix.RTA_TABLE), uint32(m.head[atTable])); n != unix.RT_TABLE_MAIN && n != 0 {
		return fmt.Sprintf(",table=%d", n)
	}
	return ""
}

// routeOf names a route by its destination and table. Its gateway and metric may change with a lease.
func routeOf(m message, l links) (Entry, bool) {
	to := m.prefix(unix.RTA_DST, m.head[atDestinationBits])
	cached := binary.NativeEndian.Uint32(m.head[atFlags:])&unix.RTM_F_CLONED != 0 // a path MTU or a redirect, which expires
	if cached || !configured(m.head[atProtocol]) || to.Addr().IsMulticast() || to.Addr().Is6() && to.Addr().IsLinkLocalUnicast() {
		return Entry{}, false
	}
	index := int(m.number(unix.RTA_OIF))
	e := Entry{Kind: Route, Name: "route:" + to.String() + m.table(), Device: l.virtual(index), Group: fmt.Sprint(index, to.Bits(), m.table())}
	if source, ok := netip.AddrFromSlice(m.attribute(unix.RTA_PREFSRC)); ok {
		e.Address = source.String()
	}
	// The route to one container or guest is not expected back, even if its interface is.
	e.ThisBoot = to.IsSingleIP() && e.Device != Device{}
	return e, true
}

// ruleOf names a rule by what it selects and does. Its priority changes when it is added again.
func ruleOf(m message, l links) (Entry, bool) {
	if protocol := m.attribute(unix.FRA_PROTOCOL); len(protocol) == 1 && !configured(protocol[0]) {
		return Entry{}, false
	}
	from, to := m.prefix(unix.FRA_SRC, m.head[atSourceBits]), m.prefix(unix.FRA_DST, m.head[atDestinationBits])
	e := Entry{Kind: Rule, Name: "rule:from=" + from.String()}
	for _, p := range []netip.Prefix{from, to} {
		if p.IsSingleIP() { // such a rule counts while the address is the host's own, and not a pod's
			e.Address = cmp.Or(e.Address, p.Addr().String())
		}
	}
	if to.Bits() > 0 {
		e.Name += ",to=" + to.String()
	}
	if mark := m.number(unix.FRA_FWMARK); mark != 0 {
		e.Name += fmt.Sprintf(",fwmark=%#x", mark)
	}
	for _, kind := range []uint16{unix.FRA_IIFNAME, unix.FRA_OIFNAME} {
		name := strings.TrimRight(string(m.attribute(kind)), "\x00")
		if name == "" {
			continue
		}
		e.Name, e.Device = e.Name+",dev="+name, Device{Name: name}
		for index := range l.names {
			if l.names[index] == name {
				e.Device = l.virtual(index)
			}
		}
	}
	if e.Name += m.table(); m.head[atType] != unix.FR_ACT_TO_TBL {
		e.Name += fmt.Sprintf(",action=%d", m.head[atType])
	}
	return e, true
}

// onDemandForwarders are the directories of programs that turn forwarding on with their first container or guest.
var onDemandForwarders = []string{"run/containers", "run/libvirt", "run/lxc", "run/containerd"}

// forwarding returns the address families that the host forwards.
func (h *Host) forwarding(context.Context) (all []Entry, err error) {
	onDemand := slices.ContainsFunc(onDemandForwarders, h.has)
	for _, family := range []struct{ name, file string }{{"ipv4", "ipv4/ip_forward"}, {"ipv6", "ipv6/conf/all/forwarding"}} {
		value, _ := safefile.ReadFile(filepath.Join(h.Root, "proc/sys/net", family.file)) // absent without IPv6
		if text := strings.TrimSpace(string(value)); text != "" && text != "0" {
			all = append(all, Entry{Kind: Forwarding, Name: "forwarding:" + family.name, ThisBoot: onDemand})
		}
	}
	return all, nil
}

func (h *Host) has(name string) bool {
	_, err := os.Stat(filepath.Join(h.Root, name))
	return err == nil
}
