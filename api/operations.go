package api

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Status returns a summary of the server and its cluster.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, PathStatus, nil)
}

// Overview returns the state of the fleet and what requires an operator's attention.
func (c *Client) Overview(ctx context.Context) (Overview, error) {
	return get[Overview](ctx, c, PathNow, nil)
}

// Diagnostics returns measurements of the server and its machine.
func (c *Client) Diagnostics(ctx context.Context) (Diagnostics, error) {
	return get[Diagnostics](ctx, c, PathVitals, nil)
}

// StopAll sets the emergency stop: no host starts a new action until [Client.ResumeAll].
// Check the result, because the stop may not have reached all hosts, servers or shards.
func (c *Client) StopAll(ctx context.Context, reason string) (StopResult, error) {
	return post[StopResult](ctx, c, PathStop, StopRequest{Reason: reason})
}

// ResumeAll lifts the emergency stop.
func (c *Client) ResumeAll(ctx context.Context, reason string) (StopResult, error) {
	return post[StopResult](ctx, c, PathResume, StopRequest{Reason: reason})
}

// ForgetShard makes budgets ignore an unreachable shard until it returns.
func (c *Client) ForgetShard(ctx context.Context, name, reason string) error {
	return c.postID(ctx, PathShardForget, name, reason)
}

// Hosts returns the hosts that match a label selector, such as "service=web,zone!=a".
// An empty selector matches all hosts.
func (c *Client) Hosts(ctx context.Context, selector string) ([]Host, error) {
	return get[[]Host](ctx, c, PathHosts, url.Values{"select": {selector}})
}

// ExplainHost returns a host, given by ID or name, with its desired state and what it is waiting for.
func (c *Client) ExplainHost(ctx context.Context, host string) (Explanation, error) {
	return get[Explanation](ctx, c, PathExplain, url.Values{"id": {host}})
}

// SetMode sets the mode of hosts.
func (c *Client) SetMode(ctx context.Context, req SetModeRequest) (ChangedHosts, error) {
	return post[ChangedHosts](ctx, c, PathHostMode, req)
}

// LabelHosts changes the labels of hosts.
func (c *Client) LabelHosts(ctx context.Context, req LabelRequest) (ChangedHosts, error) {
	return post[ChangedHosts](ctx, c, PathHostLabel, req)
}

// RevokeHost revokes a host's credentials and closes its connection.
func (c *Client) RevokeHost(ctx context.Context, req RevokeHostRequest) (RevokeHostResult, error) {
	return post[RevokeHostResult](ctx, c, PathHostRevoke, req)
}

// ReleaseHost ends the quarantine of a host, given by ID or name, or frees its FleetLock slot.
func (c *Client) ReleaseHost(ctx context.Context, host, reason string) error {
	return c.postID(ctx, PathHostRelease, host, reason)
}

// RebootDebts returns the hosts that are due a reboot, the oldest debt first.
func (c *Client) RebootDebts(ctx context.Context) ([]RebootDebt, error) {
	return get[[]RebootDebt](ctx, c, PathDebts, nil)
}

// ActionDurations returns how long actions have taken, by action and class of hardware.
func (c *Client) ActionDurations(ctx context.Context) ([]ActionDurations, error) {
	return get[[]ActionDurations](ctx, c, PathTook, nil)
}

// StartRollout starts a rollout and returns without waiting for it. See [Client.WatchRollout].
func (c *Client) StartRollout(ctx context.Context, req StartRolloutRequest) (Rollout, error) {
	return post[Rollout](ctx, c, PathRollouts, req)
}

// CheckPolicy returns what is known to be in the way of a rollout. It changes nothing.
func (c *Client) CheckPolicy(ctx context.Context, req StartRolloutRequest) (PolicyCheck, error) {
	return post[PolicyCheck](ctx, c, PathCheck, req)
}

// ControlRollout pauses, resumes, aborts or reverts a rollout.
func (c *Client) ControlRollout(ctx context.Context, req ControlRolloutRequest) (Rollout, error) {
	return post[Rollout](ctx, c, PathRolloutDo, req)
}

