package elfdiff

import (
	"debug/dwarf"
	"errors"
	"fmt"
	"io"
	"sort"
	"strings"
)

type line struct {
	offset uint64
	file   string
	number int
}

// lineAt returns "file:line" of the code at an offset of a section, or "".
func (o *Object) lineAt(s *Section, offset uint64) string {
	l, ok := o.findLine(s, offset)
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s:%d", l.file, l.number)
}

// declared returns "file:line" of the start of a function, or of a variable's
// declaration, or "".
func (o *Object) declared(sym *Symbol) string {
	switch {
	case sym == nil || sym.Section == nil:
		return ""
	case sym.Section.Code():
		return o.lineAt(sym.Section, sym.Value)
	}
	return o.variableAt(sym)
}

// variableAt returns "file:line" of a variable. A function's own is only known
// where no two functions have one of the name.
func (o *Object) variableAt(sym *Symbol) string {
	if o.debug.variables == nil {
		return ""
	}
	variables, err := o.debug.variables()
	if err != nil {
		return ""
	}
	own, local := ownName(sym.Name)
	if v := variables.named["variable "+own]; v != nil && !local {
		return v.source
	}
	found := ""
	for name, v := range variables.named {
		if local && strings.HasPrefix(name, "variable "+own+" of ") {
			if found != "" {
				return ""
			}
			found = v.source
		}
	}
	return found
}

// linesOf returns a section's line table, empty if the object has none.
func (o *Object) linesOf(s *Section) []line {
	if o.debug.lines == nil {
		return nil
	}
	lines, _ := o.debug.lines() // what was read before a mistake is right
	return lines[s]
}

func (o *Object) findLine(s *Section, offset uint64) (line, bool) {
	list := o.linesOf(s)
	i := sort.Search(len(list), func(i int) bool { return list[i].offset > offset })
	if i == 0 {
		return line{}, false
	}
	return list[i-1], true
}

// readLines reads the line tables of all compilation units.
func readLines(info *debugInfo, o *Object) (map[*Section][]line, error) {
	out := map[*Section][]line{}
	defer func() { sortLines(out) }() // what was read before a mistake is right
	units := info.data.Reader()
	for _, at := range info.units {
		units.Seek(at)
		unit, err := units.Next()
		if err != nil || unit == nil {
			return out, err
		}
		table, err := info.lines(unit)
		if err != nil || table == nil {
			continue
		}
		dir, _ := unit.Val(dwarf.AttrCompDir).(string)
		if err := addLines(out, o, table, dir); err != nil {
			return out, err
		}
	}
	return out, nil
}

// addLines reads one table. Its addresses tell the section, see placed.
func addLines(out map[*Section][]line, o *Object, table *dwarf.LineReader, dir string) error {
	var e dwarf.LineEntry
	for {
		err := table.Next(&e)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		section, offset := placed(o, e.Address)
		if section == nil || e.EndSequence || offset >= section.Size {
			continue
		}
		name := "?"
		if e.File != nil {
			name = strings.TrimPrefix(strings.TrimPrefix(e.File.Name, dir+"/"), "./")
		}
		out[section] = append(out[section], line{offset, name, e.Line})
	}
}

func sortLines(lines map[*Section][]line) {
	for _, list := range lines {
		sort.SliceStable(list, func(i, j int) bool { return list[i].offset < list[j].offset })
	}
}
