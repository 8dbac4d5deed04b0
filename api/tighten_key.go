package api

import "context"

// TightenKey ends the wider rights of a key that an earlier release created: see [Key.Legacy].
// key is its ID or name.
func (c *Client) TightenKey(ctx context.Context, key string) (Key, error) {
	return post[Key](ctx, c, resourcePath(PathAccess, key)+"/tighten", ActionRequest{})
}

// PathTightenSocketUsers is the path of [Client.TightenSocketUsers].
const PathTightenSocketUsers = "/v1/socket-users/tighten"

// TightenSocketUsers ends the wider rights of the users of the server's socket: see [Diagnostics.LegacySocketUsers].
func (c *Client) TightenSocketUsers(ctx context.Context) error {
	_, err := post[struct{}](ctx, c, PathTightenSocketUsers, ActionRequest{})
	return err
}
