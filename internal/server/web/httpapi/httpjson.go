package httpapi

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Mux is an http.ServeMux, or the recorder with which a test compares routes with the OpenAPI document.
type Mux interface {
	HandleFunc(pattern string, handler func(http.ResponseWriter, *http.Request))
}

// ErrBadRequest marks a request that cannot be read.
var ErrBadRequest = errors.New("invalid request")

// ErrTooLarge is the cause of a bad request that exceeds a size limit.
var ErrTooLarge = errors.New("too large")

// BadRequest returns an ErrBadRequest with its cause.
func BadRequest(cause error) error { return fmt.Errorf("%w: %w", ErrBadRequest, cause) }

// Read decodes one strict JSON value, or answers 400 and returns false.
func Read(w http.ResponseWriter, r *http.Request, v any) bool {
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, wire.MaxMessage))
	if err == nil {
		err = wire.Decode(data, v)
	}
	if err != nil {
		failBadRequest(w, BadRequest(err))
		return false
	}
	return true
}

// Respond writes v, or the error: a refusal with its hint, anything else
// without its details, which go to the log.
func Respond(w http.ResponseWriter, log *slog.Logger, v any, err error) {
	RespondRefusing(w, log, v, err, http.StatusForbidden)
}

// RespondRefusing is Respond with the status code to use if err is a refusal.
func RespondRefusing(w http.ResponseWriter, log *slog.Logger, v any, err error, refusal int) {
	if err == nil {
		Write(w, http.StatusOK, v)
		return
	}
	if errors.Is(err, ErrBadRequest) {
		failBadRequest(w, err)
		return
	}
	if refused, ok := errors.AsType[*server.RefusedError](err); ok {
		Write(w, refusal, api.ErrorResponse{Code: string(refused.Code), Error: refused.Reason, Hint: refused.Hint, Partial: refused.Partial})
		return
	}
	if errors.Is(err, store.ErrDeposed) {
		Fail(w, http.StatusBadGateway, reason.NoLeader, "the request was not carried out: "+store.ErrDeposed.Error(), "run the command again")
		return
	}
	if errors.Is(err, store.ErrNotFound) {
		Fail(w, http.StatusNotFound, reason.NotFound, "not found", "")
		return
	}
	log.Error("request failed", "err", err)
	Fail(w, http.StatusInternalServerError, reason.InternalError, "server error: "+humanize.FirstLine(err.Error()), `run "afloat server doctor", and read the server's log`)
}

// Fail writes an error response. hint may be empty.
func Fail(w http.ResponseWriter, status int, code reason.Code, message, hint string) {
	Write(w, status, api.ErrorResponse{Code: string(code), Error: message, Hint: hint})
}

func failBadRequest(w http.ResponseWriter, err error) {
	code := reason.InvalidRequest
	if _, over := errors.AsType[*http.MaxBytesError](err); over || errors.Is(err, ErrTooLarge) {
		code = reason.RequestTooLarge
	}
	Fail(w, http.StatusBadRequest, code, err.Error(), "")
}

// Write writes v as JSON. Errors go through Fail or Respond.
func Write(w http.ResponseWriter, status int, v any) {
	body, err := encode(v)
	if err != nil {
		http.Error(w, `{"error":"cannot encode the response","code":"server-error"}`, http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = body.WriteTo(w) // the peer may be gone: nobody is left to tell
}

// Address is the caller's, without its port.
func Address(r *http.Request) string { return quota.Address(r.RemoteAddr) }
