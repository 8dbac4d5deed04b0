package main

import (
	"testing/fstest"
	"time"

	"github.com/afloat-project/afloat/internal/model/advisory"
)

func main() {
	var b advisory.Builder
	ensure(b.AddTree(fstest.MapFS{"notice.json": {Data: []byte(`{"id": "DSA-6000-1", "upstream": ["CVE-2026-0001"],
		"published": "2026-11-20T12:00:00Z", "modified": "2026-12-01T00:00:00Z",
		"affected": [{"package": {"ecosystem": "Debian:13", "name": "curl"}, "ecosystem_specific": {"urgency": "high"},
			"ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "8.14.1-2"}]}]}]}`)}}))
	emit("advisories", checked(checked(b.Data(time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC))).Encode()))
}
