package client

import (
	"testing"

	"github.com/afloat-project/afloat/test/compat/compattest"
)

func TestContactOfLastRelease(t *testing.T) {
	for _, dir := range compattest.Fixtures(t, "../../../test/compat/testdata/contact-1") {
		connection, err := LoadConnection(dir)
		if err != nil {
			t.Fatal(err)
		}
		compattest.Whole(t, compattest.Read(t, dir, "connection.json"), connection)
		compattest.Whole(t, compattest.Read(t, dir, "contact.json"), LoadContact(dir, Identity{}))
	}
}
