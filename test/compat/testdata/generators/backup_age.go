package main

import (
	"bytes"
	"crypto/ecdh"
	"crypto/x509"
	"os"

	"github.com/afloat-project/afloat/internal/server/backup"
)

func main() {
	ensure(os.MkdirAll("state/bundles", 0o700))
	ensure(os.WriteFile("state/identity.json", []byte("identity"), 0o600))
	ensure(os.WriteFile("state/bundles/fix", bytes.Repeat([]byte("0123456789"), 100), 0o600))
	var out bytes.Buffer
	key := checked(ecdh.X25519().NewPrivateKey(fixtureKey.Seed()))
	to := checked(backup.ParseRecipients(checked(x509.MarshalPKIXPublicKey(key.PublicKey()))))
	ensure(backup.Write(&out, to, checked(os.OpenRoot("state"))))
	emit("backup", out.Bytes())
}
