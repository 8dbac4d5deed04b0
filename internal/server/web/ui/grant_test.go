package ui

import "testing"

// "operator:$SELECT" with the variable unset must not grant all hosts.
func TestGrantWithAnEmptySelectorIsRefused(t *testing.T) {
	for text, valid := range map[string]bool{"operator": true, "operator:service=db": true, "operator:": false, "admin: ": false} {
		if _, err := parseGrant(text); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}
