package enrol

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

// TestPublicClientGreets keeps package api, which has its own key parser, in step with this one.
func TestPublicClientGreets(t *testing.T) {
	key, _, err := NewToken(strings.Repeat("ab", 32), TokenOptions{}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	offered := make(chan []string, 1)
	s := httptest.NewUnstartedServer(nil)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered <- hello.SupportedProtos
		return nil, errors.New("only the ClientHello matters")
	}}
	s.StartTLS()
	defer s.Close()
	c, err := api.NewHTTPSClient(api.HTTPSConfig{URL: s.URL, Key: KeyString(key)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Status(t.Context()); err == nil || len(offered) == 0 {
		t.Fatalf("want a handshake that the server ends, got %v", err)
	}
	if got := <-offered; !slices.Contains(got, Greeting(key)) {
		t.Errorf("the client offered %q, want %q", got, Greeting(key))
	}
}
