package elfdiff

import (
	"slices"
	"strings"
)

// Descriptive reports whether a .modinfo field can change without an effect on the running kernel.
// Namespace imports count: the live patch declares those that its own code needs.
// Fields of built-in code have the module's name and a dot before the key.
func Descriptive(field string) bool {
	key, _, _ := strings.Cut(field, "=")
	return slices.Contains([]string{"import_ns", "description", "author"}, key[strings.LastIndexByte(key, '.')+1:])
}

// loaderFields returns the fields of .modinfo that decide when and how a module is loaded, sorted.
func loaderFields(sections []*Section) []string {
	var out []string
	for _, s := range sections {
		out = append(out, strings.Split(string(s.Data), "\x00")...)
	}
	slices.Sort(out)
	return slices.DeleteFunc(out, func(field string) bool { return field == "" || Descriptive(field) })
}
