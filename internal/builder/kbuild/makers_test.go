package kbuild

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestMakers(t *testing.T) {
	got := makers("arch/x86/cpu", `
# $(src)/comment.h
obj-y += a.o
hostprogs	+= mkflags \
	mkmore
features = $(src)/../include/asm/features.h
$(obj)/oid.c: $(srctree)/include/linux/oid.h $(src)/build_oid $(obj)/made.h
$(obj)/flags.c: include/scsi/flags.h FORCE
$(obj)/list.h: $(src)/list.ids include/linux/device.h
KBUILD_CFLAGS += -include $(srctree)/include/linux/hidden.h
`)
	want := []Maker{
		{Path: "arch/x86/cpu/mkflags.c", Program: true}, {Path: "arch/x86/cpu/mkmore.c", Program: true},
		{Path: "arch/x86/include/asm/features.h"}, {Path: "include/linux/oid.h"}, {Path: "include/scsi/flags.h"},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}
