// Command afloat-lab-guest is the helper that afloat copies into the QEMU guests of the lab and
// the boot test, where it is named lab-guest. It is not meant to be run on the host.
package main

import (
	"os"

	"github.com/afloat-project/afloat/internal/lab/guest"
)

func main() { os.Exit(guest.Main(os.Args[1:])) }
