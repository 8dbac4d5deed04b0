package kit

import "testing"

// sources makes a small source package: its changelog where linux-source has it, and its debian.tar.
const sources = `mkdir -p "usr/share/doc/$1" debian/patches/bugfix
printf 'linux (6.1.170-3) bookworm-security; urgency=high\n\n  * rxrpc: fix it (CVE-2026-0001)\n' | gzip -n >"usr/share/doc/$1/changelog.Debian.gz"
echo bugfix/rxrpc.patch >debian/patches/series
printf 'Subject: rxrpc: fix it\nOrigin: https://git.kernel.org/linus/4709234fd1b95136ceb789f639b1e7ea5de1b181\n\n' >debian/patches/bugfix/rxrpc.patch
tar cf debian.tar debian`

// TestGenerate writes the part of a kit that names Debian's backports.
func TestGenerate(t *testing.T) {
	root := t.TempDir()
	m := &maker{kit: &Kit{Dir: fixtureDir}, pkg: packages{names: []string{"linux-source-6.1"}}, series: root + "/debian.tar"}
	checked(run(t.Context(), root, "sh", "-ec", sources, "sh", m.pkg.source()))
	ensure(m.keepPackaging(t.Context(), root))
}
