// Package version declares the version of afloat's programs, and has their version command.
package version

import (
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
)

// Release is the version of this source tree. The Makefile reads it from this line.
const Release = "0.3.2"

// The Makefile sets these at link time. A release has no metadata.
var commit, metadata string

// String returns Release, followed by "+" and the build metadata if there is any.
func String() string {
	if metadata == "" {
		return Release
	}
	return Release + "+" + metadata
}

// pseudoVersion matches the version that the go command gives an untagged commit of a module.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

// commitOf returns the commit that the go command recorded in a program, or "".
func commitOf(info *debug.BuildInfo) string {
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		return m[1]
	}
	return ""
}

// Protocols describes what a program speaks. The caller gives it, because base cannot import wire.
type Protocols struct {
	Current int `json:"protocol"`
	Oldest  int `json:"oldest_protocol"`
	Wire    int `json:"wire"`
}

type report struct {
	Version string `json:"version"`
	Protocols
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// Command returns the version command, in the given group of its parent's help.
func Command(group string, p Protocols) *cobra.Command {
	cmd := &cobra.Command{Use: "version", Short: "Print the version", GroupID: group, Args: cobra.NoArgs}
	cmd.Example = "  afloat version\n  afloat-agent version -o json"
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		r := report{String(), p, commit, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
		if info, ok := debug.ReadBuildInfo(); ok && r.Commit == "" {
			r.Commit = commitOf(info)
		}
		return output.Printf(cmd, r, "%s %s (wire %d)\nprotocol %d\n", cmd.Root().Name(), r.Version, p.Wire, p.Current)
	}
	return output.AddFlags(cmd)
}
