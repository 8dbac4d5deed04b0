package wire

import (
	"strings"
	"testing"

	"github.com/nats-io/nkeys"
)

func TestHello(t *testing.T) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	key, err := pair.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	hello, err := Hello(pair)
	if err != nil || len(hello) > 255 {
		t.Fatalf("%q is no protocol name: %v", hello, err)
	}
	known := func(k string) bool { return k == key }
	forged := hello[:len(hello)-8] + "AAAAAAAA"
	for _, tc := range []struct {
		offered []string
		known   func(string) bool
		want    string
	}{
		{[]string{hello, "http/1.1"}, known, key},
		{[]string{"h2", hello}, known, key},
		{[]string{hello}, func(string) bool { return false }, ""},
		{[]string{forged}, known, ""},
		{[]string{forged, hello}, known, ""},
		{[]string{strings.TrimSuffix(hello, hello[len(hello)-9:]) + "!"}, known, ""},
		{[]string{"http/1.1", "", "  "}, known, ""},
		{nil, known, ""},
	} {
		if got := Greeter(tc.offered, tc.known); got != tc.want {
			t.Errorf("%q: %q, want %q", tc.offered, got, tc.want)
		}
	}
}
