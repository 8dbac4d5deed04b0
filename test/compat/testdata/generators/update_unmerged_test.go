package update

import "testing"

func TestGenerate(t *testing.T) {
	validValues["Release"] = "nginx 2"
	left := filled[leftFile]()
	left.Path = "/etc/nginx.conf.dpkg-dist"
	emitJSON("unmerged-files.json", []leftFile{left})
}
