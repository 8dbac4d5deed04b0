package policy

import (
	"reflect"
	"slices"
	"strings"
	"sync"
)

// Key is one that a policy may have.
type Key struct {
	Path   string // from the top, such as gate.crashes.cap.excess
	Doc    string // with what is typed between single quotes
	List   bool
	OrList bool  // takes a single value or a list
	Sub    []Key // what stands below it
}

// Keys are all, in the order of the code.
func Keys() []Key { return keysOf(reflect.TypeFor[document](), "") }

func keysOf(t reflect.Type, above string) (all []Key) {
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if name == "" {
			continue
		}
		k, below := Key{Path: above + name, Doc: f.Tag.Get("doc")}, f.Type
		if below == reflect.TypeFor[rawWaves]() {
			below = reflect.TypeFor[[]rawWave]()
		}
		if k.List = below.Kind() == reflect.Slice; k.List {
			below = below.Elem()
		}
		if below == reflect.TypeFor[rawTarget]() {
			k.Sub = targetKeys()
		} else if below != reflect.TypeFor[text]() {
			k.Sub = keysOf(below, k.Path+".")
		}
		all = append(all, k)
	}
	return all
}

// keyNames returns the names of all keys, which callers must not change. Finding them costs as much as parsing a policy.
var keyNames = sync.OnceValue(func() []string { return names(Keys()) })

// names are the last parts of all keys.
func names(keys []Key) (all []string) {
	for _, k := range keys {
		all = slices.Concat(all, []string{k.Path[strings.LastIndex(k.Path, ".")+1:]}, names(k.Sub))
	}
	return all
}

// below lists the keys below which there is one of that name.
func below(keys []Key, name string) (all []string) {
	for _, k := range keys {
		if slices.ContainsFunc(k.Sub, func(sub Key) bool { return sub.Path == k.Path+"."+name }) {
			all = append(all, k.Path)
		}
		all = append(all, below(k.Sub, name)...)
	}
	return all
}
