package compat

import (
	"crypto/ed25519"
	"testing"

	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestSignedRecords(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "testdata/signed-records-1") {
		read := func(name string) []byte { return compattest.Read(t, dir, name) }
		key := decode[ed25519.PublicKey](t, read("key.json"))

		compattest.Decodes[wire.Enrollment](t, read("enrollment.json"))
		record, err := wire.OpenEnrollment(key, decode[wire.Enrollment](t, read("enrollment.json")).Record)
		check(t, err)
		compattest.Whole(t, read("enrollment-contents.json"), record)

		monitor, err := wire.OpenMonitor(key, decode[wire.Signed](t, read("monitor.json")), "h1")
		check(t, err)
		compattest.Whole(t, read("monitor-contents.json"), monitor)
	}
}
