package httpapi

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
)

// queryParameters returns the query parameters of each route pattern, from the OpenAPI document.
var queryParameters = sync.OnceValues(func() (map[string][]string, error) {
	type parameter struct {
		Ref      string `yaml:"$ref"`
		Name, In string
	}
	var document struct {
		Paths      map[string]map[string]struct{ Parameters []parameter }
		Components struct{ Parameters map[string]parameter }
	}
	head, _, _ := strings.Cut(api.OpenAPI, "\n  schemas:\n") // they come last, and are most of the document
	if err := yaml.Unmarshal([]byte(head), &document); err != nil {
		return nil, err
	}
	known := map[string][]string{}
	for address, operations := range document.Paths {
		for method, operation := range operations {
			pattern := strings.ToUpper(method) + " " + address
			for _, p := range operation.Parameters {
				if p.Ref != "" {
					p = document.Components.Parameters[path.Base(p.Ref)]
				}
				if p.In == "" {
					return nil, fmt.Errorf("the OpenAPI document does not define a parameter of %s before its schemas", pattern)
				}
				if p.In == "query" {
					known[pattern] = append(known[pattern], p.Name)
				}
			}
		}
	}
	return known, nil
})

// checkQuery refuses a malformed query, and a parameter that was probably meant to have an effect:
// a dropped selector selects every host. Other unknown parameters are ignored.
func (r route) checkQuery(raw string) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return BadRequest(fmt.Errorf("query: %w", err))
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		all, err := queryParameters()
		if err != nil {
			return err
		}
		known := all[r.pattern]
		if slices.Contains(known, name) {
			if name == "select" && len(slices.Compact(query[name])) > 1 {
				return BadRequest(errors.New(`query parameter "select" is repeated: give one selector, with commas between its terms`))
			}
			continue
		}
		if hint := nearMiss(name, known); hint != "" {
			return BadRequest(fmt.Errorf("unknown query parameter %.40q: %s", name, hint))
		}
		if hint := nearMiss(name, r.bodyFields()); hint != "" {
			return BadRequest(fmt.Errorf("unknown query parameter %.40q: %s That is a field of the JSON body", name, hint))
		}
	}
	return nil
}

// nearMiss returns a hint if name is a known one with a typing error, in another case or with a short ending.
func nearMiss(name string, known []string) string {
	const shortestMistyped, longestEnding = 4, 3
	name = strings.ToLower(name)
	for _, k := range known {
		mistyped := len(k) >= shortestMistyped && nearest.OneSlip(name, k)
		extended := strings.HasPrefix(name, k) && len(name)-len(k) <= min(longestEnding, len(k)/2)
		if mistyped || extended {
			return "did you mean " + k + "?"
		}
	}
	return ""
}

// bodyFields returns the names of the fields of the route's JSON body.
func (r route) bodyFields() (names []string) {
	if r.request == nil || r.request.Kind() != reflect.Struct {
		return nil
	}
	for _, field := range reflect.VisibleFields(r.request) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}
