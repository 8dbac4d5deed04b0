// Package api holds the JSON types of the operator API: what the server's
// socket answers and what the command line asks. Types that already travel
// elsewhere (audit.Record, bundle.Manifest) are used as they are.
package api

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Paths of the operator API, all on the local socket.
const (
	PathStatus      = "/v1/status"
	PathNow         = "/v1/now"
	PathVitals      = "/v1/vitals"
	PathBackup      = "/v1/backup"
	PathHosts       = "/v1/hosts"
	PathHostMode    = "/v1/hosts/mode"
	PathHostRevoke  = "/v1/hosts/revoke"
	PathHostRelease = "/v1/hosts/release"
	PathHostLabel   = "/v1/hosts/label"
	PathExplain     = "/v1/hosts/explain"
	PathDebts       = "/v1/debts"
	PathTook        = "/v1/took"
	PathTokens      = "/v1/tokens"
	PathTokenRevoke = "/v1/tokens/revoke"
	PathBundles     = "/v1/bundles"
	PathWithdraw    = "/v1/bundles/withdraw"
	PathAllow       = "/v1/bundles/allow"
	PathWithdrawals = "/v1/withdrawals"
	PathRollouts    = "/v1/rollouts"
	PathEvidence    = "/v1/rollouts/evidence"
	PathCheck       = "/v1/rollouts/check"
	PathRetired     = "/v1/rollouts/retired"
	PathRollout     = "/v1/rollouts/one"
	PathRolloutDo   = "/v1/rollouts/do"
	PathAudit       = "/v1/audit"
	PathAuditHead   = "/v1/audit/head"
	PathShardForget = "/v1/shards/forget"
	PathStop        = "/v1/stop"
	PathResume      = "/v1/resume"
	PathSignIn      = "/v1/sign-in"
	PathSignOut     = "/v1/sign-out"
	PathAccess      = "/v1/access"
	PathAccessEnd   = "/v1/access/revoke"
	PathRunning     = "/v1/running"
	PathExposure    = "/v1/exposure"
	PathCVEs        = "/v1/cves"
)

// Error is every answer that is not a success.
type Error struct {
	Error string `json:"error"`
	Hint  string `json:"hint,omitempty"`
	// Partial is set if a part of the request was carried out. Error says which.
	Partial bool `json:"partial,omitempty"`
}

// SignIn is a link that signs its holder in with a browser, once.
type SignIn struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
}

// Status is the server in a few lines.
type Status struct {
	Version   string   `json:"version"`
	Epoch     uint64   `json:"epoch"`
	CAHash    string   `json:"ca_hash"`
	HTTPS     []string `json:"https"` // URLs under which hosts reach the server
	NATS      []string `json:"nats"`
	Hosts     int      `json:"hosts"`
	Connected int      `json:"connected"`
	// Beats is how many heartbeats this leader has taken.
	Beats uint64 `json:"beats,omitempty"`
	// Held is why the server decides nothing now, "" when it does.
	Held string `json:"held,omitempty"`
	// Stopped says by whose order nothing new happens anywhere, "" if none.
	Stopped string `json:"stopped,omitempty"`
	// Shortfalls are the rollouts that ended without some of their hosts.
	Shortfalls []Shortfall `json:"shortfalls,omitempty"`
	// Leader is the node that decides, and Servers are all of the cluster, none for a server that is alone.
	Leader  string `json:"leader,omitempty"`
	Servers []Peer `json:"servers,omitempty"`
	// Cluster says what is wrong with the NATS cluster, "" for nothing.
	Cluster string `json:"cluster,omitempty"`
	// Shards are the parts of the fleet, none for a fleet in one piece.
	Shards []Shard `json:"shards,omitempty"`
}

// Shard is one part of a fleet, with a leader of its own.
type Shard struct {
	Name  string `json:"name"`
	URL   string `json:"url"`
	Hosts int    `json:"hosts"`
	Own   bool   `json:"own,omitempty"` // it is the one that answers
	// Trouble says why rollouts cannot go by its word, "" if they can.
	Trouble string `json:"trouble,omitempty"`
}

// Backup asks for everything that the server keeps, encrypted to an X25519 key (PKIX, DER).
type Backup struct {
	To []byte `json:"to"`
}

// Peer is one server of a cluster, as it says of itself.
type Peer struct {
	Node      string   `json:"node"`
	HTTPS     []string `json:"https"`
	NATS      []string `json:"nats"`
	Connected int      `json:"connected"` // hosts
	Version   string   `json:"version"`
	// Gateway selects the hosts that it is there for, "" for a server that may lead.
	Gateway string `json:"gateway,omitempty"`
	// Away: the others have not heard of it for some seconds.
	Away bool `json:"away,omitempty"`
	// Provider: it has one, by which it would replace machines.
	Provider bool `json:"provider,omitempty"`
}

// Host is one enrolled host.
type Host struct {
	ID     fleet.HostID `json:"id"`
	Name   string       `json:"name"`
	Labels fleet.Labels `json:"labels"` // bound by token or admin; Report.Labels are what it says of itself
	// Mode that the server raises the host to; Report.Mode is what it does.
	Mode   fleet.Mode `json:"mode"`
	Joined time.Time  `json:"joined"`
	Seen   time.Time  `json:"seen,omitzero"`
	// Silent: it was not heard of for two minutes, or never.
	Silent bool         `json:"silent"`
	Report *wire.Report `json:"report,omitempty"`
	// Patches are the names of the patch sets of Report.Live, in its order.
	Patches []string `json:"patches,omitempty"`
	// Action is what the host is ordered to do while its phase is "rebooting".
	Action wire.Action `json:"action,omitempty"`
}

