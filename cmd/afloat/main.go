// Command afloat is everything an operator types: server, CLI, build and lab.
package main

import (
	"os"
	_ "time/tzdata" // policies name time zones, and slim machines have none

	"github.com/afloat-project/afloat/internal/cli"
)

func main() { os.Exit(cli.Main()) }
