package policy

import (
	"strings"
	"testing"
)

func TestOriginInTheAgentsSyntaxGetsItsSpelling(t *testing.T) {
	for origin, want := range map[string]string{"site=download.docker.com": `write "download.docker.com"`, "origin=Docker,suite=stable": `write "Docker"`} {
		_, err := Parse([]byte(`{name: p, target: {packages: security}, packages: {origins: ["` + origin + `"]}}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", origin, err, want)
		}
	}
}
