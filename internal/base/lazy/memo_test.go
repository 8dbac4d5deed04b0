package lazy

import (
	"slices"
	"strconv"
	"testing"
)

func TestMemoKeepsResultsUpToItsLimit(t *testing.T) {
	var parsed []string
	atoi := Memo(2, func(text string) (int, error) {
		parsed = append(parsed, text)
		return strconv.Atoi(text)
	})
	for _, text := range []string{"1", "x", "2", "1", "x", "2", "3", "3", "1"} {
		want, wantErr := strconv.Atoi(text)
		if got, err := atoi(text); got != want || (err == nil) != (wantErr == nil) {
			t.Errorf("%q gives %d, %v", text, got, err)
		}
	}
	if want := []string{"1", "x", "2", "x", "3", "1"}; !slices.Equal(parsed, want) {
		t.Errorf("parsed %v, want %v", parsed, want)
	}
}
