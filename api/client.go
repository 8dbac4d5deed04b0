package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// DefaultMaxResponseBytes is the default of [Client.MaxResponseBytes]. The largest responses are
// the host list of a large fleet and the bundle catalog.
const DefaultMaxResponseBytes = 1 << 30

const (
	maxErrorBytes = 1 << 20
	// A cluster responds with status 503 while it elects a leader.
	electionTimeout = 15 * time.Second
	electionPoll    = 500 * time.Millisecond
)

// Client calls the API of an afloat server. Create one with [NewSocketClient] or [NewHTTPSClient],
// and set its fields before the first call. It is safe for concurrent use and keeps no
// connections open, so it needs no closing.
//
// A call that gets status 503, as during a leader election, is retried for up to 15 seconds.
// There is no other timeout on responses: use the context.
type Client struct {
	// MaxResponseBytes limits the size of a JSON response. Zero means [DefaultMaxResponseBytes].
	MaxResponseBytes int64
	// WrapError, if set, is applied to the error of each failed request. It lets a program add
	// its own advice in one place.
	WrapError func(error) error

	http    *http.Client
	address string // for error messages
	key     string // empty for a socket
	servers []url.URL
	current atomic.Int64 // index of the server that last accepted a connection
}

// Socket returns the path of the client's unix socket, or "" if it does not use one.
func (c *Client) Socket() string {
	if c.key != "" {
		return ""
	}
	return c.address
}

// request is kept in memory so that it can be sent again.
type request struct {
	method, path string // path is escaped
	query        url.Values
	contentType  string
	body         []byte
	nextCursor   *string // if set, receives the response's HeaderNextCursor
}

func get[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	return call[T](ctx, c, request{method: http.MethodGet, path: path, query: query})
}

func post[T, Body any](ctx context.Context, c *Client, path string, body Body) (T, error) {
	return sendJSON[T](ctx, c, http.MethodPost, path, body)
}

func sendJSON[T, Body any](ctx context.Context, c *Client, method, path string, body Body) (T, error) {
	req, err := jsonRequest(path, body)
	if err != nil {
		var zero T
		return zero, c.wrap(err)
	}
	req.method = method
	return call[T](ctx, c, req)
}

func jsonRequest[Body any](path string, body Body) (request, error) {
	data, err := json.Marshal(body)
	if err != nil {
		return request{}, fmt.Errorf("encode request: %w", err)
	}
	return request{method: http.MethodPost, path: path, contentType: "application/json", body: data}, nil
}

func upload[T any](ctx context.Context, c *Client, path string, query url.Values, file []byte) (T, error) {
	return call[T](ctx, c, request{method: http.MethodPost, path: path, query: query, contentType: "application/octet-stream", body: file})
}

