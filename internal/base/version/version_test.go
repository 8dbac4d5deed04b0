package version

import (
	"runtime/debug"
	"testing"
)

func TestMetadata(t *testing.T) {
	t.Cleanup(func() { metadata = "" })
	if metadata = "abc1234"; String() != Release+"+abc1234" {
		t.Errorf("got %q", String())
	}
}

func TestCommitOf(t *testing.T) {
	for want, info := range map[string]debug.BuildInfo{
		"":             {Main: debug.Module{Version: "v0.1.0"}},
		"0123456789ab": {Main: debug.Module{Version: "v0.0.0-20261226045000-0123456789ab"}},
		"abcdef":       {Main: debug.Module{Version: "(devel)"}, Settings: []debug.BuildSetting{{Key: "vcs", Value: "git"}, {Key: "vcs.revision", Value: "abcdef"}}},
	} {
		if got := commitOf(&info); got != want {
			t.Errorf("%s: got %q, want %q", info.Main.Version, got, want)
		}
	}
}
