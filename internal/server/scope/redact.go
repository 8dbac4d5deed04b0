package scope

import (
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Placeholder replaces the name or ID of a host outside the scope. It is a valid label value, so
// that a policy which contains it can still be parsed.
const Placeholder = "hidden-host"

// idLength is the length of a host ID.
const idLength = 26

// wordPattern matches a word that could be a host's name, with the label key before it, if any.
var wordPattern = lazy.Regexp(`(?:([\pL\pN_.-]+)=)?([\pL\pN_](?:[\pL\pN_.-]*[\pL\pN_])?)`)

// Words is a set of words.
type Words map[string]bool

// Hidden is the words that identify hosts outside a scope.
type Hidden struct{ IDs, Names Words }

// WordsIn returns the words of a response that Redact would replace if they identified a hidden host.
func WordsIn[T any](response T) Words {
	words := Words{}
	note := func(word string) bool {
		words[word] = true
		return false
	}
	redactor{isID: note, isName: note}.value(reflect.ValueOf(&response).Elem(), "")
	delete(words, "afloat") // a likely name for the server's own host, and the start of every suggested command
	return words
}

// WordsOfName returns the words by which a host's name appears in a text.
func WordsOfName(name string) []string {
	words := strings.FieldsFunc(name, func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsNumber(c) && !strings.ContainsRune("_.-", c)
	})
	for i, word := range words {
		words[i] = strings.Trim(word, ".-")
	}
	return words
}

// Redact returns a response without the hidden hosts. It removes the list items and map entries that
// have the ID of such a host, and replaces IDs and names in texts and in fields that name hosts.
// Other single words are states, codes and the like, which a host must not alter by choosing its name.
// The response may be shared, so Redact copies what it changes.
func Redact[T any](response T, hidden Hidden) T {
	r := redactor{isID: func(word string) bool { return hidden.IDs[word] }, isName: func(word string) bool { return hidden.Names[word] }}
	at := reflect.ValueOf(&response).Elem()
	if redacted, changed := r.value(at, ""); changed {
		at.Set(redacted)
	}
	return response
}

// verbatim has the fields with the caller's own input, which an edit would store again.
var verbatim = []string{"Policy", "YAML", "Select", "Search", "Value", "Synced"}

// redactor walks a value. Its methods return a changed copy, or report false and no value.
type redactor struct{ isID, isName func(word string) bool }

func (r redactor) value(v reflect.Value, field string) (reflect.Value, bool) {
	switch v.Kind() {
	case reflect.String:
		if text := r.text(v.String(), field); text != v.String() {
			return reflect.ValueOf(text).Convert(v.Type()), true
		}
	case reflect.Interface:
		return r.value(v.Elem(), field)
	case reflect.Pointer:
		if target, changed := r.value(v.Elem(), field); changed {
			return copyOf(target).Addr(), true
		}
	case reflect.Struct:
		return r.fields(v)
	case reflect.Slice:
		return r.items(v, field)
	case reflect.Map:
		return r.entries(v, field)
	}
	return reflect.Value{}, false
}

func copyOf(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	return out
}

func (r redactor) fields(v reflect.Value) (out reflect.Value, changed bool) {
	var visit func(part reflect.Value, path []int)
	visit = func(part reflect.Value, path []int) {
		for i := range part.NumField() {
			f := part.Type().Field(i)
			if f.Anonymous && f.Type.Kind() == reflect.Struct { // it has exported fields even if its type is unexported
				visit(part.Field(i), append(slices.Clip(path), i))
				continue
			}
			inherited := f.Name == "Select" && slices.Contains(inheritsSelector, part.Type())
			keep := slices.Contains(verbatim, f.Name) && !inherited
			if !f.IsExported() || keep {
				continue
			}
			redacted, differs := r.value(part.Field(i), f.Name)
			if !differs {
				continue
			}
			if !changed {
				out, changed = copyOf(v), true
			}
			out.FieldByIndex(append(slices.Clip(path), i)).Set(redacted)
		}
	}
	visit(v, nil)
	return out, changed
}

func (r redactor) items(v reflect.Value, field string) (out reflect.Value, changed bool) {
	for i := range v.Len() {
		item := v.Index(i)
		redacted, differs := r.value(item, field)
		dropped := r.describesHidden(item)
		if (differs || dropped) && !changed {
			out, changed = reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v.Slice(0, i)), true
		}
		if differs {
			item = redacted
		}
		if changed && !dropped {
			out = reflect.Append(out, item)
		}
	}
	return out, changed
}

func (r redactor) entries(v reflect.Value, field string) (reflect.Value, bool) {
	out, changed := reflect.MakeMapWithSize(v.Type(), v.Len()), false
	for key, value := range v.Seq2() {
		if r.isHiddenID(key) {
			changed = true
			continue
		}
		if redacted, differs := r.value(value, field); differs {
			value, changed = redacted, true
		}
		out.SetMapIndex(key, value)
	}
	return out, changed
}

// describesHidden reports whether a list item is a struct about one hidden host.
func (r redactor) describesHidden(item reflect.Value) bool {
	item = reflect.Indirect(item)
	if item.Kind() != reflect.Struct {
		return false
	}
	return slices.ContainsFunc([]string{"ID", "Host"}, func(name string) bool {
		f, found := item.Type().FieldByName(name)
		if !found {
			return false
		}
		id, err := item.FieldByIndexErr(f.Index)
		return err == nil && r.isHiddenID(id)
	})
}

func (r redactor) isHiddenID(v reflect.Value) bool {
	return v.Kind() == reflect.String && v.Len() == idLength && r.isID(v.String())
}

func (r redactor) text(text, field string) string {
	if field == "Select" {
		return r.selector(text)
	}
	namesHosts := field == "Host" || field == "Hosts" || strings.HasSuffix(field, "Names")
	hasNames := namesHosts || strings.ContainsAny(text, " \n")
	if !hasNames && len(text) < idLength {
		return text
	}
	return wordPattern().ReplaceAllStringFunc(text, func(match string) string {
		word := match[strings.IndexByte(match, '=')+1:]
		key := strings.TrimSuffix(match, word)
		hiddenID := len(word) == idLength && r.isID(word)
		mayBeName := key == "" || key == "name=" // the value of another label is no host's name
		if hiddenID || hasNames && mayBeName && r.isName(word) {
			return key + Placeholder
		}
		return match
	})
}
