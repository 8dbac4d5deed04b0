package edge

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestTicketIn: whatever comes instead of a ClientHello, it has no ticket and does no harm.
func TestTicketIn(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	go func() { _ = tls.Client(there, &tls.Config{ServerName: "afloat"}).Handshake() }() // nobody answers
	hello := make([]byte, 4096)
	n, err := here.Read(hello)
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		sent := append(slices.Clone(hello[:rapid.IntRange(0, n).Draw(t, "cut")]), rapid.SliceOf(rapid.Byte()).Draw(t, "more")...)
		for range rapid.IntRange(0, 4).Draw(t, "flips") {
			if len(sent) > 0 {
				sent[rapid.IntRange(0, len(sent)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "to")
			}
		}
		if got := ticketIn(sent); len(got) > len(sent) {
			t.Fatalf("a ticket of %d bytes", len(got))
		}
	})
}

func TestRegularsAreBounded(t *testing.T) {
	r := newRegulars()
	r.add("over", time.Now().Add(-time.Second))
	for i := range mostRegulars + 10 {
		r.add(fmt.Sprint(i), time.Now().Add(time.Hour))
	}
	if n := len(r.until); n != mostRegulars || !r.has(fmt.Sprint(mostRegulars+9)) || r.has("over") {
		t.Errorf("%d are kept; the last one: %v, one that is over: %v", n, r.has(fmt.Sprint(mostRegulars+9)), r.has("over"))
	}
}
