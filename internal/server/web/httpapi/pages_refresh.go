package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// RefreshHosts asks the selected hosts to refresh their package lists.
func (o *API) RefreshHosts(r *http.Request, who audit.Actor, selector string) error {
	_, err := o.hostRefresh(r, who, api.RefreshHostsRequest{Select: selector})
	return err
}