// Rollouts returns the active rollouts, the oldest first, and then the ended ones, the newest first.
// It omits those that [Client.RetiredRollouts] returns.
func (c *Client) Rollouts(ctx context.Context) ([]Rollout, error) {
	return get[[]Rollout](ctx, c, PathRollouts, nil)
}

// RetiredRollouts returns a page of archived rollouts. Pass 0 for the first page, and then
// [RetiredPage.Next].
func (c *Client) RetiredRollouts(ctx context.Context, before uint64) (RetiredPage, error) {
	return get[RetiredPage](ctx, c, PathRetired, url.Values{"before": {strconv.FormatUint(before, 10)}})
}

// Rollout returns a rollout, given by ID or name, with all its hosts.
func (c *Client) Rollout(ctx context.Context, id string) (RolloutDetail, error) {
	return c.RolloutChanges(ctx, id, 0)
}

// RolloutChanges is like [Client.Rollout], but lists only the hosts that have changed since the
// response that carried the cursor.
func (c *Client) RolloutChanges(ctx context.Context, id string, cursor uint64) (RolloutDetail, error) {
	return get[RolloutDetail](ctx, c, PathRollout, url.Values{"id": {id}, "cursor": {strconv.FormatUint(cursor, 10)}})
}

// Evidence returns the data behind the gate's verdict on a rollout, given by ID or name.
func (c *Client) Evidence(ctx context.Context, id string) (Evidence, error) {
	return get[Evidence](ctx, c, PathEvidence, url.Values{"id": {id}})
}

// Bundles returns the catalog.
func (c *Client) Bundles(ctx context.Context) ([]Bundle, error) {
	return get[[]Bundle](ctx, c, PathBundles, nil)
}

// AddBundle adds a bundle file to the catalog.
func (c *Client) AddBundle(ctx context.Context, file []byte) (Bundle, error) {
	return upload[Bundle](ctx, c, PathBundles, nil, file)
}

// WithdrawBundle permanently withdraws a bundle, given by digest or name.
func (c *Client) WithdrawBundle(ctx context.Context, bundle, reason string) (Bundle, error) {
	return post[Bundle](ctx, c, PathWithdraw, IDRequest{ID: bundle, Reason: reason})
}

// AllowTarget allows a reverted bundle, or another reverted target, to be rolled out again.
func (c *Client) AllowTarget(ctx context.Context, target, reason string) error {
	return c.postID(ctx, PathAllow, target, reason)
}

// AddWithdrawals uploads a publisher's signed list of withdrawals.
func (c *Client) AddWithdrawals(ctx context.Context, file []byte) (WithdrawalList, error) {
	return upload[WithdrawalList](ctx, c, PathWithdrawals, nil, file)
}

// HostGroups groups the hosts that match a label selector by what they run, the largest group first.
func (c *Client) HostGroups(ctx context.Context, selector string) ([]HostGroup, error) {
	return get[[]HostGroup](ctx, c, PathRunning, url.Values{"select": {selector}})
}

// Exposure returns which hosts were exposed to a CVE, and until when. An empty selector means the
// hosts of the rollouts for that CVE.
func (c *Client) Exposure(ctx context.Context, cve, selector string) (Exposure, error) {
	return get[Exposure](ctx, c, PathExposure, url.Values{"cve": {cve}, "select": {selector}})
}

// UploadCVEData uploads a file written by afloat cve update. Unless replace is set, the server
// rejects a file that lacks data that it already has.
func (c *Client) UploadCVEData(ctx context.Context, file []byte, replace bool) (CVEData, error) {
	return upload[CVEData](ctx, c, PathCVEs, url.Values{"replace": {strconv.FormatBool(replace)}}, file)
}

// Tokens returns the join tokens.
func (c *Client) Tokens(ctx context.Context) ([]Token, error) {
	return get[[]Token](ctx, c, PathTokens, nil)
}

// CreateToken creates a join token.
func (c *Client) CreateToken(ctx context.Context, req CreateTokenRequest) (CreatedToken, error) {
	return post[CreatedToken](ctx, c, PathTokens, req)
}

