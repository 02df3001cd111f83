package replicatest

import (
	"reflect"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"leat/cluster/state"
)

// local has the fields of package state that may differ between replicas, as TYPE.FIELD. All others are compared, so a
// new field has to be restored by images and by the state log, or be listed here.
var local = map[string]bool{
	// The bookkeeping of one process.
	"State.docSweep": true, "State.retained": true, "State.namespaceWrites": true, "State.changes": true,
	"Slots.changed": true, "Slots.changedAfter": true, "Slots.held": true,
	// Numbers that begin again at each start.
	"keyWindow.places": true, "keyWindow.gone": true, "leases.last": true, "queue.number": true, "lease.queue": true,
	// The encoding of a set. describe lists its offsets.
	"spanSet.chunks": true, "spanSet.tail": true, "spanSet.total": true,
}

// describeState returns a line for each field of a state, and for each element of a field that is a collection.
func describeState(s *state.State) (lines []string) {
	// Slots.held has a part of State.expiring while slots move.
	moved := s.Slots.Count() > 0
	var visit func(path string, v reflect.Value)
	visit = func(path string, v reflect.Value) {
		switch {
		case path == "state.expiring" && moved:
		case isTree(v):
			scan(v, func(element ...reflect.Value) { lines = append(lines, string(appendValues([]byte(path), element))) })
		case v.Kind() == reflect.Pointer && !v.IsNil():
			visit(path, v.Elem())
		case v.Kind() == reflect.Struct:
			eachField(v, func(name string, field reflect.Value) { visit(path+"."+name, field) })
		case v.Kind() == reflect.Map:
			for key, value := range v.Seq2() {
				visit(string(appendValue([]byte(path+"["), key))+"]", value)
			}
		case v.Kind() == reflect.Slice:
			for i := range v.Len() {
				lines = append(lines, string(appendValue([]byte(path+"["+strconv.Itoa(i)+"] "), v.Index(i))))
			}
		default:
			lines = append(lines, string(appendValue([]byte(path+" "), v)))
		}
	}
	visit("state", reflect.ValueOf(s))
	return lines
}

// eachField calls f for the fields that are not local. It lifts the restrictions of reflection on unexported ones.
func eachField(v reflect.Value, f func(name string, field reflect.Value)) {
	t := v.Type()
	if !v.CanAddr() {
		addressable := reflect.New(t).Elem()
		addressable.Set(v)
		v = addressable
	}
	for i := range v.NumField() {
		if name, field := t.Field(i).Name, v.Field(i); !local[t.Name()+"."+name] {
			f(name, reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem())
		}
	}
}

// isTree reports whether v is a B-tree. Equal ones have different nodes.
func isTree(v reflect.Value) bool {
	return v.Kind() == reflect.Interface && !v.IsNil() && strings.HasPrefix(v.Elem().Type().String(), "*btree.")
}

// scan calls f with each item of a B-tree, or with each key and value.
func scan(tree reflect.Value, f func(...reflect.Value)) {
	method, more := tree.Elem().MethodByName("Scan"), []reflect.Value{reflect.ValueOf(true)}
	method.Call([]reflect.Value{reflect.MakeFunc(method.Type().In(0), func(element []reflect.Value) []reflect.Value {
		f(element...)
		return more
	})})
}

func appendValues(text []byte, values []reflect.Value) []byte {
	for _, v := range values {
		text = appendValue(append(text, ' '), v)
	}
	return text
}

// appendValue appends the text of a value that has no map and no B-tree.
func appendValue(text []byte, v reflect.Value) []byte {
	switch kind := v.Kind(); {
	case v.CanInt():
		return strconv.AppendInt(text, v.Int(), 10)
	case v.CanUint():
		return strconv.AppendUint(text, v.Uint(), 10)
	case kind == reflect.Bool:
		return strconv.AppendBool(text, v.Bool())
	case kind == reflect.String:
		return appendString(text, v.String())
	case kind == reflect.Pointer && v.IsNil():
		return append(text, "nil"...)
	case kind == reflect.Pointer:
		return appendValue(text, v.Elem())
	case kind == reflect.Struct:
		text = append(text, '{')
		eachField(v, func(name string, field reflect.Value) {
			text = append(appendValue(append(append(text, name...), ':'), field), ' ')
		})
		return append(text, '}')
	case kind == reflect.Slice || kind == reflect.Array:
		text = append(text, '[')
		for i := range v.Len() {
			text = append(appendValue(text, v.Index(i)), ' ')
		}
		return append(text, ']')
	}
	panic("replicatest: cannot describe a " + v.Type().String())
}

// appendString replaces the end of a long string with a checksum.
func appendString(text []byte, s string) []byte {
	const most = 60
	if len(s) <= most {
		return strconv.AppendQuote(text, s)
	}
	return strconv.AppendUint(append(strconv.AppendQuote(text, s[:most]), '#'), xxhash.Sum64String(s), 16)
}
