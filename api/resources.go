package api

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// ActionRequest is the optional body of an action on one resource.
type ActionRequest struct {
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}

// ModeRequest sets the mode of one host.
type ModeRequest struct {
	Mode Mode `json:"mode"`
}

// RevokeRequest is the optional body of a request to revoke one host.
type RevokeRequest struct {
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
	// Stolen also revokes the host's join token.
	Stolen bool `json:"stolen,omitempty"`
	// SameToken also revokes the join token and every host that joined with it.
	SameToken bool `json:"same_token,omitempty"`
	// KeepToken keeps the join token valid despite Stolen or SameToken.
	KeepToken bool `json:"keep_token,omitempty"`
}

// resourcePath returns the escaped path of one item of a collection. Dots are escaped too, so
// that no name is read as a relative path.
func resourcePath(collection, name string) string {
	return collection + "/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E")
}

// The methods below fail with a [StatusError] of status 404 if the resource does not exist.

// Host returns a host, given by ID or name.
func (c *Client) Host(ctx context.Context, host string) (Host, error) {
	return get[Host](ctx, c, resourcePath(PathHosts, host), nil)
}

// SetHostMode sets the mode of a host, given by ID or name, and returns the host.
func (c *Client) SetHostMode(ctx context.Context, host string, mode Mode) (Host, error) {
	return sendJSON[Host](ctx, c, http.MethodPut, resourcePath(PathHosts, host)+"/mode", ModeRequest{Mode: mode})
}

// LabelHost changes the labels of a host, given by ID or name, and returns the host.
func (c *Client) LabelHost(ctx context.Context, host string, change LabelChange) (Host, error) {
	return sendJSON[Host](ctx, c, http.MethodPatch, resourcePath(PathHosts, host)+"/labels", change)
}

// RolloutStatus returns a rollout, given by ID or name, without its hosts.
func (c *Client) RolloutStatus(ctx context.Context, id string) (Rollout, error) {
	return get[Rollout](ctx, c, resourcePath(PathRollouts, id)+"/status", nil)
}

// Bundle returns a catalog entry, given by digest, by a prefix of the digest's hex digits, or by name.
func (c *Client) Bundle(ctx context.Context, bundle string) (Bundle, error) {
	return get[Bundle](ctx, c, resourcePath(PathBundles, bundle)+"/info", nil)
}

// Token returns a join token, given by ID.
func (c *Client) Token(ctx context.Context, id string) (Token, error) {
	return get[Token](ctx, c, resourcePath(PathTokens, id), nil)
}

// Key returns an API key, given by ID or name.
func (c *Client) Key(ctx context.Context, key string) (Key, error) {
	return get[Key](ctx, c, resourcePath(PathAccess, key), nil)
}
