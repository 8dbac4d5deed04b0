package sdbus

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// value has the lines that systemctl prints for a property.
type value []string

// valueOf reads a variant. A command lacks the times and the result of its last run.
func valueOf(d *decoder) (v value, err error) {
	switch d.signature() {
	case "s":
		v = value{d.text()}
	case "b":
		v = value{yesOrNo(d.uint32())}
	case "u":
		v = value{strconv.FormatUint(uint64(d.uint32()), 10)}
	case "i":
		v = value{strconv.Itoa(int(int32(d.uint32())))}
	case "t":
		v = value{strconv.FormatUint(d.uint64(), 10)}
	case "ay":
		var id []byte
		d.array(1, func() { id = append(id, d.byte()) })
		v = value{fmt.Sprintf("%x", id)}
	case "as":
		v = value{unitList(d.texts())}
	case "(uo)":
		v = value{jobOf(d)}
	case "a(ss)":
		d.array(alignStruct, func() {
			kind, address := d.text(), d.text()
			v = append(v, address+" ("+kind+")")
		})
	case "a(sasbttttuii)":
		d.array(alignStruct, func() { v = append(v, commandOf(d)) })
	default:
		err = errUnsupported
	}
	return v, cmp.Or(d.err, err)
}

func yesOrNo(value uint32) string {
	if value != 0 {
		return "yes"
	}
	return "no"
}

// unitList joins names of units. A backslash is the only character of a name that systemctl quotes.
func unitList(names []string) string {
	for i, name := range names {
		if strings.Contains(name, `\`) {
			names[i] = `"` + strings.ReplaceAll(name, `\`, `\\`) + `"`
		}
	}
	return strings.Join(names, " ")
}

// jobOf returns the number of a unit's job, or "" if it has none.
func jobOf(d *decoder) string {
	d.align(alignStruct)
	if id := d.uint32(); id != 0 {
		return strconv.FormatUint(uint64(id), 10)
	}
	return ""
}

// commandOf reads an entry of a property such as ExecStart.
func commandOf(d *decoder) string {
	const lastRunSize = 4*8 + 3*4 // four times, a process ID, a code and a status
	path, args, ignoresErrors := d.text(), d.texts(), d.uint32()
	d.take(alignStruct, lastRunSize)
	return fmt.Sprintf("{ path=%s ; argv[]=%s ; ignore_errors=%s }", path, strings.Join(args, " "), yesOrNo(ignoresErrors))
}
