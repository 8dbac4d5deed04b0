package httpapi

import (
	"io"
	"net/http"
	"time"
)

// stream is a JSON response that is written while it is made. It is not redacted, so it must name only the caller's hosts.
type stream func(io.Writer) error

func (o *API) sendStream(w http.ResponseWriter, write stream) {
	w.Header().Set("Content-Type", "application/json")
	if err := write(streamWriter{w, o.Patience}); err != nil {
		o.log.Warn("cannot send the response", "err", err)
		panic(http.ErrAbortHandler) // the client must not take a part of it for the whole
	}
}

// streamWriter limits the time of each write instead of the whole response.
type streamWriter struct {
	to    http.ResponseWriter
	limit time.Duration
}

func (s streamWriter) Write(data []byte) (int, error) {
	c := http.NewResponseController(s.to)
	_ = c.SetWriteDeadline(time.Now().Add(s.limit)) // all connections here have one
	defer func() { _ = c.SetWriteDeadline(time.Time{}) }()
	return s.to.Write(data)
}

// Unwrap lets http.ResponseController reach the connection.
func (w patient) Unwrap() http.ResponseWriter { return w.ResponseWriter }
