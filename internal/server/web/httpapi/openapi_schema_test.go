package httpapi

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
)

// object is a YAML mapping that keeps its order.
type object = yaml.MapSlice

func entry[V any](key string, value V) yaml.MapItem { return yaml.MapItem{Key: key, Value: value} }

func ref(kind, name string) object { return object{entry("$ref", "#/components/"+kind+"/"+name)} }

// source holds what reflection cannot see of package api.
type source struct {
	comments map[string]string // by Type and by Type.Field
	values   map[string][]enumValue
}

type enumValue struct{ value, meaning string }

func readSource(t *testing.T) source {
	t.Helper()
	src := source{map[string]string{}, map[string][]enumValue{}}
	names, err := filepath.Glob(filepath.Join(apiDir, "*.go"))
	must(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		must(t, err)
		for _, decl := range file.Decls {
			if decl, ok := decl.(*ast.GenDecl); ok {
				src.read(decl)
			}
		}
	}
	return src
}

func (src source) read(decl *ast.GenDecl) {
	for _, spec := range decl.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			src.comments[spec.Name.Name] = cmp.Or(spec.Doc, decl.Doc).Text()
			if s, ok := spec.Type.(*ast.StructType); ok {
				for _, field := range s.Fields.List {
					for _, name := range field.Names {
						src.comments[spec.Name.Name+"."+name.Name] = cmp.Or(field.Doc, field.Comment).Text()
					}
				}
			}
		case *ast.ValueSpec:
			if typ, ok := spec.Type.(*ast.Ident); ok && decl.Tok == token.CONST {
				if lit, ok := spec.Values[0].(*ast.BasicLit); ok && lit.Kind == token.STRING {
					value, _ := strconv.Unquote(lit.Value) // the parser has checked it
					src.values[typ.Name] = append(src.values[typ.Name], enumValue{value, strings.TrimSpace(spec.Comment.Text())})
				}
			}
		}
	}
}

// schemas derives OpenAPI schemas from Go types.
type schemas struct {
	source
	named    map[string]object
	problems []string
}

// of returns the schema of a type, or a reference to it if the type has a name.
func (s *schemas) of(t reflect.Type) object {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return object{entry("type", "string"), entry("format", "date-time")}
	case t == reflect.TypeFor[[]byte]():
		return object{entry("type", "string"), entry("format", "byte")}
	case t.Kind() == reflect.Pointer:
		return s.of(t.Elem())
	case t.PkgPath() == "" || t == reflect.TypeFor[time.Duration]():
		return s.unnamed(t)
	}
	if _, seen := s.named[t.Name()]; !seen {
		s.named[t.Name()] = nil // ends a recursion
		s.named[t.Name()] = s.declared(t)
	}
	return ref("schemas", t.Name())
}

func (s *schemas) unnamed(t reflect.Type) object {
	switch t.Kind() {
	case reflect.String:
		return object{entry("type", "string")}
	case reflect.Bool:
		return object{entry("type", "boolean")}
	case reflect.Int, reflect.Int64:
		return object{entry("type", "integer"), entry("format", "int64")}
	case reflect.Uint32, reflect.Uint64:
		return object{entry("type", "integer"), entry("format", "int64"), entry("minimum", 0)}
	case reflect.Float64:
		return object{entry("type", "number"), entry("format", "double")}
	case reflect.Slice:
		return object{entry("type", "array"), entry("items", s.of(t.Elem()))}
	case reflect.Map:
		return object{entry("type", "object"), entry("additionalProperties", s.of(t.Elem()))}
	case reflect.Struct:
		return s.structure(t)
	}
	s.problems = append(s.problems, fmt.Sprintf("no schema is known for %s", t))
	return nil
}

func (s *schemas) declared(t reflect.Type) object {
	description, schema := plainText(s.comments[t.Name()], nil), s.unnamed(t)
	if description == "" {
		s.problems = append(s.problems, fmt.Sprintf("type %s has no comment in package api", t))
	}
	var values []string
	var meanings string
	for _, v := range s.values[t.Name()] {
		if values = append(values, v.value); v.meaning != "" {
			meanings += fmt.Sprintf("\n- `%q`: %s", v.value, v.meaning)
		}
	}
	if values != nil {
		schema = append(schema, entry("enum", values))
	}
	if meanings != "" {
		description += "\n" + meanings
	}
	return append(object{entry("description", description)}, schema...)
}

func (s *schemas) structure(t reflect.Type) object {
	var properties object
	var required []string
	for _, field := range jsonFields(t) {
		schema := s.of(field.Type)
		description := plainText(s.comments[field.owner.Name()+"."+field.Name], field.owner)
		isRef := len(schema) == 1 && schema[0].Key == "$ref"
		if description == "" && !isRef {
			s.problems = append(s.problems, fmt.Sprintf("field %s.%s has no comment", field.owner, field.Name))
		}
		if description != "" && isRef { // OpenAPI 3.0 ignores the siblings of a reference
			schema = object{entry("allOf", []object{schema})}
		}
		if description != "" {
			schema = append(object{entry("description", description)}, schema...)
		}
		if !field.optional {
			required = append(required, field.key)
			if kind := field.Type.Kind(); kind == reflect.Slice || kind == reflect.Map {
				schema = append(schema, entry("nullable", true))
			}
		}
		properties = append(properties, entry(field.key, schema))
	}
	out := object{entry("type", "object")}
	if required != nil {
		out = append(out, entry("required", required))
	}
	if properties != nil {
		out = append(out, entry("properties", properties))
	}
	return out
}

type jsonField struct {
	reflect.StructField
	owner    reflect.Type
	key      string
	optional bool
}

// jsonFields returns the fields that encoding/json writes, those of embedded structs included.
func jsonFields(t reflect.Type) (fields []jsonField) {
	for field := range t.Fields() {
		key, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case field.Anonymous && key == "":
			fields = append(fields, jsonFields(field.Type)...)
		case field.IsExported() && key != "-":
			fields = append(fields, jsonField{field, t, cmp.Or(key, field.Name), strings.Contains(options, "omit")})
		}
	}
	return fields
}

var (
	docLink    = regexp.MustCompile(`\[([A-Z][\w.]*)\]`)
	identifier = regexp.MustCompile(`(\. )?\b[A-Z]\w*`)
)

// plainText turns a Go comment into a description. It replaces the names of the owner's fields
// with their JSON keys, except where they are ordinary words or acronyms.
func plainText(comment string, owner reflect.Type) string {
	text := docLink.ReplaceAllString(strings.Join(strings.Fields(comment), " "), "$1")
	if owner == nil {
		return text
	}
	keys := map[string]string{}
	for _, field := range jsonFields(owner) {
		keys[field.Name] = "`" + field.key + "`"
	}
	first, rest, _ := strings.Cut(text, " ")
	rest = identifier.ReplaceAllStringFunc(rest, func(word string) string {
		if acronym := strings.TrimSuffix(word, "s"); acronym == strings.ToUpper(acronym) {
			return word
		}
		return cmp.Or(keys[word], word)
	})
	return strings.TrimSpace(cmp.Or(keys[first], first) + " " + rest)
}
