package main

import (
	"bytes"

	"afloat/internal/cve"
)

func main() {
	d := filled[cve.Data]()
	d.Records = []cve.Record{{ID: "CVE-2026-0001", Title: "ext4: fix it", Files: []string{"fs/ext4/inode.c"}, Exploited: "2026-10-01",
		Spans: []cve.Span{"4.10:6.1.200:4709234fd1b95136ceb789f639b1e7ea5de1b181"}, Vector: "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:N"}}
	d.Kernels[0].ID.BuildID = "00112233"
	d.Kernels[0].Files, d.Kernels[0].Ways = map[string][]string{"fs/ext4/inode.c": {"ext4"}}, map[string]cve.Way{"ext4": "user"}
	d.Series = []*cve.Series{{Series: "6.1", Changes: map[cve.ID][]string{"CVE-2026-0001": {"+6.1.200-1"}}}}
	var out bytes.Buffer
	ensure(d.Write(&out))
	checked(cve.Read(bytes.NewReader(out.Bytes())))
	emit("cves", out.Bytes())
}