// call sends a request and decodes the response. On error it returns the zero T.
func call[T any](ctx context.Context, c *Client, req request) (T, error) {
	var out, zero T
	if strings.Contains(req.path+"/", "//") { // the server would redirect it to another route
		return zero, c.wrap(errors.New("the name is empty"))
	}
	body, err := c.open(ctx, req)
	if err != nil {
		return zero, c.wrap(err)
	}
	defer body.Close()
	limit := cmp.Or(c.MaxResponseBytes, DefaultMaxResponseBytes)
	data, err := io.ReadAll(http.MaxBytesReader(nil, body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return zero, c.wrap(fmt.Errorf("%w (limit: %d bytes)", ErrResponseTooLarge, limit))
	}
	if err == nil {
		err = json.Unmarshal(data, &out)
	}
	if err != nil {
		return zero, c.wrap(fmt.Errorf("read response: %w", err))
	}
	return out, nil
}

func (c *Client) wrap(err error) error {
	if err == nil || c.WrapError == nil {
		return err
	}
	return c.WrapError(err)
}

// open returns the body of a successful response.
func (c *Client) open(ctx context.Context, req request) (io.ReadCloser, error) {
	if c.http == nil {
		return nil, errors.New("the client has no server: create it with NewSocketClient or NewHTTPSClient")
	}
	resp, err := c.sendToLeader(ctx, req)
	if err == nil && resp.StatusCode == http.StatusOK {
		if req.nextCursor != nil {
			*req.nextCursor = resp.Header.Get(HeaderNextCursor)
		}
		return resp.Body, nil
	}
	if err == nil {
		defer resp.Body.Close()
	}
	if tooLong := c.queryTooLong(len(req.path), len(req.query.Encode()), resp, err); tooLong != nil {
		return nil, tooLong
	}
	if err != nil {
		return nil, &ConnectionError{Address: c.address, Err: err}
	}
	var e ErrorResponse
	if json.NewDecoder(io.LimitReader(resp.Body, maxErrorBytes)).Decode(&e) != nil || e.Error == "" {
		e = ErrorResponse{Error: fmt.Sprintf("the server responded with %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))}
	}
	return nil, &StatusError{Status: resp.StatusCode, Code: e.Code, Message: e.Error, Hint: e.Hint, Partial: e.Partial}
}

// sendToLeader repeats a request while the cluster has no leader.
func (c *Client) sendToLeader(ctx context.Context, req request) (*http.Response, error) {
	for start := time.Now(); ; {
		resp, err := c.send(ctx, req)
		if err != nil || resp.StatusCode != http.StatusServiceUnavailable || time.Since(start) > electionTimeout {
			return resp, err
		}
		resp.Body.Close()
		if err := sleep(ctx, electionPoll); err != nil {
			return nil, err
		}
	}
}

// send tries each server in turn until one accepts a connection. A request that may have
// arrived is never sent to another server, because it could be carried out twice.
func (c *Client) send(ctx context.Context, req request) (resp *http.Response, err error) {
	first := int(c.current.Load())
	for n := range c.servers {
		i := (first + n) % len(c.servers)
		resp, err = c.sendTo(ctx, c.servers[i], req)
		if !dialFailed(err) {
			c.current.Store(int64(i))
			break
		}
	}
	return resp, err
}

func (c *Client) sendTo(ctx context.Context, server url.URL, req request) (*http.Response, error) {
	target := server.String() + req.path
	if len(req.query) > 0 {
		target += "?" + req.query.Encode()
	}
	r, err := http.NewRequestWithContext(ctx, req.method, target, bytes.NewReader(req.body))
	if err != nil {
		return nil, err
	}
	if req.contentType != "" {
		r.Header.Set("Content-Type", req.contentType)
	}
	if c.key != "" {
		r.Header.Set("Authorization", "Bearer "+c.key)
	}
	return c.http.Do(r)
}

func dialFailed(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// queryTooLong returns an error if a request failed because its path, or its query of size bytes, exceeds the
// limit on headers. The server then closes the connection while the request is still being
// written, so its response may be lost.
func (c *Client) queryTooLong(pathSize, size int, resp *http.Response, failure error) error {
	limit := http.DefaultMaxHeaderBytes
	if c.Socket() != "" {
		limit = MaxQuery
	}
	e := &StatusError{Status: http.StatusRequestHeaderFieldsTooLarge, Code: "request-too-large", Hint: `label the hosts with "afloat host label", and select by that label`}
	rejected := failure == nil && (resp.StatusCode == e.Status || resp.StatusCode == http.StatusRequestURITooLong)
	if rejected {
		e.Status = resp.StatusCode
	}
	cutOff := failure != nil && !dialFailed(failure)
	switch {
	case pathSize > size && (rejected || cutOff && pathSize > limit):
		e.Message, e.Hint = fmt.Sprintf("the name is too long for the server or its proxy: the request's path has %d bytes", pathSize), ""
	case size > limit && (rejected || cutOff):
		e.Message = fmt.Sprintf("the selector is too long: %d bytes when URL-encoded (limit: %d)", size, limit)
	case rejected:
		e.Message = fmt.Sprintf("the request is too long for the server or its proxy: its query has %d bytes", size)
	default:
		return nil
	}
	return e
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
