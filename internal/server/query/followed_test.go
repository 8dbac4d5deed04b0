package query

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/api"
)

func TestRebootedHostIsSentOnce(t *testing.T) {
	var f followed
	for _, way := range []api.BootWay{api.BootKexec, api.BootFirmware, api.BootFirmware} {
		f.look([]api.RolloutHost{{ID: "a", Rebooted: &api.Rebooted{Way: way}}})
	}
	if f.changed[0] != 2 {
		t.Errorf("the host last changed in version %d, want 2", f.changed[0])
	}
}

func TestFollowedHostsKeepTheirVersions(t *testing.T) {
	var f followed
	f.look([]api.RolloutHost{{ID: "a"}, {ID: "c"}, {ID: "d"}, {ID: "e"}})
	f.look([]api.RolloutHost{{ID: "b"}, {ID: "c"}, {ID: "d", Wave: "canary"}, {ID: "e"}, {ID: "f"}})
	if want := []uint64{2, 1, 2, 1, 2}; !slices.Equal(f.changed, want) {
		t.Errorf("versions are %v, want %v", f.changed, want)
	}
}
