package build

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// uses says that a text has the name anywhere but in definitions of macros.
func uses(text, name string) bool {
	word := regexp.MustCompile(`\b` + regexp.QuoteMeta(name) + `\b`)
	for line := range strings.Lines(text) {
		if strings.Contains(line, name) && !macroLine().MatchString(line) && word.MatchString(line) {
			return true
		}
	}
	return false
}

// macro is a number whose value changed; taker has its old one, "" if nothing has.
type macro struct{ name, taker string }

// remembered says that a text keeps the value of a macro in objects, and asks objects for
// it: a state or flag, unlike a length of time or what a device wants to see.
func remembered(text, name string) bool {
	name = regexp.QuoteMeta(name)
	kept := regexp.MustCompile(`(->|\.)\w+\s*\|?=[^;=]*\b` + name + `\b|\b(__|test_and_)?set_bit\(\s*` + name + `\b` +
		`|\b(WRITE_ONCE|atomic_set|smp_store_release|rcu_assign_pointer|RCU_INIT_POINTER|xchg)\([^;=]*(->|\.)\w+,\s*` + name + `\b`)
	asked := regexp.MustCompile(`(->|\.)\w+\)?\s*(&|==|!=)\s*\(?` + name + `\b|\btest_(and_\w+_)?bit\(\s*` + name + `\b`)
	return kept.MatchString(text) && asked.MatchString(text)
}

// renumbered finds macros that stand for something else than they did.
func renumbered(original, patched string) []macro {
	const unknown = "one"
	was, is := numbers(original), numbers(patched)
	for _, name := range redefined(original, patched) {
		if was[name] == "" || is[name] == "" { // other words for a value that the text alone does not tell
			was[name], is[name] = unknown, "another"
		}
	}
	var out []macro
	for _, name := range slices.Sorted(maps.Keys(was)) {
		now, kept := is[name]
		if !kept || now == was[name] || counts().MatchString(name) {
			continue
		}
		m := macro{name: name}
		if was[name] != unknown {
			m.taker = taker(name, was, is)
		}
		out = append(out, m)
	}
	return out
}

// taker is a macro of the same set that has newly got the value which one had.
func taker(name string, was, is map[string]string) string {
	for _, other := range slices.Sorted(maps.Keys(is)) {
		before, had := was[other]
		if other != name && is[other] == was[name] && (!had || before != is[other]) && related(name, other) {
			return other
		}
	}
	return ""
}

// counts finds names of limits and numbers of things, which grow with a set.
var counts = lazy.Regexp(`(^|_)(MAX|MIN|NUM|NR|N|COUNT|CNT|TOTAL|LAST|END|SIZE|LEN|LENGTH|LIMIT|ALL|MASK|BITS)(_|$)`)

// related says that two names begin with the same words, as those of one set of flags do.
func related(a, b string) bool {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return strings.LastIndexByte(a[:n], '_') >= 2
}

var macroLine = lazy.Regexp(`^\s*#\s*define\s+(\w+)\s+(\S.*?)\s*$`)

var comment = lazy.Regexp(`/\*.*?(\*/|$)|//.*`)

// redefined lists the macros without parameters that a patch gives another text.
func redefined(original, patched string) []string {
	was, names := map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(original) {
		if m := macroLine().FindStringSubmatch(comment().ReplaceAllString(line, "")); m != nil {
			was[m[1]+" "+m[2]], names[m[1]] = true, true
		}
	}
	var out []string
	for line := range strings.Lines(patched) {
		if m := macroLine().FindStringSubmatch(comment().ReplaceAllString(line, "")); m != nil && names[m[1]] && !was[m[1]+" "+m[2]] {
			out = append(out, m[1])
		}
	}
	return out
}

// numbers lists the macros of a text that stand for a whole number.
func numbers(text string) map[string]string {
	bodies := map[string]string{}
	for line := range strings.Lines(text) {
		if m := macroLine().FindStringSubmatch(comment().ReplaceAllString(line, "")); m != nil {
			bodies[m[1]] = m[2]
		}
	}
	out := map[string]string{}
	for name := range bodies {
		if v := number(bodies, name, 0); v.Kind() == constant.Int {
			out[name] = v.ExactString()
		}
	}
	return out
}

// cast is a type in brackets: what is cast keeps its value, also as a pointer.
var cast = lazy.Regexp(`\(\s*(?:(?:const|unsigned|signed|void|char|short|int|long|__force|(?:struct|union|enum)\s+\w+|[us](?:8|16|32|64)|__[a-z]+\d+|\w+_t)\b\s*)+\**\s*\)`)

var suffix = lazy.Regexp(`\b(0[xX][0-9a-fA-F]+|\d+)[uUlL]+\b`)

// number evaluates a macro. Go's expressions are enough like those of C for constants.
func number(bodies map[string]string, name string, depth int) constant.Value {
	const deepest = 8
	body, ok := bodies[name]
	if !ok || depth > deepest || len(body) > 200 {
		return constant.MakeUnknown()
	}
	body = suffix().ReplaceAllString(cast().ReplaceAllString(body, ""), "$1")
	e, err := parser.ParseExpr(strings.ReplaceAll(body, "~", "^"))
	if err != nil {
		return constant.MakeUnknown()
	}
	return evaluate(e, func(name string) constant.Value { return number(bodies, name, depth+1) })
}

func evaluate(e ast.Expr, named func(string) constant.Value) constant.Value {
	const widest = 63
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind == token.INT {
			return constant.MakeFromLiteral(e.Value, e.Kind, 0)
		}
	case *ast.Ident:
		return named(e.Name)
	case *ast.ParenExpr:
		return evaluate(e.X, named)
	case *ast.UnaryExpr:
		if x := evaluate(e.X, named); x.Kind() == constant.Int && (e.Op == token.SUB || e.Op == token.XOR) {
			return constant.UnaryOp(e.Op, x, 0)
		}
	case *ast.CallExpr:
		if f, ok := e.Fun.(*ast.Ident); ok && len(e.Args) == 1 && (f.Name == "BIT" || f.Name == "BIT_ULL" || f.Name == "_BITUL") {
			if n, exact := constant.Uint64Val(constant.ToInt(evaluate(e.Args[0], named))); exact && n <= widest {
				return constant.Shift(constant.MakeInt64(1), token.SHL, uint(n))
			}
		}
	case *ast.BinaryExpr:
		x, y := evaluate(e.X, named), evaluate(e.Y, named)
		if x.Kind() != constant.Int || y.Kind() != constant.Int {
			break
		}
		switch e.Op {
		case token.SHL:
			if n, exact := constant.Uint64Val(y); exact && n <= widest {
				return constant.Shift(x, token.SHL, uint(n))
			}
		case token.ADD, token.SUB, token.MUL, token.OR, token.AND:
			return constant.BinaryOp(x, e.Op, y)
		}
	}
	return constant.MakeUnknown()
}
