package httpapi

import (
	"encoding/json"
	"net"
	"reflect"
)

// encode returns v as one line of JSON. It encodes a list of structs item by item, because a busy
// server never frees the pooled buffers of encoding/json, which grow to the size of the largest value.
func encode(v any) (net.Buffers, error) {
	list := reflect.ValueOf(v)
	// A named type may have its own encoding.
	if list.Kind() != reflect.Slice || list.Len() == 0 || list.Type().Name() != "" || list.Type().Elem().Kind() != reflect.Struct {
		data, err := json.Marshal(v)
		return net.Buffers{append(data, '\n')}, err
	}
	const partSize = 64 << 10
	var parts net.Buffers
	part := []byte("[")
	for i := range list.Len() {
		item, err := json.Marshal(list.Index(i).Addr().Interface())
		if err != nil {
			return nil, err
		}
		if len(part)+len(item) >= partSize {
			parts, part = append(parts, part), make([]byte, 0, partSize)
		}
		part = append(append(part, item...), ',')
	}
	return append(parts, append(part[:len(part)-len(",")], "]\n"...)), nil
}
