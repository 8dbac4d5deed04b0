package wire

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

type inner struct {
	Old string `json:"old"`
	New string `json:"new,omitempty" since:"2"`
}

type outer struct {
	At    time.Time `json:"at,omitzero"`
	New   int       `json:"new,omitempty" since:"2"`
	Inner inner     `json:"inner"`
	List  []inner   `json:"list"`
	Ref   *inner    `json:"ref"`
	Bytes []byte    `json:"bytes"`
}

func TestForLeavesOutWhatCameLater(t *testing.T) {
	x := inner{"o", "n"}
	v := outer{At: time.Unix(1, 0).UTC(), New: 7, Inner: x, List: []inner{x, x}, Ref: &x, Bytes: []byte("b")}
	const old = `{"at":"1970-01-01T00:00:01Z","inner":{"old":"o"},"list":[{"old":"o"},{"old":"o"}],"ref":{"old":"o"},"bytes":"Yg=="}`
	for _, tc := range []struct {
		name string
		v    any
		want string
	}{
		{"to protocol 1", For(1, v), old},
		{"what v points to", For(1, &v), old},
		{"any", For[any](1, v), old},
		{"to protocol 2, and the value is as it was", For(2, v), strings.NewReplacer(`,"inner"`, `,"new":7,"inner"`, `"old":"o"`, `"old":"o","new":"n"`).Replace(old)},
		{"nothing", For[any](1, nil), "null"},
	} {
		if got, err := json.Marshal(tc.v); err != nil || string(got) != tc.want {
			t.Errorf("%s: %v\n got %s\nwant %s", tc.name, err, got, tc.want)
		}
	}
}

// TestFieldsAfterProtocol1HaveTheirTag: testdata/protocol-1 lists every field
// that peers of protocol 1 know. It never changes.
func TestFieldsAfterProtocol1HaveTheirTag(t *testing.T) {
	data, err := os.ReadFile("testdata/protocol-1")
	if err != nil {
		t.Fatal(err)
	}
	known := strings.Fields(string(data))
	for _, v := range []any{Desired{}, Permit{}, Orders{}, Report{}, Beat{}, JoinRequest{}, JoinReply{}, Nonce{}, RenewRequest{}, RenewReply{}} {
		eachField(reflect.TypeOf(v), func(owner reflect.Type, f reflect.StructField) {
			name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			path, late := owner.Name()+"."+name, f.Tag.Get("since") != ""
			if slices.Contains(known, path) == late {
				t.Errorf(`%s: a field that came after protocol 1 has the tag since:"2", and no other has it`, path)
			}
			if late && !strings.Contains(options, "omit") {
				t.Errorf("%s: needs omitempty or omitzero, or an old peer sees it", path)
			}
		})
	}
}

// eachField visits the fields of a type and of the types in it, as JSON has them.
func eachField(t reflect.Type, visit func(owner reflect.Type, f reflect.StructField)) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		eachField(t.Elem(), visit)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() && f.Tag.Get("json") != "-" {
				visit(t, f)
				// For drops a late field whole, so the shared types inside one need no tags.
				if shared := (f.Type.Kind() == reflect.Pointer || f.Type.Kind() == reflect.Slice) && f.Type.Elem().PkgPath() != t.PkgPath(); !shared || f.Tag.Get("since") == "" {
					eachField(f.Type, visit)
				}
			}
		}
	}
}
