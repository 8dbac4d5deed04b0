package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// outputFlag adds -o table|json|yaml to a listing.
func outputFlag(cmd *cobra.Command) *string {
	format := outputFormat("table")
	cmd.Flags().VarP(&format, "output", "o", "output format: table, json or yaml")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(
		[]string{"table", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
	return (*string)(&format)
}

// listFlag is outputFlag with -o wide, which adds columns that people seldom need.
func listFlag(cmd *cobra.Command) *listFormat {
	f := &listFormat{format: "table"}
	cmd.Flags().VarP(f, "output", "o", "output format: table, wide, json or yaml")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "wide", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
	return f
}

// listFormat is the value of such a flag.
type listFormat struct {
	format outputFormat
	wide   bool
}

func (f *listFormat) String() string { return string(f.format) }
func (f *listFormat) Type() string   { return "string" }

func (f *listFormat) Set(value string) error {
	if f.wide = value == "wide"; f.wide {
		value = "table"
	}
	return f.format.Set(value)
}

// table says whether people read it.
func (f *listFormat) table() bool { return f.format == "table" }

// write is write, with the table's rare columns if they are wanted.
func (f *listFormat) write(w io.Writer, value any, t table) error {
	if !f.wide {
		t = t.without(t.rare)
	}
	return write(w, string(f.format), value, t)
}

// outputFormat is the value of -o: a wrong one is refused before anything is done.
type outputFormat string

func (f *outputFormat) String() string { return string(*f) }
func (f *outputFormat) Type() string   { return "string" }

func (f *outputFormat) Set(value string) error {
	if value != "table" && value != "json" && value != "yaml" {
		return withHint(fmt.Errorf("cannot print as %q", value), "-o takes table, json or yaml")
	}
	*f = outputFormat(value)
	return nil
}

// counted prints 1 host, 2 hosts.
func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// table is what a listing looks like for people.
type table struct {
	head []string
	rare []string // columns that only -o wide shows
	rows [][]string
}

// without leaves columns out.
func (t table) without(columns []string) table {
	out := table{rows: make([][]string, len(t.rows))}
	for i, name := range t.head {
		if slices.Contains(columns, name) {
			continue
		}
		out.head = append(out.head, name)
		for j, row := range t.rows {
			out.rows[j] = append(out.rows[j], row[i])
		}
	}
	return out
}

// add takes whatever hosts and files call themselves: a terminal gets nothing
// that it could take for a command.
func (t *table) add(cells ...string) {
	for i := range cells {
		cells[i] = wire.Line(cells[i], wire.MaxMessage)
	}
	t.rows = append(t.rows, cells)
}

// write prints value as json or yaml, or the table.
func write(w io.Writer, format string, value any, t table) error {
	switch format {
	case "json":
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		return enc.Encode(value)
	case "yaml":
		out, err := yaml.MarshalWithOptions(value, yaml.UseJSONMarshaler())
		if err != nil {
			return fmt.Errorf("encode yaml: %w", err)
		}
		_, err = w.Write(out)
		return err
	case "table":
		return t.write(w)
	}
	return withHint(fmt.Errorf("cannot print as %q", format), "-o takes table, json or yaml")
}

func (t table) write(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	if len(t.head) > 0 {
		fmt.Fprintln(tw, strings.Join(t.head, "\t"))
	}
	for _, row := range t.rows {
		fmt.Fprintln(tw, strings.Join(row, "\t"))
	}
	return tw.Flush()
}

// firstOf lists at most that many names, and how many of all it left out.
func firstOf(names []string, most, all int) string {
	text := strings.Join(names[:min(most, len(names))], ", ")
	if left := all - min(most, len(names)); left > 0 {
		text += fmt.Sprintf(" and %d more", left)
	}
	return text
}

func thingsNeed(n int) string {
	if n == 1 {
		return "1 thing needs"
	}
	return fmt.Sprintf("%d things need", n)
}

// when prints a time for people, in their zone.
func when(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return t.Local().Format(time.DateTime)
}

// incomplete is a complete rollout that left hosts out.
const incomplete = "incomplete"