// RevokeToken revokes a join token. Hosts that joined with it stay enrolled.
func (c *Client) RevokeToken(ctx context.Context, id string) error {
	return c.postID(ctx, PathTokenRevoke, id, "")
}

// Keys returns the API keys.
func (c *Client) Keys(ctx context.Context) ([]Key, error) {
	return get[[]Key](ctx, c, PathAccess, nil)
}

// CreateKey creates an API key.
func (c *Client) CreateKey(ctx context.Context, req CreateKeyRequest) (CreatedKey, error) {
	return post[CreatedKey](ctx, c, PathAccess, req)
}

// RevokeKey revokes an API key, given by ID or name.
func (c *Client) RevokeKey(ctx context.Context, key string) error {
	return c.postID(ctx, PathAccessEnd, key, "")
}

// CreateSignInLink returns a link that signs a browser in to the web UI as the caller.
func (c *Client) CreateSignInLink(ctx context.Context) (SignInLink, error) {
	return post[SignInLink](ctx, c, PathSignIn, struct{}{})
}

// SignOut ends all of a person's web UI sessions.
func (c *Client) SignOut(ctx context.Context, person string) error {
	return c.postID(ctx, PathSignOut, person, "")
}

// Audit returns the next page of audit records whose Seq is greater than after.
func (c *Client) Audit(ctx context.Context, after uint64) (AuditPage, error) {
	return get[AuditPage](ctx, c, PathAudit, url.Values{"after": {strconv.FormatUint(after, 10)}})
}

// AuditSince is [Client.Audit] without the records that are older than since. Servers that predate
// it return those too.
func (c *Client) AuditSince(ctx context.Context, after uint64, since time.Time) (AuditPage, error) {
	return c.AuditBetween(ctx, after, since, time.Time{})
}

// AuditBetween is [Client.AuditSince] without the records from until on. A zero time leaves that end
// of the period open. Servers that predate it return those records too.
func (c *Client) AuditBetween(ctx context.Context, after uint64, since, until time.Time) (AuditPage, error) {
	query := url.Values{"after": {strconv.FormatUint(after, 10)}, "since": {since.UTC().Format(time.RFC3339Nano)}}
	if until = until.UTC(); !until.IsZero() && until.Year() <= 9999 { // RFC 3339 has no later year
		query.Set("until", until.Format(time.RFC3339Nano))
	}
	return get[AuditPage](ctx, c, PathAudit, query)
}

// AuditHead returns the signed end of the audit log's hash chain.
func (c *Client) AuditHead(ctx context.Context) (AuditHead, error) {
	return get[AuditHead](ctx, c, PathAuditHead, nil)
}

// Backup writes an encrypted backup of the server's state to w. The backup is streamed, so
// [Client.MaxResponseBytes] does not apply. After an error, discard what was written.
func (c *Client) Backup(ctx context.Context, req BackupRequest, w io.Writer) error {
	r, err := jsonRequest(PathBackup, req)
	if err != nil {
		return c.wrap(err)
	}
	return c.download(ctx, r, w)
}

// BundleFile writes a signed bundle of the catalog to w.
func (c *Client) BundleFile(ctx context.Context, digest Digest, w io.Writer) error {
	return c.download(ctx, request{method: http.MethodGet, path: PathBundles + "/" + url.PathEscape(string(digest)) + "/file"}, w)
}

// CVEFile writes the server's CVE data to w, in the format of "afloat cve update".
func (c *Client) CVEFile(ctx context.Context, w io.Writer) error {
	return c.download(ctx, request{method: http.MethodGet, path: PathCVEs}, w)
}

func (c *Client) download(ctx context.Context, r request, w io.Writer) error {
	body, err := c.open(ctx, r)
	if err != nil {
		return c.wrap(err)
	}
	defer body.Close()
	_, err = io.Copy(w, body)
	return c.wrap(err)
}

// IDRequest names the object of an operation that needs no other arguments.
type IDRequest struct {
	// ID is the object's ID, or its name where the operation accepts one.
	ID string `json:"id"`
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}

func (c *Client) postID(ctx context.Context, path, id, reason string) error {
	_, err := post[struct{}](ctx, c, path, IDRequest{ID: id, Reason: reason})
	return err
}
