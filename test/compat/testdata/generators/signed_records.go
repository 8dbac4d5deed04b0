package main

import (
	"crypto/ed25519"

	"github.com/afloat-project/afloat/internal/model/wire"
)

func main() {
	emitJSON("key.json", fixtureKey.Public().(ed25519.PublicKey))
	record := filled[wire.EnrollmentRecord]()
	emitJSON("enrollment-contents.json", record)
	emitJSON("enrollment.json", wire.Enrollment{Digest: "digest", Record: checked(wire.Sign(fixtureKey, wire.ContextEnrollment, record))})
	monitor := wire.Monitor{Host: "h1", Checks: wire.HealthChecks{{Kind: wire.TCPCheck, Target: "localhost:5432"}}}
	emitJSON("monitor-contents.json", monitor)
	emitJSON("monitor.json", checked(wire.Sign(fixtureKey, wire.ContextMonitor, monitor)))
}
