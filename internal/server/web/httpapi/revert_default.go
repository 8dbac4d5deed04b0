package httpapi

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

func (o *API) revertDefault(*http.Request, audit.Actor) (api.RevertDefault, error) {
	return api.RevertDefault{Revert: o.server.RevertDefault()}, nil
}

func (o *API) setRevertDefault(r *http.Request, who audit.Actor, req api.SetRevertDefaultRequest) (api.RevertDefault, error) {
	if !req.Revert.Valid() {
		return api.RevertDefault{}, invalidRevertChoice(req.Revert)
	}
	return api.RevertDefault{Revert: req.Revert}, o.server.SetRevertDefault(r.Context(), who, req.Revert, req.Reason)
}

// checkRevertChoice refuses a choice that is unknown, or that the verb would ignore.
func checkRevertChoice(verb api.RolloutVerb, choice api.RevertChoice) error {
	switch {
	case choice == "":
		return nil
	case !choice.Valid():
		return invalidRevertChoice(choice)
	case !verb.Halts():
		return BadRequest(errors.New("revert: allowed only for the verbs pause and abort"))
	}
	return nil
}

func invalidRevertChoice(choice api.RevertChoice) error {
	return BadRequest(fmt.Errorf("revert %.30q: expected keep or stop", choice))
}
