package software

import (
	"path"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// directive is one statement of a configuration file.
type directive struct {
	// name is in lower case.
	name  string
	args  []string
	block directives
}

type directives []directive

// unread is the name of the directive that stands for text which could not be read or understood.
const unread = "\x00"

// arg returns an argument, or "".
func (d directive) arg(i int) string {
	if i < 0 || i >= len(d.args) {
		return ""
	}
	return d.args[i]
}

func (all directives) where(keep func(directive) bool) (found directives) {
	for _, d := range all {
		if keep(d) {
			found = append(found, d)
		}
	}
	return found
}

func (all directives) named(names ...string) directives {
	return all.where(func(d directive) bool { return slices.Contains(names, d.name) })
}

// with returns the directives that have an argument, in any case.
func (all directives) with(arg string) directives {
	return all.where(func(d directive) bool {
		return slices.ContainsFunc(d.args, func(a string) bool { return strings.EqualFold(a, arg) })
	})
}

func (all directives) has(names ...string) bool { return len(all.named(names...)) > 0 }

// last returns the last directive with a name, or the zero value.
func (all directives) last(name string) (found directive) {
	for _, d := range all.named(name) {
		found = d
	}
	return found
}

// blocks returns the directives one level down.
func (all directives) blocks() (inner directives) {
	for _, d := range all {
		inner = append(inner, d.block...)
	}
	return inner
}

// deep returns the directives of all levels, without those inside the blocks with some names.
func (all directives) deep(except ...string) (flat directives) {
	for _, d := range all {
		flat = append(flat, d)
		if !slices.Contains(except, d.name) {
			flat = append(flat, d.block.deep(except...)...)
		}
	}
	return flat
}

// syntax is a format of configuration files.
type syntax struct {
	// split calls emit for each statement of a text.
	split func(text string, emit func(words []string, ends ending))
	// includes are the directives that stand for other files.
	includes []string
}

// ending is what follows the words of a statement.
type ending int

const (
	nothing ending = iota
	opens
	closes
)

// Limits of one configuration. maxIncludes ends one that includes itself.
const (
	maxIncludes = 4096 // files
	maxNesting  = 32
)

// load parses the files that match a pattern, with those that they include. Relative paths begin at dir.
func (p Running) load(pattern, dir string, s syntax) directives {
	filesLeft := maxIncludes
	var include func(pattern string, depth int) directives
	include = func(pattern string, depth int) (all directives) {
		if !path.IsAbs(pattern) {
			pattern = path.Join(dir, pattern)
		}
		if filesLeft <= 0 || depth > maxNesting || !path.IsAbs(pattern) {
			filesLeft = 0
			return directives{{name: unread}}
		}
		texts, ok := p.Read(pattern)
		filesLeft -= max(len(texts), 1)
		for _, text := range texts {
			all = append(all, s.parse(text, func(pattern string) directives { return include(pattern, depth+1) })...)
		}
		if !ok {
			all = append(all, directive{name: unread})
		}
		return all
	}
	return include(pattern, 0)
}

func (s syntax) parse(text string, include func(pattern string) directives) directives {
	open, balanced := directives{{}}, true // the file, and the blocks that have not ended
	s.split(text, func(words []string, ends ending) {
		var d directive
		if len(words) > 0 {
			d = directive{name: strings.ToLower(words[0]), args: words[1:]}
		}
		inner := &open[len(open)-1]
		switch {
		case ends == opens && len(open) <= maxNesting:
			open = append(open, d)
		case ends == closes && len(open) > 1:
			open = open[:len(open)-1]
			open[len(open)-1].block = append(open[len(open)-1].block, *inner)
		case ends != nothing:
			balanced = false
		case slices.Contains(s.includes, d.name):
			inner.block = append(inner.block, include(d.arg(0))...)
		case len(words) > 0:
			inner.block = append(inner.block, d)
		}
	})
	if !balanced || len(open) > 1 {
		return directives{{name: unread}}
	}
	return open[0].block
}

// cutNginxWord returns the first comment, quoted text, sign or word of a text that does not begin with a space.
// A regular expression takes ten times as long, and a configuration is read several times in each update.
func cutNginxWord(text string) (word, rest string) {
	end := 1
	switch first := text[0]; first {
	case '#':
		word, rest, _ = strings.Cut(text, "\n")
		return word, rest
	case '{', '}', ';':
		return text[:1], text[1:]
	case '"', '\'':
		for ; end < len(text) && text[end] != first; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		if end < len(text) {
			return text[:end+1], text[end+1:]
		}
	}
	for end = 0; end < len(text) && strings.IndexByte(nginxSpaces+"{;", text[end]) < 0; end++ {
		if pair := text[end:min(end+2, len(text))]; pair == "${" || len(pair) == 2 && pair[0] == '\\' {
			end++
		}
	}
	return text[:end], text[end:]
}

const nginxSpaces = " \t\n\f\r"

// splitNginx reads statements that end with a semicolon.
func splitNginx(text string, emit func([]string, ending)) {
	var words []string
	for text = strings.TrimLeft(text, nginxSpaces); text != ""; text = strings.TrimLeft(text, nginxSpaces) {
		var word string
		word, text = cutNginxWord(text)
		if i := slices.Index([]string{nothing: ";", opens: "{", closes: "}"}, word); i >= 0 {
			emit(words, ending(i))
			words = nil
		} else if !strings.HasPrefix(word, "#") {
			words = append(words, unquoted(word))
		}
	}
}

// unquoted removes one pair of quotes. The format of a log has further ones inside it.
func unquoted(word string) string {
	if last := len(word) - 1; last > 0 && word[0] == word[last] && strings.Contains(`"'`, word[:1]) {
		return word[1:last]
	}
	return word
}

var lineWords = lazy.Regexp(`"(?:\\.|[^"\\])*"|\S+`)

// wordsOf returns the words of a line, without their quotes and without a comment.
func wordsOf(line string) (words []string) {
	for _, word := range lineWords().FindAllString(line, -1) {
		if strings.HasPrefix(word, "#") {
			break
		}
		words = append(words, unquoted(word))
	}
	return words
}

var assignment = lazy.Regexp(`^(\s*\w+)\s*=`)

// splitLines reads one statement from each line, and blocks in braces, as Caddy and Dovecot have them.
func splitLines(text string, emit func([]string, ending)) {
	for line := range strings.Lines(text) {
		words := wordsOf(assignment().ReplaceAllString(line, "$1 = "))
		switch last := len(words) - 1; {
		case last >= 0 && words[last] == "{":
			emit(words[:last], opens)
		case last == 0 && words[0] == "}":
			emit(nil, closes)
		default:
			emit(words, nothing)
		}
	}
}

// splitApache reads one statement from each line, and blocks in tags.
func splitApache(text string, emit func([]string, ending)) {
	for line := range strings.Lines(strings.NewReplacer("\\\n", " ", "\\\r\n", " ").Replace(text)) {
		tag, isTag := strings.CutPrefix(strings.TrimSpace(line), "<")
		switch {
		case !isTag:
			emit(wordsOf(line), nothing)
		case strings.HasPrefix(tag, "/"):
			emit(nil, closes)
		default:
			emit(wordsOf(strings.TrimSuffix(tag, ">")), opens)
		}
	}
}
