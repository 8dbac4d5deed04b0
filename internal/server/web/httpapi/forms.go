package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// The web UI's forms call these handlers. They check the caller's scope; the caller checks the role.

// CreateToken creates a join token.
func (o *API) CreateToken(r *http.Request, who audit.Actor, req api.CreateTokenRequest) (api.CreatedToken, error) {
	if err := Unlimited(r); err != nil {
		return api.CreatedToken{}, err
	}
	return o.newToken(r, who, req)
}

// Keys lists the API keys, the newest first.
func (o *API) Keys(r *http.Request, who audit.Actor) ([]api.Key, error) { return o.access(r, who) }

// CreateKey creates an API key, for a user who signed in with a link from the server's socket.
func (o *API) CreateKey(r *http.Request, who audit.Actor, req api.CreateKeyRequest) (api.CreatedKey, error) {
	if who.UID == nil {
		return api.CreatedKey{}, outside("permission denied: a key would outlive your sign-in, so it must be created from the server", `run "afloat access create" on the server`)
	}
	return o.newAccess(r, who, req)
}

// SetHostMode sets the mode of the selected hosts.
func (o *API) SetHostMode(r *http.Request, who audit.Actor, req api.SetModeRequest) (api.ChangedHosts, error) {
	return o.hostMode(r, who, req)
}

// LabelHosts changes the labels of the selected hosts.
func (o *API) LabelHosts(r *http.Request, who audit.Actor, req api.LabelRequest) (api.ChangedHosts, error) {
	if err := Unlimited(r); err != nil {
		return api.ChangedHosts{}, err
	}
	return o.hostLabel(r, who, req)
}
