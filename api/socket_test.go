package api_test

import (
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/api"
)

// The socket's owner could redirect a request, and then point the socket at a service of root.
func TestSocketClientFollowsNoRedirect(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", http.RedirectHandler("/chosen", http.StatusTemporaryRedirect))
	mux.HandleFunc("/chosen", func(http.ResponseWriter, *http.Request) { t.Error("the client sent a request that the server chose") })
	server := &http.Server{Handler: mux}
	go func() { _ = server.Serve(listener) }()
	defer func() { _ = server.Close() }()
	if _, err := api.NewSocketClient(socket).CreateSignInLink(t.Context()); err == nil {
		t.Error("the redirect is no error")
	}
}
