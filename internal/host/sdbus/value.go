package sdbus

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// value has the lines that systemctl prints for a property.
type value []string

// valueOf reads the variant of a property. A command lacks the times and the result of its last run.
// It leaves to systemctl what needs quotes or tables of names, and the restrictions that few services have.
func valueOf(name string, d *decoder) (v value, err error) {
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
		v, err = numberOf(name, d.uint64())
	case "ay":
		var id []byte
		d.array(1, func() { id = append(id, d.byte()) })
		v = value{fmt.Sprintf("%x", id)}
	case "as":
		v, err = listOf(d.texts())
	case "(uo)":
		v = value{jobOf(d)}
	case "a(ss)":
		v, err = pairsOf(name, d)
	case "a(sb)":
		d.array(alignStruct, func() { v = append(v, d.text()+" (ignore_errors="+yesOrNo(d.uint32())+")") })
	case "a(sasbttttuii)":
		d.array(alignStruct, func() { v = append(v, commandOf(d, func() string { return "ignore_errors=" + yesOrNo(d.uint32()) })) })
	case "a(sasasttttuii)":
		d.array(alignStruct, func() { v = append(v, commandOf(d, func() string { return "flags=" + strings.Join(d.texts(), " ") })) })
	case "(bas)":
		d.align(alignStruct)
		sign := map[uint32]string{0: "~"}[d.uint32()] // of a deny list
		v = value{sign + strings.Join(d.texts(), " ")}
	case "a(ssbt)", "a(ssba(ss))", "a(sba(ss))", "a(iayu)":
		v, err = emptyList(d)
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

func numberOf(name string, n uint64) (value, error) {
	switch {
	case name == "AmbientCapabilities" && n != 0:
		return nil, errUnsupported
	case name == "AmbientCapabilities":
		return value{""}, nil
	case strings.HasPrefix(name, "Limit") && n == math.MaxUint64:
		return value{"infinity"}, nil
	}
	return value{strconv.FormatUint(n, 10)}, nil
}

// plainWord matches what systemctl prints as it is, or quotes only for its backslashes.
var plainWord = lazy.Regexp(`^[\w:@./,=+\\-]+$`)

func listOf(words []string) (value, error) {
	for i, word := range words {
		if !plainWord().MatchString(word) {
			return nil, errUnsupported
		}
		if strings.Contains(word, `\`) {
			words[i] = `"` + strings.ReplaceAll(word, `\`, `\\`) + `"`
		}
	}
	return value{strings.Join(words, " ")}, nil
}

func pairsOf(name string, d *decoder) (v value, err error) {
	if name != "Listen" {
		return emptyList(d)
	}
	d.array(alignStruct, func() {
		kind, address := d.text(), d.text()
		v = append(v, address+" ("+kind+")")
	})
	return v, nil
}

func emptyList(d *decoder) (value, error) {
	if size := d.uint32(); size > 0 {
		return nil, errUnsupported
	}
	return value{""}, nil
}

// jobOf returns the number of a unit's job, or "" if it has none.
func jobOf(d *decoder) string {
	d.align(alignStruct)
	if id := d.uint32(); id != 0 {
		return strconv.FormatUint(uint64(id), 10)
	}
	return ""
}

// commandOf reads an entry of a property such as ExecStart. options reads the field after the arguments.
func commandOf(d *decoder, options func() string) string {
	const lastRunSize = 4*8 + 3*4 // four times, a process ID, a code and a status
	path, args, how := d.text(), d.texts(), options()
	d.take(alignStruct, lastRunSize)
	return fmt.Sprintf("{ path=%s ; argv[]=%s ; %s }", path, strings.Join(args, " "), how)
}
