// Package jsontext writes the small JSON objects that serve as ids and keys, byte for byte as encoding/json does.
// A coordinator needs several for each cell of a sweep, and reflection took most of its time for a large one.
package jsontext

import (
	"encoding/json"
	"slices"
	"strconv"
)

// Object is the text of an object that is being written. Its methods return the longer text, as append does.
// The names of its members must need no escaping.
type Object []byte

// Begin starts an object in a buffer, which may be nil.
func Begin(buffer []byte) Object { return append(buffer, '{') }

// End closes the innermost object.
func (o Object) End() Object { return append(o, '}') }

// Open starts an object as a member.
func (o Object) Open(name string) Object { return append(o.name(name), '{') }

// Number adds a whole number.
func (o Object) Number(name string, value int64) Object {
	return strconv.AppendInt(o.name(name), value, 10)
}

// Text adds a string.
func (o Object) Text(name, value string) Object { return o.name(name).quote(value) }

// TextIfAny is Text for a field with omitempty.
func (o Object) TextIfAny(name, value string) Object {
	if value == "" {
		return o
	}
	return o.Text(name, value)
}

// Map adds a map with its keys sorted. nil is written as an empty one.
func (o Object) Map(name string, values map[string]string) Object {
	keys := make([]string, 0, 8)
	for key := range values {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	o = o.Open(name)
	for _, key := range keys {
		o = append(o.separate().quote(key), ':').quote(values[key])
	}
	return o.End()
}

// MapIfAny is Map for a field with omitempty.
func (o Object) MapIfAny(name string, values map[string]string) Object {
	if len(values) == 0 {
		return o
	}
	return o.Map(name, values)
}

func (o Object) separate() Object {
	if o[len(o)-1] == '{' {
		return o
	}
	return append(o, ',')
}

func (o Object) name(name string) Object {
	return append(append(append(o.separate(), '"'), name...), '"', ':')
}

func (o Object) quote(text string) Object {
	for i := range len(text) {
		if mayNeedEscape(text[i]) {
			quoted, _ := json.Marshal(text) // a string always marshals
			return append(o, quoted...)
		}
	}
	return append(append(append(o, '"'), text...), '"')
}

func mayNeedEscape(c byte) bool {
	switch c {
	case '"', '\\', '<', '>', '&':
		return true
	}
	return c < ' ' || c > '~'
}
