package main

import (
	"crypto/ed25519"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"
)

var (
	fixtureTime = time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC)
	fixtureKey  = ed25519.NewKeyFromSeed([]byte("afloat compatibility fixture key"))
	fixtureDir  = os.Getenv("OUT")
)

func ensure(err error) {
	if err != nil {
		panic(err)
	}
}

func checked[T any](v T, err error) T {
	ensure(err)
	return v
}

func emit(name string, data []byte) {
	ensure(os.WriteFile(filepath.Join(fixtureDir, name), data, 0o644))
}

func emitJSON[T any](name string, v T) { emit(name, append(checked(json.Marshal(v)), '\n')) }

// filled returns a T in which every exported field is set, so that a reader that drops one is noticed.
func filled[T any]() T {
	var v T
	fillValue(reflect.ValueOf(&v).Elem(), "x")
	return v
}

// validValues are the strings of types that readers validate.
var validValues = map[string]string{"Digest": "sha256:" + strings.Repeat("a", 64), "Phase": "applied", "Mode": "act", "CrashKind": "oops", "HostID": "h1", "Reboot": "promptly", "Action": "reboot"}

func fillValue(v reflect.Value, name string) {
	if v.Kind() == reflect.Struct { // a type that contains itself is filled twice
		if filling[v.Type()] == 2 {
			return
		}
		filling[v.Type()]++
		defer func() { filling[v.Type()]-- }()
	}
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(fixtureTime))
	case v.Kind() == reflect.String:
		if valid, ok := validValues[v.Type().Name()]; ok {
			name = valid
		}
		v.SetString(strings.ToLower(name))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1.5)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillValue(v.Elem(), name)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillValue(v.Index(0), name)
	case v.Kind() == reflect.Map:
		key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillValue(key, "key")
		fillValue(elem, name)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, elem)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct {
				fillValue(v.Field(i), f.Name)
			}
		}
	}
}

var filling = map[reflect.Type]int{}
