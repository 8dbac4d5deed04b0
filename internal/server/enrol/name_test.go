package enrol

import "testing"

func TestNamesWithControlCharacters(t *testing.T) {
	for name, want := range map[string]bool{"web5": true, "wéb5.example.org": true, "": true,
		"web5\r": false, "web5\n": false, "a\tb": false, "\x1b[2J": false, "\ufeffweb5": false, "a\u00a0b": false, "a\xffb": false} {
		if namable(name) != want {
			t.Errorf("%q: accepted is %v, want %v", name, !want, want)
		}
	}
}
