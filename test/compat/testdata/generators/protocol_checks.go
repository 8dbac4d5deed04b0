package main

import (
	"crypto/ed25519"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func main() {
	emitJSON("report.json", filled[wire.Report]())
	emitJSON("beat.json", filled[wire.Beat]())
	permit := checked(wire.Sign(fixtureKey, wire.ContextPermit, filled[wire.Permit]()))
	order := filled[wire.Desired]()
	order.Checks = wire.HealthChecks{{Kind: wire.TCPCheck, Target: "localhost:5432"}}
	desired := checked(wire.Sign(fixtureKey, wire.ContextDesired, order))
	checked(wire.OpenDesired(fixtureKey.Public().(ed25519.PublicKey), desired, "h1"))
	emitJSON("orders.json", wire.Orders{Desired: desired, Permit: &permit})
}
