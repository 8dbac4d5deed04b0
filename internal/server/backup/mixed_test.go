package backup

import (
	"crypto/ecdh"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"testing"
)

// A recipient that is ignored would be noticed only when its key fails to restore the backup.
func TestPEMBesideRecipientsIsRefused(t *testing.T) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(key.PublicKey())
	if err != nil {
		t.Fatal(err)
	}
	old := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
	_, recipient, err := KeyFiles(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range [][]byte{slices.Concat(old, recipient), slices.Concat(recipient, old)} {
		if to, err := ParseRecipients(file); err == nil {
			t.Errorf("read %d recipients of 2 from:\n%s", len(to.list), file)
		}
	}
	if _, err := ParseRecipients(slices.Concat([]byte("# "), recipient, old)); err != nil {
		t.Errorf("a comment before the key: %v", err)
	}
}
