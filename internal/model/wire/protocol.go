package wire

import (
	"reflect"
	"strconv"
)

// Protocol is what this build speaks. Each side says so in the header
// HeaderProtocol of its NATS messages and HTTP requests; without one a peer
// speaks protocol 1.
//
//   - 1 refuses JSON fields that it does not know.
//   - 2 passes over them, so that either side may be upgraded first.
//   - 3 understands HeaderLater.
//   - 4 reads bundles and withdrawal lists whose signature covers a hash.
//   - 5 follows the rotations of publisher keys.
//   - 6 installs and undoes parts of a package set, and reports an UpdateResult.
//
// So a field that came after protocol 1 is sent only to a peer that speaks more:
// give it the tag `since:"2"`, and For leaves it out where it must. It needs
// omitempty or omitzero too. Signed payloads are read by the same rule: the
// signature covers what was sent.
const Protocol = 6

// UpdatesProtocol is the first protocol whose agents treat each update of a set separately.
const UpdatesProtocol = 6

// RotationProtocol is the first protocol whose agents follow the rotations of publisher keys.
const RotationProtocol = 5

// OldestProtocol is the oldest protocol that this build accepts from a peer.
const OldestProtocol = 1

// HeaderProtocol names the header that carries Protocol.
const HeaderProtocol = "Afloat-Protocol"

// HeaderLater is in an answer that says only when to ask again: a duration. Who speaks less than
// protocol 3 gets none, and asks again by itself.
const HeaderLater = "Afloat-Later"

// Speaks is the protocol that a header names: 1 for none, or for one that is no
// number; never more than this build's own.
func Speaks(header string) int {
	n, err := strconv.Atoi(header)
	if err != nil || n < 1 {
		return 1
	}
	return min(n, Protocol)
}

// For is v as a peer of that protocol may get it: without the fields that came
// later. What v points to is copied before it is changed.
func For[T any](protocol int, v T) T {
	if protocol >= Protocol {
		return v
	}
	out := reflect.ValueOf(&v).Elem()
	out.Set(without(protocol, out))
	return v
}

// without copies a value as deep as it has fields with a tag to look at.
func without(protocol int, v reflect.Value) reflect.Value {
	switch v.Kind() {
	case reflect.Struct:
		return withoutFields(protocol, v)
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return v
		}
		inner := without(protocol, v.Elem())
		if v.Kind() == reflect.Interface {
			return inner
		}
		out := reflect.New(inner.Type())
		out.Elem().Set(inner)
		return out
	case reflect.Slice:
		if v.IsNil() || v.Type().Elem().Kind() != reflect.Struct {
			return v
		}
		out := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			out.Index(i).Set(without(protocol, v.Index(i)))
		}
		return out
	}
	return v
}

func withoutFields(protocol int, v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() {
			continue
		}
		if since, err := strconv.Atoi(f.Tag.Get("since")); err == nil && since > protocol {
			out.Field(i).SetZero()
			continue
		}
		out.Field(i).Set(without(protocol, v.Field(i)))
	}
	return out
}
