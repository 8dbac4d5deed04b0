package procnet

import (
	"net"
	"net/netip"
	"slices"
	"testing"
)

func TestKernelNamesTheSocketsOfItsTable(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	waiting, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer waiting.Close()
	own := func(all []Socket, err error) []Socket {
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(all, func(s Socket) bool { return s.Local != netip.MustParseAddrPort(l.Addr().String()) })
	}
	asked, read := own(askFor(Listening, func(Socket) bool { return true })), own(Listeners("/."))
	if len(asked) != 1 || asked[0].Received != 1 || !slices.Equal(asked, read) {
		t.Errorf("sock_diag has %+v, and the table %+v; want one listener with one waiting connection", asked, read)
	}
	fromClient := func(s Socket) bool { return s.Remote == netip.MustParseAddrPort(waiting.LocalAddr().String()) }
	asked, read = own(askFor(Established, fromClient)), own(Connections("/.", fromClient))
	if len(asked) != 1 || len(read) != 1 || asked[0].Remote != read[0].Remote {
		t.Errorf("sock_diag has %+v, and the table %+v; want one connection", asked, read)
	}
}
