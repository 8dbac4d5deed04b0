package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/nats-io/nkeys"

	"afloat/internal/audit"
	"afloat/internal/bundle"
	"afloat/internal/enrol"
	"afloat/internal/fleet"
	"afloat/internal/kernel"
	"afloat/internal/store"
	"afloat/internal/wire"
)

// main stores a join token, a host with its report, a bundle and an audit record.
func main() {
	ctx := context.Background()
	ensure(os.MkdirAll("st/bundles", 0o700))
	identity := checked(enrol.Load(checked(os.OpenRoot("st"))))
	nats := checked(store.Embed(store.EmbedConfig{Dir: "st/jetstream", Listen: "127.0.0.1:0", Identity: identity,
		TLS: identity.CA().TLS([]string{"127.0.0.1"}), Log: slog.Default()}))
	conn := checked(nats.Connect())
	s := checked(store.Open(ctx, conn, store.Options{Replicas: 1, Bundles: checked(os.OpenRoot("st/bundles"))}))

	token, stored, err := enrol.NewToken(identity.CA().Hash(), enrol.TokenOptions{Uses: 2, Mode: fleet.ModeAct, Labels: fleet.Labels{"zone": "a"}, By: "op"}, fixtureTime)
	ensure(err)
	ensure(s.AddToken(ctx, stored))
	pair := checked(nkeys.CreateUser())
	nkey := checked(pair.PublicKey())
	request := wire.JoinRequest{Version: wire.Version, TokenID: token.ID, Secret: token.Secret, NKey: nkey, Name: "web1",
		Sig: checked(pair.Sign(wire.JoinBytes(token.ID, token.Secret, nkey)))}
	_, host, err := enrol.NewDesk(identity, s, []string{"tls://127.0.0.1:1"}).Join(ctx, request, fixtureTime)
	ensure(err)

	id := kernel.ID{Release: "6.1.0-47-amd64", Version: "#1 Debian", BuildID: "aa"}
	ensure(s.SaveReport(store.LastReport{At: fixtureTime, Report: wire.Report{Version: wire.Version, Host: host.Host, Name: "web1", Seq: 1,
		Boot: "boot-1", Kernel: id, Mode: fleet.ModeAct, Phase: wire.PhaseIdle}}))
	file := checked(bundle.Seal(fixtureKey, bundle.Manifest{Kind: bundle.KindLive, Name: "fix", Module: "fix", Kernel: id, Created: fixtureTime}, []byte("payload")))
	ensure(s.AddBundle(ctx, store.CatalogEntry{Digest: bundle.DigestOf(file), Manifest: checked(bundle.Decode(file)).Manifest,
		Size: int64(len(file)), State: store.BundlePresent, Added: fixtureTime, By: "op"}, file))
	record := checked(audit.Chain(audit.Head{}, audit.Entry{Who: audit.Actor{Kind: audit.ActorOperator, Name: "op"},
		What: "bundle.add", Target: "fix", When: fixtureTime, Outcome: audit.Done}))
	checked(s.Audit.Append(ctx, 0, checked(json.Marshal(record))))

	ensure(conn.Flush())
	conn.Close()
	nats.Close()
	emit("token.txt", []byte(token.String()))
	ensure(exec.Command("tar", "czf", filepath.Join(fixtureDir, "state.tgz"), "st").Run())
}
