package httpapi

import (
	"strings"
	"testing"
)

func TestRoles(t *testing.T) {
	roles, err := ReadRoles(strings.NewReader("# who may\n12001 operator\n\n12002 admin # all\n"))
	if err != nil {
		t.Fatal(err)
	}
	for uid, want := range map[uint32]Role{0: Admin, 12001: Operator, 12002: Admin, 12003: Viewer} {
		if got := roles.Of(uid); got != want {
			t.Errorf("uid %d is %s, want %s", uid, got, want)
		}
	}
	for _, bad := range []string{"12001", "12001 king", "no-such-user-here viewer", "1 viewer x"} {
		if _, err := ReadRoles(strings.NewReader(bad)); err == nil {
			t.Errorf("roles %q were accepted", bad)
		}
	}
}
