package boot

import (
	"context"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

func TestConfirmFindsChangesWithoutStartingAProgram(t *testing.T) {
	for _, tc := range []struct{ name, release, emptied, want string }{
		{name: newer, release: newer},
		{release: newer},
		{release: running, want: "no longer the default"},
		{newer, newer, "boot/initrd.img-" + newer, "has no initrd"},
		{newer, newer, "lib/modules/" + newer + "/modules.dep", "has no modules"},
		{newer, newer, "boot/grub/grubenv", "is corrupt"},
	} {
		k := testHost(t)
		k.Run = func(_ context.Context, name string, _ ...string) (string, error) {
			t.Errorf("started %s", name)
			return "", nil
		}
		k.Loader, k.Packages = GRUB{Root: k.Root, Run: k.Run}, Apt(k.Root, k.Run)
		if tc.emptied != "" {
			put(t, k, tc.emptied, "")
		}
		err := k.Confirm(tc.name, tc.release, kernel.ID{Release: running})
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: got %v", tc, err)
		}
	}
}
