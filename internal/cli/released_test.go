package cli

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/output"
)

// TestReleasedYAML checks the keys and values that programs written against 5654a0f read.
func TestReleasedYAML(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	type values struct {
		Took  time.Duration  `json:"took_ns"`
		Share float64        `json:"share"`
		Map   map[string]int `json:"map"`
		Data  [][]byte       `json:"data"`
	}
	for _, c := range []struct {
		command string
		doc     any
		want    string
	}{
		{"debt", []api.RebootDebt{{Host: "1e3", Since: at}}, "  rebootdebt:\n    id: \"1e3\"\n    name: \"\"\n    kernel: \"\"\n    since: 2026-01-02T03:04:05Z\n"},
		{"debt", []api.RebootDebt(nil), "[]\n"},
		{"audit", []api.AuditRecord{{}, {Seq: 2}}, "  entry:\n    who:\n"},
		{"status", api.Overview{}, "\nstatus:\n  "},
		{"rollout status", api.RolloutDetail{Rollout: api.Rollout{ID: "r1"}}, "members: []\nrollout:\n  id: r1\n"},
		{"drill", &values{90 * time.Second, 1, nil, [][]byte{{1, 2}}}, "took_ns: 1m30s\nshare: 1.0\nmap: {}\ndata:\n- [1, 2]\n"},
		{"plan", values{Took: 5}, "took_ns: 5\nshare: 0\nmap: null\n"},
	} {
		cmd, _, err := New().Find(strings.Fields(c.command))
		check(t, err)
		var out bytes.Buffer
		cmd.SetOut(&out)
		check(t, cmd.Flags().Set("format", "yaml"))
		check(t, output.Document(cmd, c.doc))
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%s printed:\n%s\nwhich lacks:\n%s", c.command, &out, c.want)
		}
	}
	for name := range releasedYAML {
		if cmd, _, err := New().Find(strings.Fields(name)); err != nil || cmd.CommandPath() != "afloat "+name {
			t.Errorf("releasedYAML lists %q, which is not a command", name)
		}
	}
}

// sameReleased reports whether decoded YAML equals decoded JSON, given the differences of output.Released.
func sameReleased(fromYAML, fromJSON any, group string) bool {
	switch y := fromYAML.(type) {
	case []any:
		j, ok := fromJSON.([]any)
		return (ok || fromJSON == nil) && slices.EqualFunc(y, j, func(a, b any) bool { return sameReleased(a, b, group) })
	case map[string]any:
		j, ok := fromJSON.(map[string]any)
		delete(y, group)
		return (ok || fromJSON == nil) && maps.EqualFunc(y, j, func(a, b any) bool { return sameReleased(a, b, "") })
	case string:
		if d, err := time.ParseDuration(y); err == nil && fromJSON == float64(d) {
			return true
		}
	}
	return reflect.DeepEqual(fromYAML, fromJSON)
}
