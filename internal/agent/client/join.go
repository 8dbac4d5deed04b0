package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Enrolment is a host's request to join a server.
type Enrolment struct {
	State, Server, Token, Name string
	Labels                     fleet.Labels
	CA                         string // see Connection.CA
	// Replace allows a host that has joined to get a new identity.
	Replace bool
}

// Join redeems the token and stores the identity. It calls prepare before the token is used
// up, and commit before the identity is stored, so that a joined host is always complete.
// It stores no identity unless the whole path to the server works. Joining again with the same
// token then gives the same host, and does not use the token again.
func (o Enrolment) Join(ctx context.Context, prepare, commit func() error) (Identity, error) {
	token, err := wire.ParseToken(o.Token)
	if err != nil {
		return Identity{}, err
	}
	if err := checkServers(o.Server); err != nil {
		return Identity{}, err
	}
	switch _, err := LoadIdentity(o.State); {
	case err == nil && !o.Replace:
		return Identity{}, fmt.Errorf("%w; to join again after a revocation, remove %s first", ErrJoined, filepath.Join(o.State, identityFile))
	case err != nil && !errors.Is(err, ErrNotJoined):
		return Identity{}, err
	}
	if err := prepare(); err != nil {
		return Identity{}, err
	}
	w := &web{
		routes: func() []route { return httpsRoutes(Identity{}, Connection{Server: o.Server, CA: o.CA}) },
		pinned: func() (*tls.Config, error) { return wire.PinnedTLS(token.CAHash), nil },
	}
	defer w.close()
	id, err := redeem(ctx, w, o, token)
	if err != nil {
		return Identity{}, err
	}
	worked, err := checkPath(ctx, o.State, id, w.lastRoute())
	if err != nil {
		return Identity{}, err
	}
	if err := commit(); err != nil {
		return Identity{}, err
	}
	connection, contact := Connection{CA: o.CA, Proxy: w.lastRoute().proxy}, Contact{Last: id.Issued.Truncate(time.Second), Route: worked.String()}
	if err := errors.Join(connection.store(o.State), contact.store(o.State)); err != nil {
		return Identity{}, err
	}
	if err := id.replace(o.State); err != nil {
		return Identity{}, err
	}
	return id, os.Remove(filepath.Join(o.State, seedFile))
}

// redeem uses the token up. The key is stored first: a reply that was lost can
// be asked for again with the same key.
func redeem(ctx context.Context, w *web, o Enrolment, token wire.Token) (Identity, error) {
	seed, err := joinSeed(o.State, token.ID)
	if err != nil {
		return Identity{}, err
	}
	pair, err := nkeys.FromSeed(seed)
	if err != nil {
		return Identity{}, fmt.Errorf("read host key: %w", err)
	}
	public, err := pair.PublicKey()
	if err != nil {
		return Identity{}, fmt.Errorf("read host key: %w", err)
	}
	sig, err := pair.Sign(wire.JoinBytes(token.ID, token.Secret, public))
	if err != nil {
		return Identity{}, fmt.Errorf("sign request: %w", err)
	}
	var reply wire.JoinReply
	err = w.post(ctx, wire.PathJoin, wire.JoinRequest{
		Version: wire.Version, TokenID: token.ID, Secret: token.Secret, NKey: public,
		Name: o.Name, Labels: o.Labels, Sig: sig,
	}, &reply)
	if err != nil {
		return Identity{}, err
	}
	return identityFrom(o, token, string(seed), reply)
}

// maxServerName bounds the name that a server gives a host.
const maxServerName = 300

func identityFrom(o Enrolment, token wire.Token, seed string, r wire.JoinReply) (Identity, error) {
	_, hash, err := parseCA(r.CA)
	switch {
	case r.Version != wire.Version:
		return Identity{}, fmt.Errorf("the server uses wire version %d, but this agent uses %d", r.Version, wire.Version)
	case err != nil:
		return Identity{}, err
	case hash != token.CAHash:
		return Identity{}, errors.New("the server's CA does not match the join token")
	case len(r.NATS) == 0 || r.JWT == "":
		return Identity{}, errors.New("the server's reply is incomplete")
	}
	return Identity{
		Host: r.Host, Server: o.Server, NATS: r.NATS, CA: r.CA, ServerKey: r.ServerKey, Seed: seed, Name: wire.Line(r.Name, maxServerName),
		JWT: r.JWT, Issued: time.Now().UTC(), Expires: r.Expires, Enrollment: *cmp.Or(r.Enrollment, &wire.Enrollment{}),
	}, nil
}

// seedFile holds the host's key between the first try to join and the one that succeeds.
const seedFile = "join.seed"

// joinSeed is the host's new key, kept until the join succeeds. Another token gets another key: the first
// may have registered a host, and revoking that one would lock out every host with its key.
func joinSeed(dir, token string) ([]byte, error) {
	path := filepath.Join(dir, seedFile)
	if text, err := safefile.ReadFile(path); err == nil {
		seed, usedFor, _ := strings.Cut(string(text), "\n")
		if usedFor == "" || usedFor == token { // older agents did not record the token
			return []byte(seed), nil
		}
	}
	pair, err := nkeys.CreateUser()
	if err != nil {
		return nil, fmt.Errorf("generate host key: %w", err)
	}
	seed, err := pair.Seed()
	if err != nil {
		return nil, fmt.Errorf("generate host key: %w", err)
	}
	return seed, safefile.Replace(path, fmt.Appendf(nil, "%s\n%s", seed, token), 0o600)
}
