package humanize

import "strings"

// Keyword returns the one of some keywords that a text spells, in any letter case.
func Keyword[T ~string](text string, keywords ...T) (keyword T, ok bool) {
	for _, k := range keywords {
		if strings.EqualFold(text, string(k)) {
			return k, true
		}
	}
	return "", false
}