// Patch is what people call the host's i-th live patch.
func (h Host) Patch(i int) string {
	if i < len(h.Patches) {
		return h.Patches[i]
	}
	return h.Report.Live[i].Name // an earlier server names none
}

// HostMode asks to set the mode of the selected hosts.
type HostMode struct {
	Select string     `json:"select"`
	Mode   fleet.Mode `json:"mode"`
}

// Brake asks to stop everything, or to lift that.
type Brake struct {
	Reason string `json:"reason"`
}

// Braked answers Brake.
type Braked struct {
	Told int `json:"told"` // hosts that have heard of it
	Of   int `json:"of"`   // those with an agent
	// Silent names the first of those that have not.
	Silent []string `json:"silent,omitempty"`
	// Shards are those of the fleet that have not followed.
	Shards []string `json:"shards,omitempty"`
	// Unshared: another server that takes the lead may not know of it.
	Unshared bool `json:"unshared,omitempty"`
	// Unsaved says why a restart of the server would undo it, "" if it would not.
	Unsaved string `json:"unsaved,omitempty"`
}

// HostLabel asks to bind labels to the selected hosts, or to the one named.
type HostLabel struct {
	Host   string `json:"host,omitempty"`
	Select string `json:"select,omitempty"`
	Labelling
}

// Labelling says what hosts are to be selected by from now on.
type Labelling struct {
	Set    fleet.Labels `json:"set,omitempty"`
	Remove []string     `json:"remove,omitempty"` // keys
	// Accept are keys whose values are taken from what each host says of itself.
	Accept []string `json:"accept,omitempty"`
}

// HostRevoke asks to revoke a host. SameToken also revokes every host that joined with its token.
// With Stolen or SameToken the token is revoked too, unless KeepToken is set.
type HostRevoke struct {
	ID        string `json:"id"`
	Reason    string `json:"reason,omitempty"`
	KeepToken bool   `json:"keep_token,omitempty"`
	SameToken bool   `json:"same_token,omitempty"`
	Stolen    bool   `json:"stolen,omitempty"`
}

// HostRevoked answers HostRevoke. Token is the one that was revoked too, "" for none.
type HostRevoked struct {
	Token string         `json:"token,omitempty"`
	Host  fleet.HostID   `json:"host"`
	Also  []fleet.HostID `json:"also,omitempty"` // revoked with it
	Left  []fleet.HostID `json:"left,omitempty"` // let in by the same token, and still here
}

// Changed answers HostMode and HostLabel.
type Changed struct {
	Hosts []fleet.HostID `json:"hosts"`
}

// Named asks for something to be done to one thing, with the reason for the audit.
type Named struct {
	ID     string `json:"id"`
	Reason string `json:"reason,omitempty"`
}

// NewToken asks for a join token.
type NewToken struct {
	TTLSeconds int64        `json:"ttl_s,omitempty"` // 0: one hour
	Uses       int          `json:"uses,omitempty"`  // 0: one
	Mode       fleet.Mode   `json:"mode,omitempty"`  // "": observe
	Labels     fleet.Labels `json:"labels,omitempty"`
	Claims     []string     `json:"claims,omitempty"` // label keys that the hosts name themselves when they join
}

// TokenMade answers NewToken. Token is the only place where the secret is ever shown.
type TokenMade struct {
	ID      string    `json:"id"`
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
	Server  string    `json:"server"` // URL for afloat-agent join
	Join    string    `json:"join"`   // the whole command
}

// Token is a join token without its secret.
type Token struct {
	ID      string         `json:"id"`
	State   string         `json:"state"` // valid, used up, expired or revoked
	Created time.Time      `json:"created"`
	Expires time.Time      `json:"expires"`
	Uses    int            `json:"uses"`
	Mode    fleet.Mode     `json:"mode"`
	Labels  fleet.Labels   `json:"labels,omitempty"`
	Claims  []string       `json:"claims,omitempty"`
	By      string         `json:"by"`
	Hosts   []fleet.HostID `json:"hosts"` // that redeemed it
}

// Bundle is one entry of the catalog.
type Bundle struct {
	// Shards are those that a withdrawal has not reached, in the answer to it.
	Shards []string `json:"shards,omitempty"`

	Digest    bundle.Digest   `json:"digest"`
	State     string          `json:"state"` // present, reverted or withdrawn
	Size      int64           `json:"size"`
	Signer    string          `json:"signer,omitempty"`
	Added     time.Time       `json:"added"`
	By        string          `json:"by"`
	Withdrawn time.Time       `json:"withdrawn,omitzero"`
	Reason    string          `json:"reason,omitempty"`
	Manifest  bundle.Manifest `json:"manifest"`
}

// AuditHead is the end of the chain in a line, signed by the server.
type AuditHead struct {
	Head string `json:"head"`
}

// AuditPage is a part of the audit chain.
type AuditPage struct {
	Records []audit.Record `json:"records"`
}

// Withdrawals is a publisher's list that the server took.
type Withdrawals struct {
	Publisher string        `json:"publisher"`
	Counter   uint64        `json:"counter"`
	Digest    bundle.Digest `json:"digest"`
	// Withdrawn is how many bundles of the catalog it withdrew.
	Withdrawn int `json:"withdrawn"`
}
