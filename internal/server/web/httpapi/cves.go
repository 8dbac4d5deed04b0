package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server"
)

// addCVEs takes an afloat-cve file as the request's body.
func (o *API) addCVEs(r *http.Request, who audit.Actor) (api.CVEData, error) {
	file, err := io.ReadAll(io.LimitReader(r.Body, cve.MaxFile+1))
	if err != nil {
		return api.CVEData{}, BadRequest(err)
	}
	d, err := cve.Read(bytes.NewReader(file))
	if err != nil {
		return api.CVEData{}, BadRequest(err)
	}
	if err := d.Loses(o.server.CVEs()); err != nil && r.URL.Query().Get("replace") != "true" {
		return api.CVEData{}, &server.RefusedError{Code: reason.OutdatedData, Reason: "cannot update the CVE data: " + err.Error(), Hint: "add --replace to use this data anyway; shields may be removed as a result"}
	}
	return api.CVEData{Date: d.Date, CVEs: len(d.Records), Kernels: len(d.Kernels)}, o.server.LearnCVEs(r.Context(), who, d, file)
}

func (o *API) bundleFile(r *http.Request, _ audit.Actor) (io.ReadCloser, error) {
	return o.server.OpenBundle(r.Context(), bundle.Digest(r.PathValue("digest")))
}

func (o *API) cveFile(r *http.Request, _ audit.Actor) (io.ReadCloser, error) {
	file, err := o.server.CVEFile(r.Context())
	return io.NopCloser(bytes.NewReader(file)), err
}

// exposure says who was exposed to a CVE until when.
func (o *API) exposure(r *http.Request, _ audit.Actor) (api.Exposure, error) {
	id, err := cve.ParseID(param(r, "cve", "cve"))
	if err != nil {
		return api.Exposure{}, BadRequest(err)
	}
	sel, err := fleet.ParseSelector(r.URL.Query().Get("select"))
	if err != nil {
		return api.Exposure{}, BadRequest(err)
	}
	e, err := o.server.Exposure(r.Context(), id, sel)
	if refused, ok := errors.AsType[*server.RefusedError](err); ok {
		refused.NotFound = true // the server knows nothing about the CVE
	}
	return e, err
}

// running is what the selected hosts run, for whoever judges CVEs by it.
func (o *API) running(r *http.Request, _ audit.Actor) ([]api.HostGroup, error) {
	sel, err := fleet.ParseSelector(r.URL.Query().Get("select"))
	if err != nil {
		return nil, BadRequest(err)
	}
	return o.server.Running(r.Context(), sel)
}
