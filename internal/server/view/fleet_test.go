package view

import (
	"reflect"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/state"
)

// The event loop changes its hosts in place, so each field that refers to memory must be copied.
func TestDecidedHostSharesNothing(t *testing.T) {
	var h state.Host
	for _, field := range reflect.ValueOf(&h).Elem().Fields() {
		switch field.Kind() {
		case reflect.Pointer:
			field.Set(reflect.New(field.Type().Elem()))
		case reflect.Slice:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		case reflect.Map:
			field.Set(reflect.MakeMap(field.Type()))
		}
	}
	copied := cloneDecided(h)
	if !reflect.DeepEqual(copied, h) {
		t.Errorf("got %+v, want %+v", copied, h)
	}
	for about, field := range reflect.ValueOf(copied).Fields() {
		kind := field.Kind()
		if (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map) && field.Pointer() == reflect.ValueOf(h).FieldByIndex(about.Index).Pointer() {
			t.Errorf("cloneDecided shares %s", about.Name)
		}
	}
}
