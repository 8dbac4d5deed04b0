package main

import (
	"os"

	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

// main writes the store's records of a host and a join token, and the marker of a restored state directory.
func main() {
	emitJSON("registration.json", filled[enrol.Registration]())
	emitJSON("token.json", filled[enrol.Token]())
	ensure(statedir.MarkRestored(checked(os.OpenRoot(fixtureDir)), filled[statedir.Restore]()))
}
