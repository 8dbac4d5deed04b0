package attention

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// namedHosts is how many hosts the text of an alert names.
const namedHosts = 5

// Hosts are those of an alert. The zero value has none.
type Hosts struct{ IDs, Names []string }

// Add adds a host.
func (h *Hosts) Add(id fleet.HostID, name string) {
	h.IDs, h.Names = append(h.IDs, string(id)), append(h.Names, name)
}

func sortedNames(names []string) string {
	return humanize.List(slices.Sorted(slices.Values(names)), namedHosts, len(names))
}

// SharedIdentity returns the alert for hosts whose identity several machines use, or none.
func SharedIdentity(hosts Hosts) []api.Alert {
	if len(hosts.IDs) == 0 {
		return nil
	}
	a := New(reason.IdentityShared, hosts.Names[0], fmt.Sprintf(
		`several machines use the identity of %s, and none of them gets orders; run "afloat-agent join" with a join token on each copy, or switch the copies off`,
		humanize.List(hosts.Names, namedHosts, len(hosts.Names))))
	a.Host, a.Lists = hosts.Names[0], api.AlertLists{Key: a.Code, Hosts: api.HostIDs{hosts.IDs}}
	return []api.Alert{a}
}

// ForeignOrderKey returns the alert for hosts that trust a key which the server lacks, or none.
func ForeignOrderKey(hosts Hosts, keysFile string) []api.Alert {
	if len(hosts.IDs) == 0 {
		return nil
	}
	a := New(reason.OrderKeyUnknown, "", fmt.Sprintf(
		"the server lacks the order key of %s, so they refuse all orders; after a restore, copy the newest %s into the state directory", sortedNames(hosts.Names), keysFile))
	a.Lists = api.AlertLists{Key: a.Code, Hosts: api.HostIDs{hosts.IDs}}
	return []api.Alert{a}
}

// UnknownMachines returns the alert for machines that are not enrolled, or none. more is set if the
// names are not all, and limited if the reader may not admit hosts.
func UnknownMachines(names []string, more, limited bool) []api.Alert {
	n := len(names)
	if n == 0 {
		return nil
	}
	count := humanize.Count(n, "running machine")
	if more {
		count = "more than " + count
	}
	a := New(reason.HostUnknown, "", fmt.Sprintf("%s %s no updates: %s; ", count, humanize.Plural(n, "is not enrolled, and gets", "are not enrolled, and get"), humanize.List(names, namedHosts, n)))
	if limited {
		a.Text, a.Do = a.Text+`ask an administrator to run "afloat host unknown"`, "afloat host list"
	} else {
		a.Text += `run "afloat host admit" or "afloat host revoke"`
	}
	return []api.Alert{a}
}

// CutOff is for the last hosts of a token, which timed out together without announcing a shutdown.
func CutOff(token string, hosts Hosts) api.Alert {
	a := New(reason.HostsCutOff, "", fmt.Sprintf(
		`the last %d hosts of token %s went offline without shutting down, and were removed: %s; if they still run, repair their network, and they return by themselves; `+
			`otherwise run "afloat host revoke %s --same-token --keep-token"`, len(hosts.IDs), token, sortedNames(hosts.Names), slices.Min(hosts.IDs)))
	a.Lists.Key = a.Code + "/" + token
	return a
}

// JoinRefused is for a token with which new machines have recently failed to join.
func JoinRefused(token string, why error) api.Alert {
	return New(reason.JoinRefused, "", fmt.Sprintf("new machines cannot join with token %s, and get no updates: %v; give them a new token", token, why))
}

// KeysNotRetired is for a rotation of the server's keys that was never finished.
func KeysNotRetired(rotated time.Time) api.Alert {
	return New(reason.KeysNotRetired, "", fmt.Sprintf(`the server's keys were rotated on %s, but it still accepts the old ones; run "afloat server retire-keys"`, humanize.Date(rotated)))
}

// Expiring is for one kind of credential. command replaces it.
func Expiring(kind, text, command string) api.Alert {
	a := New(reason.CredentialExpiring, "", text)
	a.Do, a.Lists.Key = command, "expiry-"+kind
	return a
}
