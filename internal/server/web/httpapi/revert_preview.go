package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/view"
)

func (o *API) previewRevert(r *http.Request, who audit.Actor, req api.RevertPreviewRequest) (api.RevertPreview, error) {
	id, err := o.server.FindRolloutFor(r.Context(), r.PathValue("id"), state.Revert)
	if err != nil {
		return api.RevertPreview{}, err
	}
	p, err := o.PreviewCommand(r, who, api.ControlRolloutRequest{ID: id, Verb: api.VerbRevert, Packages: req.Packages})
	if err == nil {
		err = o.WithinRollout(r, id)
	}
	if err == nil {
		err = p.Refused
	}
	return api.RevertPreview{Rollout: id, Effects: p.Effects, Blocks: p.Blocks, Cost: p.Cost, Others: p.Others, Notes: p.Notes, Warnings: p.Warnings}, err
}

// PreviewCommand returns what a command would do to a rollout. The caller checks the key's scope.
func (o *API) PreviewCommand(r *http.Request, who audit.Actor, req api.ControlRolloutRequest) (view.Preview, error) {
	return o.server.PreviewCommand(r.Context(), who, state.Command{Verb: state.Verb(req.Verb), Rollout: req.ID, Packages: req.Packages,
		KeepsRevert: o.server.KeepsRevert(req.Verb, req.Revert), Few: limit(r) != ""})
}
