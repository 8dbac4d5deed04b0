package cmdutil

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/model/wire"
)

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

// Write prints doc in a structured format, and the table in any other.
func Write(cmd *cobra.Command, doc any, t Table) error {
	if output.Of(cmd).String() != output.Wide {
		t = t.without(t.Rare)
	}
	return output.Print(cmd, doc, t.Write)
}

// Write prints the table with aligned columns.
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

// ThingsNeed returns the start of a sentence about n things.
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
