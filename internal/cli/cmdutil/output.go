package cmdutil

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

// OutputFlag adds -o table|json|yaml to a listing.
func OutputFlag(cmd *cobra.Command) *string {
	format := outputFormat("table")
	cmd.Flags().VarP(&format, "output", "o", "output format: table, json or yaml")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(
		[]string{"table", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
	return (*string)(&format)
}

// ListFlag is outputFlag with -o wide, which adds columns that people seldom need.
func ListFlag(cmd *cobra.Command) *ListFormat {
	f := &ListFormat{Format: "table"}
	cmd.Flags().VarP(f, "output", "o", "output format: table, wide, json or yaml")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "wide", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
	return f
}

// ListFormat is the value of such a flag.
type ListFormat struct {
	Format outputFormat
	wide   bool
}

func (f *ListFormat) String() string { return string(f.Format) }
func (f *ListFormat) Type() string   { return "string" }

func (f *ListFormat) Set(value string) error {
	if f.wide = value == "wide"; f.wide {
		value = "table"
	}
	return f.Format.Set(value)
}

// Table says whether people read it.
func (f *ListFormat) Table() bool { return f.Format == "table" }

// Write is write, with the table's rare columns if they are wanted.
func (f *ListFormat) Write(w io.Writer, value any, t Table) error {
	if !f.wide {
		t = t.without(t.Rare)
	}
	return Write(w, string(f.Format), value, t)
}

// outputFormat is the value of -o: a wrong one is refused before anything is done.
type outputFormat string

func (f *outputFormat) String() string { return string(*f) }
func (f *outputFormat) Type() string   { return "string" }

func (f *outputFormat) Set(value string) error {
	if value != "table" && value != "json" && value != "yaml" {
		return WithHint(fmt.Errorf("cannot print as %q", value), "-o takes table, json or yaml")
	}
	*f = outputFormat(value)
	return nil
}

// Counted prints 1 host, 2 hosts.
func Counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Table is what a listing looks like for people.
type Table struct {
	Head []string
	Rare []string // columns that only -o wide shows
	Rows [][]string
}

// without leaves columns out.
func (t Table) without(columns []string) Table {
	out := Table{Rows: make([][]string, len(t.Rows))}
	for i, name := range t.Head {
		if slices.Contains(columns, name) {
			continue
		}
		out.Head = append(out.Head, name)
		for j, row := range t.Rows {
			out.Rows[j] = append(out.Rows[j], row[i])
		}
	}
	return out
}

// Add takes whatever hosts and files call themselves: a terminal gets nothing
// that it could take for a command.
func (t *Table) Add(cells ...string) {
	for i := range cells {
		cells[i] = wire.Line(cells[i], wire.MaxMessage)
	}
	t.Rows = append(t.Rows, cells)
}

// Write prints value as json or yaml, or the table.
func Write(w io.Writer, format string, value any, t Table) error {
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
		return t.Write(w)
	}
	return WithHint(fmt.Errorf("cannot print as %q", format), "-o takes table, json or yaml")
}

func (t Table) Write(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	if len(t.Head) > 0 {
		fmt.Fprintln(tw, strings.Join(t.Head, "\t"))
	}
	for _, row := range t.Rows {
		fmt.Fprintln(tw, strings.Join(row, "\t"))
	}
	return tw.Flush()
}

// FirstOf lists at most that many names, and how many of all it left out.
func FirstOf(names []string, most, all int) string {
	text := strings.Join(names[:min(most, len(names))], ", ")
	if left := all - min(most, len(names)); left > 0 {
		text += fmt.Sprintf(" and %d more", left)
	}
	return text
}

func ThingsNeed(n int) string {
	if n == 1 {
		return "1 thing needs"
	}
	return fmt.Sprintf("%d things need", n)
}

// When prints a time for people, in their zone.
func When(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return t.Local().Format(time.DateTime)
}

// Incomplete is a complete rollout that left hosts out.
const Incomplete = "incomplete"
