package changes

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestCompare(t *testing.T) {
	before := []Package{{"libc", "amd64", "1", ""}, {"libc", "i386", "1", ""}, {"kernel", "amd64", "1", ""}, {"kernel", "amd64", "2", ""}, {"old", "all", "1", ""}}
	after := []Package{{"libc", "amd64", "2", ""}, {"libc", "i386", "1", ""}, {"kernel", "amd64", "2", ""}, {"kernel", "amd64", "3", ""}, {"new", "all", "1", ""}}
	var got []string
	for _, x := range Compare(before, after) {
		got = append(got, fmt.Sprintf("%s:%s %s>%s", x.Name, x.Arch, x.From, x.To))
	}
	if want := []string{"kernel:amd64 1>", "kernel:amd64 >3", "libc:amd64 1>2", "new:all >1", "old:all 1>"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLargeChangeReachesTheServer(t *testing.T) {
	const packages = 3000
	item := wire.ChangeItem{Kind: wire.ItemPackage, Name: "libreoffice-style-colibre", Arch: "amd64", Source: "libreoffice", From: "4:7.4.7-1+deb12u8", To: "4:7.4.7-1+deb12u9", Undo: true}
	l := Log{Stored: &wire.HistoryAck{}}
	l.Append(wire.Change{Items: slices.Repeat([]wire.ChangeItem{item}, packages), Reboots: 1}, &wire.Report{}, time.Time{})
	items, reboots := 0, 0
	for range packages / 100 {
		data, err := json.Marshal(wire.Report{Version: wire.Version, Host: "a", Boot: "1", History: l.Unsent(wire.MaxMessage / 3)})
		if err != nil {
			t.Fatal(err)
		}
		r, err := wire.DecodeReport(data)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range r.History.Changes {
			items, reboots, l.Stored.Seq = items+len(c.Items), reboots+c.Reboots, c.Seq
		}
	}
	if items != packages || reboots != 1 {
		t.Errorf("the server got %d items and %d reboots", items, reboots)
	}
}
