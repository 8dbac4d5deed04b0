package ui

import (
	"slices"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
)

func TestNoticeKeepsTheCaseOfAHostName(t *testing.T) {
	const text = "h1 is testing zlib=1.3 first"
	notices, remarks := hostNotices(api.Explanation{Causes: []api.Cause{{Code: string(reason.UpdateOnTrial), Text: text}}})
	if all := slices.Concat(notices, remarks); len(all) != 1 || all[0].Text != text {
		t.Errorf("got %+v, want %q", all, text)
	}
}
