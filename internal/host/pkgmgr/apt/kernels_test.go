package apt

import (
	"fmt"
	"testing"
)

func TestKernelsAreKnownByTheirFiles(t *testing.T) {
	h := newHost(t)
	h.publish("board-support=1", "boot/vmlinuz-6.6.1-v8<old")
	h.publish("vendor=1")
	h.start("board-support vendor")
	h.publish("board-support=2", "boot/vmlinuz-6.6.2-v8<new")
	h.publish("vendor-core=2", "usr/lib/modules/6.8.1-acme/vmlinuz<new")
	h.publish("vendor-symbols=2", "usr/lib/debug/boot/vmlinux-6.8.1-acme<new")
	h.publish("vendor=2", "Depends: vendor-core, vendor-symbols")
	h.refresh()
	kernels := map[string]string{}
	for _, c := range h.prepare("board-support=2 vendor=2", "vendor-core=2 vendor-symbols=2").Changes {
		kernels[c.Name] = c.Kernel()
	}
	h.equal(fmt.Sprint(kernels), "map[board-support:6.6.2-v8 vendor: vendor-core:6.8.1-acme vendor-symbols:]")
}
