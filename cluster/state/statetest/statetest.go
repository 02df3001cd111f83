// Package statetest describes a state.State field by field. Unlike a comparison of images, that also shows what an
// image leaves out. It does not import package state, so that the tests of that package can use it.
package statetest

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// localFields may differ between replicas that have applied the same operations. All other fields have to be restored
// by images and by the state log.
var localFields = []string{
	"State.changes", "State.docSweep", "State.namespaceWrites", "Slots.changedAfter",
	"queues.last", "queueRow.number", "jobRow.queue", "indexRow.queue",
}

// Describe returns a line for each field of a *state.State, and for each element of a collection. The lines are sorted,
// and begin with a path such as ".docs". ignored names further fields to leave out, as TYPE.FIELD.
func Describe(state any, ignored ...string) []string {
	d := describer{ignored: map[[2]string]bool{}}
	for _, name := range slices.Concat(localFields, ignored) {
		owner, field, _ := strings.Cut(name, ".")
		d.ignored[[2]string{owner, field}] = true
	}
	d.visit("", reflect.ValueOf(state))
	slices.Sort(d.lines)
	return d.lines
}

// Surplus returns the lines that the sorted others lack.
func Surplus(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		_, found := slices.BinarySearch(others, line)
		return found
	})
}

type describer struct {
	ignored map[[2]string]bool // by type and field
	lines   []string
}

func (d *describer) visit(path string, v reflect.Value) {
	switch {
	case isTree(v):
		scan(v, func(element ...reflect.Value) { d.addLine(path, element...) })
	case v.Kind() == reflect.Pointer && !v.IsNil():
		d.visit(path, v.Elem())
	case v.Kind() == reflect.Struct:
		d.eachField(v, func(name string, field reflect.Value) { d.visit(path+"."+name, field) })
	case v.Kind() == reflect.Map:
		for key, value := range v.Seq2() {
			d.visit(string(d.appendValue([]byte(path+"["), key))+"]", value)
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			d.addLine(path+"["+strconv.Itoa(i)+"]", v.Index(i))
		}
	default:
		d.addLine(path, v)
	}
}

func (d *describer) addLine(path string, values ...reflect.Value) {
	line := []byte(path)
	for _, v := range values {
		line = d.appendValue(append(line, ' '), v)
	}
	d.lines = append(d.lines, string(line))
}

// eachField calls f for the fields that are not ignored. It lifts the restrictions of reflection on unexported ones.
func (d *describer) eachField(v reflect.Value, f func(name string, field reflect.Value)) {
	t := v.Type()
	if !v.CanAddr() {
		addressable := reflect.New(t).Elem()
		addressable.Set(v)
		v = addressable
	}
	for i := range v.NumField() {
		if name, field := t.Field(i).Name, v.Field(i); !d.ignored[[2]string{t.Name(), name}] {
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

// appendValue appends the text of a value that has no map and no B-tree.
func (d *describer) appendValue(text []byte, v reflect.Value) []byte {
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
		return d.appendValue(text, v.Elem())
	case kind == reflect.Struct:
		text = append(text, '{')
		d.eachField(v, func(name string, field reflect.Value) {
			text = append(d.appendValue(append(append(text, name...), ':'), field), ' ')
		})
		return append(text, '}')
	case kind == reflect.Slice || kind == reflect.Array:
		text = append(text, '[')
		for i := range v.Len() {
			text = append(d.appendValue(text, v.Index(i)), ' ')
		}
		return append(text, ']')
	}
	panic("statetest: cannot describe a " + v.Type().String())
}

// appendString replaces the end of a long string with a checksum.
func appendString(text []byte, s string) []byte {
	const most = 60
	if len(s) <= most {
		return strconv.AppendQuote(text, s)
	}
	return strconv.AppendUint(append(strconv.AppendQuote(text, s[:most]), '#'), xxhash.Sum64String(s), 16)
}
