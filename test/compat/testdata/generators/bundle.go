package main

import "afloat/internal/bundle"

func main() {
	m := filled[bundle.Manifest]()
	m.Kind, m.Name, m.CVEs = bundle.KindLive, "fix", []string{"CVE-2026-0001"}
	m.Kernel.Release, m.Kernel.BuildID = "6.1.0-47-amd64", "00112233"
	file := checked(bundle.Seal(fixtureKey, m, []byte("payload")))
	emit("bundle", file)
	emitJSON("manifest.json", checked(bundle.Decode(file)).Manifest)
	private, public, err := bundle.EncodeKeys(fixtureKey)
	ensure(err)
	emit("private.pem", private)
	emit("public.pem", public)
}
