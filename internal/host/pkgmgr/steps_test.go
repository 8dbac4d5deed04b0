package pkgmgr

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestSteps(t *testing.T) {
	const ssl, mail, db, plugin, web = 0, 1, 2, 3, 4
	tx := Transaction{Units: []Unit{ssl: {}, mail: {Stops: true, Follows: []int{ssl, db}}, db: {Stops: true, Follows: []int{ssl}}, plugin: {Needs: []int{mail}}, web: {Follows: []int{ssl, db}}, {}}}
	for i, name := range []string{"ssl", "mail", "db", "plugin", "web", "editor"} {
		tx.Changes = append(tx.Changes, Change{Package: packages.Package{Name: name}, Unit: i})
	}
	circular := Transaction{Changes: tx.Changes[:3], Units: []Unit{ssl: {Follows: []int{db}}, mail: {Stops: true, Follows: []int{db}}, db: {Stops: true, Follows: []int{ssl, mail}}}}
	for want, steps := range map[string][]Transaction{
		"ssl editor, db, mail, plugin web": tx.Steps(false, nil),
		"ssl plugin editor, db, mail, web": tx.Steps(true, nil),
		"mail, ssl plugin editor, db, web": tx.Steps(false, []int{mail}),
		"mail plugin, ssl editor, db, web": tx.Steps(true, []int{mail}),
		"ssl web":                          tx.Part([]int{ssl, web}).Steps(false, nil),
		"ssl, db, mail":                    circular.Steps(false, nil),
		"ssl mail db plugin web editor":    Transaction{Changes: tx.Changes}.Steps(false, nil),
	} {
		var got []string
		for _, step := range steps {
			var names []string
			for _, c := range step.Changes {
				names = append(names, c.Name)
			}
			got = append(got, strings.Join(names, " "))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
