package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
)

// releasedYAML lists the commands that printed YAML in release 5654a0f. Do not add new commands.
var releasedYAML = map[string]output.Released{
	"audit":          {Group: "entry", Outside: []string{"seq", "prev", "hash"}},
	"debt":           {Group: "rebootdebt", Outside: []string{"late", "outlook"}},
	"kernel list":    {Group: "entry", Outside: []string{"cached"}},
	"rollout status": {Group: "rollout", Outside: []string{"members", "cursor"}},
	"status":         {Group: "status", Outside: []string{"fleet", "needs", "running", "at"}},

	"access create": {}, "access list": {}, "bundle add": {}, "bundle list": {}, "cves": {}, "doctor": {},
	"drill": {}, "explain": {}, "explain host": {}, "exposure": {}, "hosts": {}, "hosts list": {},
	"inspect": {}, "lab load": {}, "lab status": {}, "netconsole": {}, "rollout evidence": {},
	"rollout list": {}, "rollout start": {}, "shield": {}, "token create": {}, "token list": {}, "web": {},
}

// keepReleasedYAML applies releasedYAML to the commands below parent.
func keepReleasedYAML(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if r, ok := releasedYAML[strings.TrimPrefix(cmd.CommandPath(), "afloat ")]; ok {
			output.KeepYAML(cmd, r)
		}
		keepReleasedYAML(cmd)
	}
}
