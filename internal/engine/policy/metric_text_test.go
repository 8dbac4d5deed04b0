package policy

import "testing"

func TestMetricIsShownOnOneLine(t *testing.T) {
	if got, want := (Metric{Query: "errors # all\n  / requests"}).String(), "errors # all / requests"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
