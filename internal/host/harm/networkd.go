package harm

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// networkdState is the part of "networkctl --json" that says what networkd has not configured itself.
// It lists no foreign rule or route if its settings keep them.
type networkdState struct {
	Interfaces []struct {
		Name, NetworkFile string
		Addresses, Routes []networkdEntry
	}
	Routes, RoutingPolicyRules []networkdEntry
}

type networkdEntry struct {
	ConfigSource                                       string
	Address, Destination                               []uint8
	DestinationPrefixLength, Priority, Protocol, Scope int
}

// foreign reports whether another program has made the entry. The kernel makes its own again.
func (e networkdEntry) foreign() bool {
	return e.ConfigSource == "foreign" && e.Protocol != unix.RTPROT_KERNEL
}

const unknownToNetworkd = "any routing rule, route or address that another program has added"

// getsNoReplies reports whether SELinux drops networkd's replies to this process, so that networkctl would wait until its
// time limit. Debian's policy runs the agent as initrc_t, and does not let networkd answer that domain.
func (h Host) getsNoReplies() bool {
	has := func(file, text string) bool {
		content, _ := safefile.Bytes(filepath.Join(h.Root, file), 4096) // both are missing without SELinux
		return strings.Contains(string(content), text)
	}
	return has("sys/fs/selinux/enforce", "1") && has("proc/self/attr/current", ":initrc_t:")
}

func (h Host) foreignToNetworkd(ctx context.Context) []string {
	if h.getsNoReplies() {
		return []string{unknownToNetworkd}
	}
	out, err := h.Ask(ctx, "networkctl", "--json=short", "--no-pager", "list")
	if err != nil {
		return []string{unknownToNetworkd}
	}
	return foreignIn(out)
}

// foreignIn describes what networkd would remove when it configures its links again. Before version 250, it does not tell.
func foreignIn(description string) (things []string) {
	var state networkdState
	if json.Unmarshal([]byte(description), &state) != nil || !strings.Contains(description, `"ConfigSource"`) {
		return []string{unknownToNetworkd}
	}
	routes, managesLinks := state.Routes, false
	for _, link := range state.Interfaces {
		if link.NetworkFile == "" {
			continue
		}
		routes, managesLinks = append(routes, link.Routes...), true
		for _, e := range link.Addresses {
			if address, _ := netip.AddrFromSlice(e.Address); e.foreign() && e.Scope < unix.RT_SCOPE_LINK {
				things = append(things, fmt.Sprintf("the address %s of %s", address, link.Name))
			}
		}
	}
	if !managesLinks {
		return nil
	}
	for _, e := range routes {
		if to, _ := netip.AddrFromSlice(e.Destination); e.foreign() && !to.IsMulticast() {
			things = append(things, fmt.Sprintf("the route to %s/%d", to, e.DestinationPrefixLength))
		}
	}
	for _, e := range state.RoutingPolicyRules {
		if e.foreign() {
			things = append(things, fmt.Sprint("the routing rule with priority ", e.Priority))
		}
	}
	return things
}
