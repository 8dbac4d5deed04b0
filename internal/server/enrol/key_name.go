package enrol

import (
	"strings"
)

// KeyMark precedes the ID in the name of an operator who uses an API key. Stored policies have such names.
const KeyMark = " (key "

// KeyOf returns the ID of the API key in an operator's name, or "".
func KeyOf(name string) string {
	i := strings.LastIndex(name, KeyMark)
	if i < 0 || !strings.HasSuffix(name, ")") {
		return ""
	}
	return name[i+len(KeyMark) : len(name)-1]
}
