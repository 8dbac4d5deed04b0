package kbuild

import (
	"slices"
	"strings"
)

// chunk is one top-level piece of C: a directive or a declaration.
type chunk struct {
	text string
	// words are what stands outside of comments, in order: names, numbers, strings, and
	// single characters of punctuation.
	words []string
	// odd: its parts do not fit together, because of conditions between them.
	odd bool
}

// chunks cuts a text into its directives and declarations.
func chunks(text string) []chunk {
	var out []chunk
	var c chunk
	depth, start := 0, 0
	var outer []int // depth where the conditions around begin
	end := func(at int) {
		if c.text = strings.TrimSpace(text[start:at]); len(c.words) > 0 {
			c.odd = c.odd || depth != 0
			out = append(out, c)
		}
		c, start, depth = chunk{}, at, 0
	}
	for at := 0; at < len(text); {
		if n := directiveAt(text, at); n > 0 {
			if depth == 0 {
				end(at)
			}
			directive := words(text[at : at+n])
			c.words = append(c.words, directive...)
			if within, last := depth, len(outer)-1; len(directive) > 1 {
				switch directive[1] {
				case "if", "ifdef", "ifndef":
					outer = append(outer, depth)
				case "else", "elif", "endif":
					if last >= 0 {
						depth = outer[last]
					}
					c.odd = c.odd || depth != within
					if directive[1] == "endif" {
						outer = outer[:max(0, last)]
					}
				}
			}
			if at += n; depth == 0 {
				end(at)
			}
			continue
		}
		word, n := nextWord(text[at:])
		at += n
		if word == "" {
			continue
		}
		c.words = append(c.words, word)
		switch word {
		case "{", "(":
			depth++
		case "}", ")":
			depth--
		}
		if depth == 0 && (word == ";" || word == "}" && isFunction(c.words)) {
			end(at)
		}
	}
	end(len(text))
	return out
}

// directiveAt is the length of the directive that begins at a place, with the lines that it goes on in.
func directiveAt(text string, at int) int {
	line := strings.LastIndexByte(text[:at], '\n') + 1
	if text[at] != '#' || strings.TrimLeft(text[line:at], " \t") != "" {
		return 0
	}
	var s lineScanner
	n := 0
	for l := range strings.Lines(text[at:]) {
		s.read(l)
		if n += len(l); !s.joined && !s.comment {
			break
		}
	}
	return n
}

// words lists what a text is made of, see chunk.
func words(text string) []string {
	var out []string
	for at := 0; at < len(text); {
		word, n := nextWord(text[at:])
		if at += n; word != "" {
			out = append(out, word)
		}
	}
	return out
}

// nextWord reads one word, and says how far it went; "" for space and comments.
func nextWord(text string) (string, int) {
	upTo := func(from int, mark string) int {
		if n := strings.Index(text[from:], mark); n >= 0 {
			return from + n + len(mark)
		}
		return len(text)
	}
	switch c := text[0]; {
	case strings.HasPrefix(text, "/*"):
		return "", upTo(2, "*/")
	case strings.HasPrefix(text, "//"):
		return "", upTo(2, "\n")
	case c == '"' || c == '\'':
		for i := 1; i < len(text) && text[i] != '\n'; i++ {
			if text[i] == '\\' {
				i++
			} else if text[i] == c {
				return text[:i+1], i + 1
			}
		}
		return text[:1], 1
	case isWord(c):
		n := 1
		for n < len(text) && isWord(text[n]) {
			n++
		}
		return text[:n], n
	case c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\\':
		return "", 1
	}
	return text[:1], 1
}

func isWord(c byte) bool {
	return c == '_' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
}

// isFunction says that a chunk that ends in } is a function: its body follows parentheses.
func isFunction(words []string) bool {
	at := slices.Index(words, "{")
	return at > 0 && slices.Contains(words[:at], "(") && !slices.Contains(words[:at], "=")
}

// attributes may stand before the parentheses of a declaration without being its name.
const attributes = " __attribute__ __aligned __printf __scanf __acquires __releases __must_hold __cond_acquires __cond_lock __alloc_size" +
	" __section __malloc __assume_aligned __nonnull __format __no_sanitize __diag_ignore __diag_pop __diag_push "

// storage are the words of a declaration that are neither type nor name.
const storage = " static extern inline __inline __inline__ __always_inline const volatile noinline asmlinkage __must_check __maybe_unused __pure" +
	" __attribute_const__ __cold __hot __init __exit notrace __visible __noreturn __packed __user __iomem __percpu __rcu __force "

func among(list, word string) bool { return strings.Contains(list, " "+word+" ") }

