package edge

import (
	"crypto/tls"
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestProxiesClient(t *testing.T) {
	proxies, err := ParseProxies([]string{"10.0.0.0/24", " fd00::1"})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ peer, header, want string }{
		{"192.0.2.9:1", "192.0.2.1", "192.0.2.9"},
		{"10.0.0.5:1", "", "10.0.0.5"},
		{"10.0.0.5:1", "192.0.2.1", "192.0.2.1"},
		{"10.0.0.5:1", "198.51.100.1, 192.0.2.1, 10.0.0.6", "192.0.2.1"},
		{"10.0.0.5:1", "10.0.0.7,10.0.0.6", "10.0.0.7"},
		{"10.0.0.5:1", "198.51.100.1, unknown", "10.0.0.5"},
		{"10.0.0.5:1", "192.0.2.1:4711", "192.0.2.1"},
		{"[::ffff:10.0.0.5]:1", "::ffff:192.0.2.1", "192.0.2.1"},
		{"[fd00::1]:1", "[2001:db8::1]:4711", "2001:db8::1"},
		{"[fd00::1]:1", "2001:db8::1", "2001:db8::1"},
	} {
		if got := HostOf(proxies.Client(tc.peer, tc.header)); got != tc.want {
			t.Errorf("from %s with %q: client %s, want %s", tc.peer, tc.header, got, tc.want)
		}
	}
}

func TestPublicURLIsAnOrigin(t *testing.T) {
	for text, want := range map[string]string{"https://Afloat.Example.org:443/": "https://afloat.example.org", "https://[::1]:8443": "https://[::1]:8443"} {
		if got, err := ParsePublicURL(text); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestPinsCA(t *testing.T) {
	for _, tc := range []struct {
		client, name string
		protocols    []string
		want         bool
	}{
		{"joining or old agent", "afloat.example.org", nil, true},
		{"agent by address", "", nil, true},
		{"enrolled agent", "afloat.example.org", []string{wire.ContextHello + " key signature", "http/1.1"}, true},
		{"browser", "afloat.example.org", []string{"h2", "http/1.1"}, false},
		{"client without ALPN at the public name", "ui.example.org", nil, false},
	} {
		if got := pinsCA(&tls.ClientHelloInfo{ServerName: tc.name, SupportedProtos: tc.protocols}, []string{"afloat.example.org"}); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.client, got, tc.want)
		}
	}
}
