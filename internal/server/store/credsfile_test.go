package store

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
)

func TestCredentialsSavedOnWindows(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	account, err := nkeys.CreateAccount()
	check(err)
	user, err := nkeys.CreateUser()
	check(err)
	public, err := user.PublicKey()
	check(err)
	seed, err := user.Seed()
	check(err)
	token, err := jwt.NewUserClaims(public).Encode(account)
	check(err)
	decorated, err := jwt.FormatUserConfig(token, seed)
	check(err)
	for content, want := range map[string]string{string(seed) + "\n": public, string(decorated): token} {
		path := filepath.Join(t.TempDir(), "user.creds")
		check(os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(content, "\n", "\r\n")), 0o600))
		option, err := Cluster{Creds: path}.user()
		check(err)
		var o nats.Options
		check(option(&o))
		got := o.Nkey
		if o.UserJWT != nil {
			got, err = o.UserJWT()
			check(err)
		}
		signature, err := o.SignatureCB([]byte("nonce"))
		check(err)
		if err := user.Verify([]byte("nonce"), signature); err != nil || got != want {
			t.Errorf("signs in as %q, want %q; signature: %v", got, want, err)
		}
	}
}
