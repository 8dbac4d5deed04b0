package output

import (
	"bytes"
	"encoding/json"
	"io"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/spf13/cobra"
)

type inner struct {
	Took time.Duration `json:"took"`
}

func TestYAMLText(t *testing.T) {
	doc := struct {
		inner
		Untagged bool
		Strings  []string         `json:"strings"`
		Numbers  []any            `json:"numbers"`
		Nested   []map[string]any `json:"nested"`
	}{
		inner{time.Second}, true,
		[]string{"web 1", "no", "Off", "y", "1e3", "0123", "2026-01-01", "12:30", "~", "", "a: b", "a #b", "x ", "a\nb\x1b"},
		[]any{uint64(math.MaxUint64), int64(1<<53 + 1), 1e-7, 1e21, 0.5},
		[]map[string]any{{"a": []int{}, "b": struct{}{}, "on": nil, "z": map[string]any{"k": [][]int{{1, 2}}}}},
	}
	const want = `took: 1000000000
Untagged: true
strings:
- web 1
- "no"
- "Off"
- "y"
- "1e3"
- "0123"
- "2026-01-01"
- "12:30"
- "~"
- ""
- "a: b"
- "a #b"
- "x "
- "a\nb\x1b"
numbers:
- 18446744073709551615
- 9007199254740993
- 1.0e-7
- 1.0e+21
- 0.5
nested:
- a: []
  b: {}
  "on": null
  z:
    k:
    - - 1
      - 2
`
	var got bytes.Buffer
	if err := writeYAML(&got, "", doc, nil); err != nil || got.String() != want {
		t.Errorf("got %v:\n%s\nwant:\n%s", err, &got, want)
	}
}

func FuzzYAMLStrings(f *testing.F) {
	for _, s := range []string{"no", "null", "0x1f", ".inf", "- a", "---", "a\tb", "\u0085\u2028\ufeff", "é😀", `"\`, "\xff", "*a", "/a - b", strings.Repeat("k", 2000)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		doc := []map[string][]string{{s: {s}}}
		var text bytes.Buffer
		if err := writeYAML(&text, "", doc, nil); err != nil {
			t.Fatal(err)
		}
		data, _ := json.Marshal(doc)
		var got, want any
		if err := json.Unmarshal(data, &want); err != nil {
			t.Fatal(err)
		}
		if err := yaml.Unmarshal(text.Bytes(), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s reads back as %q (%v), want %q", &text, got, err, want)
		}
	})
}

func TestFlags(t *testing.T) {
	const asJSON, asYAML = "[\n  1\n]\n", "- 1\n"
	for _, c := range []struct {
		args       string
		fileOutput bool
		want, hint string
	}{
		{args: "", want: "text"},
		{args: "-o json", want: asJSON},
		{args: "--format yaml", want: asYAML},
		{args: "--json", want: asJSON},
		{args: "--json=false", want: "text"},
		{args: "--json -o yaml", want: asYAML},
		{args: "-o xml", hint: "-o takes table, json or yaml"},
		{args: "-o json", fileOutput: true, want: "text"},
		{args: "-o file --format json", fileOutput: true, want: asJSON},
		{args: "--format=", fileOutput: true, hint: "--format takes table, json or yaml"},
	} {
		cmd := &cobra.Command{SilenceUsage: true}
		if c.fileOutput {
			cmd.Flags().StringP("output", "o", "", "")
		}
		AddJSONFlag(AddFlags(cmd), "")
		var out bytes.Buffer
		cmd.RunE = func(*cobra.Command, []string) error { return Printf(cmd, []int{1}, "text") }
		cmd.SetArgs(strings.Fields(c.args))
		cmd.SetOut(&out)
		cmd.SetErr(io.Discard)
		if err := cmd.Execute(); out.String() != c.want || Hint(err) != c.hint {
			t.Errorf("%s: printed %q with hint %q (%v), want %q and %q", c.args, &out, Hint(err), err, c.want, c.hint)
		}
	}
}

func TestStream(t *testing.T) {
	for name, want := range map[string]string{JSON: "{\"took\":0}\n{\"took\":1}\n", YAML: "---\ntook: 0\n---\ntook: 1\n"} {
		var out bytes.Buffer
		cmd := AddFlags(&cobra.Command{}, name)
		cmd.SetOut(&out)
		for took := range time.Duration(2) {
			if err := Stream(cmd, inner{took}); err != nil {
				t.Fatal(err)
			}
		}
		if out.String() != want {
			t.Errorf("%s: got %q, want %q", name, &out, want)
		}
	}
}
