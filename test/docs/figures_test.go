package docs

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// figureSources has, for each row of the README's figures, the text before that figure on the performance page.
var figureSources = map[string]string{
	"Seconds down for 99 real updates without a drain, summed over 21 services": "\n| afloat | ",
	"Shipped regressions that it would undo or name":                            "afloat would undo or name ",
	"A package rollout on 20 containers":                                        "| afloat | 22.8 s (",
	"Building a one-file live patch":                                            "| Uncached build of one or ten files, without the boot test | ",
	"Applying a live patch on a host":                                           "| Applying, without health checks | ",
	"Hosts on a server with 2 cores and 4 GB":                                   "\nPlan for ",
	"Memory of the agent":                                                       "| Resident memory (anonymous) | ",
}

var (
	figureRow    = regexp.MustCompile(`(?m)^\| ([^|]+) \| ([^|]*\d[^|]*) \|$`)
	figureNumber = regexp.MustCompile(`\d+(?:[.,]\d+)*(?: [KMG]B)?`)
)

func checkFigures(readme, performance string) (problems []string) {
	_, section, _ := strings.Cut(readme, "\n## Figures\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := figureRow.FindAllStringSubmatch(section, -1)
	if len(rows) == 0 {
		return []string{"the README has no table of figures"}
	}
	for _, row := range rows {
		label, stated := row[1], figureNumber.FindString(row[2])
		source, known := figureSources[label]
		_, rest, found := strings.Cut(performance, source)
		switch measured := figureNumber.FindString(rest); {
		case !known || !found:
			problems = append(problems, label+": figureSources does not lead to this figure on the performance page")
		case stated != measured:
			problems = append(problems, fmt.Sprintf("%s: the README has %s, but the performance page has %s", label, stated, measured))
		}
	}
	return problems
}

func TestFiguresOfREADME(t *testing.T) {
	performance := read(t, "docs/performance.md")
	for _, problem := range checkFigures(read(t, "README.md"), performance) {
		t.Error(problem)
	}
	for _, row := range []string{"", "| Memory of the agent | 1 MB |", "| Not measured | 1 |"} {
		if len(checkFigures("\n## Figures\n"+row, performance)) == 0 {
			t.Errorf("the check accepts %q", row)
		}
	}
}