// defines lists the names by which others use what a chunk defines; false where that
// cannot be told, or where it has an effect that nobody has to name.
func (c chunk) defines() ([]string, bool) {
	w := c.words
	if w[0] == "#" {
		if len(w) > 2 && (w[1] == "define" || w[1] == "undef") {
			return w[2:3], true
		}
		return nil, false
	}
	if c.odd || !isWord(w[0][0]) {
		return nil, false
	}
	names, ok := c.declared()
	for i, word := range w {
		if word == "#" && i+2 < len(w) && (w[i+1] == "define" || w[i+1] == "undef") {
			names = append(names, w[i+2])
		}
	}
	return names, ok
}

// head is what stands before the body of a function; nil for all else.
func (c chunk) head() []string {
	if c.odd || c.words[0] == "#" || !isFunction(c.words) {
		return nil
	}
	return c.words[:slices.Index(c.words, "{")]
}

// declares says that a chunk defines types, constants or what others have, and nothing else.
func (c chunk) declares() bool {
	_, ok := c.defines()
	return ok && c.words[0] != "#" && c.head() == nil
}

func (c chunk) declared() ([]string, bool) {
	w, head := c.words, c.words
	if body := slices.Index(w, "{"); body >= 0 {
		head = w[:body]
	}
	plain := w[len(w)-1] == ";" && !slices.ContainsFunc(w, func(s string) bool { return strings.Contains("(){}=,:", s) })
	switch {
	case isFunction(w):
		// Any other function is compiled wherever it is included.
		if !slices.Contains(head, "static") || !slices.ContainsFunc(head, func(s string) bool { return among(" inline __inline __inline__ __always_inline ", s) }) {
			return nil, false
		}
		return functionName(head)
	case w[0] != "typedef" && len(head) < len(w):
		return typeNames(w)
	case plain && (w[0] == "typedef" || w[0] == "extern" || w[0] == "struct" && len(w) == 3):
		if array := slices.Index(w, "["); array >= 0 {
			w = w[:array+1]
		}
		return w[len(w)-2 : len(w)-1], true
	case w[0] != "typedef" && slices.Contains(w, "(") && w[len(w)-1] == ";" && !slices.Contains(w, "="):
		return functionName(head)
	}
	return nil, false
}

// functionName finds the word before the parameters. What has no type before it calls a macro.
func functionName(head []string) ([]string, bool) {
	depth, plain := 0, []string{}
	for i, w := range head {
		switch {
		case w == "(":
			if depth++; depth > 1 {
				continue
			}
			if i == 0 || len(plain) == 0 || head[i-1] != plain[len(plain)-1] {
				return nil, false // a pointer to a function, or an attribute that is not known
			}
			name := head[i-1]
			if !among(attributes, name) {
				return []string{name}, len(plain) > 1 && strings.ToUpper(name) != name
			}
			plain = plain[:len(plain)-1]
		case w == ")":
			depth--
		case depth == 0 && isWord(w[0]) && !among(storage, w):
			plain = append(plain, w)
		}
	}
	return nil, false
}

// typeNames lists the tags of a struct, union or enum and of what is defined in it, and
// the constants of an enum.
func typeNames(w []string) ([]string, bool) {
	for end := len(w) - 1; end > 0 && w[end] != "}"; end-- {
		if isWord(w[end][0]) && !among(storage, w[end]) && !among(attributes, w[end]) {
			return nil, false // it also declares a variable
		}
	}
	names := constants(w)
	for i, word := range w[:len(w)-1] {
		if i > 0 && isWord(word[0]) && among(" struct union enum ", w[i-1]) && (i == 1 || w[i+1] == "{" || strings.HasPrefix(w[i+1], "__")) {
			names = append(names, word)
		}
	}
	return names, len(names) > 0 && among(" struct union enum ", w[0])
}

// constants lists what enums define: the words that follow their { or a comma, up to a value.
func constants(w []string) []string {
	var names []string
	within, begins := false, false
	for i, word := range w {
		switch {
		case word == "{":
			at := i - 1 // behind it the enum's name, and perhaps an attribute
			for at > max(0, i-3) && w[at] != "enum" && isWord(w[at][0]) {
				at--
			}
			within = at >= 0 && w[at] == "enum"
			begins = within
		case word == "}":
			within = false
		case word == "," || word == "=":
			begins = word == ","
		case within && begins && isWord(word[0]) && (word[0] < '0' || word[0] > '9') && !among(" if ifdef ifndef elif else endif defined ", word):
			names = append(names, word)
		}
	}
	return names
}
