package server

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestFollowedHostsKeepTheirVersions(t *testing.T) {
	var f followed
	f.look([]api.RolloutHost{{ID: "a"}, {ID: "c"}, {ID: "d"}, {ID: "e"}})
	f.look([]api.RolloutHost{{ID: "b"}, {ID: "c"}, {ID: "d", Wave: "canary"}, {ID: "e"}, {ID: "f"}})
	if want := []uint64{2, 1, 2, 1, 2}; !slices.Equal(f.changed, want) {
		t.Errorf("versions are %v, want %v", f.changed, want)
	}
}
