package codecs

import (
	"iter"

	"leat/codecs/internal/jsontext"
)

// Parts returns the members of an Object, or the elements of an Array, whose names are empty. Other values have none.
// The results may refer to the memory of v.
func (v Value) Parts() iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) {
		if v.Kind != Object && v.Kind != Array {
			return
		}
		var none jsontext.Fault
		text := viewBytes(v.Str)
		jsontext.Each(text, jsontext.SkipSpace(text, 0), 0, &none, func(name []byte, _, at int) int {
			part, end := valueAt(text, at)
			if end >= 0 && yield(viewString(name), part.WithDetail(Detail(jsontext.DetailAt(text, at)))) {
				return end
			}
			return -1
		})
	}
}

// valueAt reads the value that begins at an index of valid JSON text, and returns the index after it.
func valueAt(text []byte, at int) (v Value, end int) {
	var none jsontext.Fault
	switch text[at] {
	case '{':
		end = jsontext.SkipNested(text, at)
		return ObjectValue(viewString(text[at:end])), end
	case '[':
		end = jsontext.SkipNested(text, at)
		return ArrayValue(viewString(text[at:end])), end
	case '"':
		body, end := jsontext.String(text, at, &none)
		return StringValue(viewString(body)), end
	case 'n':
		return NullValue(), at + len("null")
	case 't', 'f':
		return BoolValue(text[at] == 't'), jsontext.SkipLiteral(text, at, &none)
	}
	end, form, bits := jsontext.Number(text, at, &none)
	if end < 0 {
		return v, end
	}
	return ElementValue(form, bits, text, at, end), end
}

// Tree is a value with its parts at all depths.
type Tree struct {
	Value
	Name  string // if it is a member of an object
	Parts []Tree
}

// Tree takes v apart. Unlike nested calls of Parts, it reads the text only once.
func (v Value) Tree() Tree {
	if v.Kind != Object && v.Kind != Array {
		return Tree{Value: v}
	}
	text := viewBytes(v.Str)
	t, _ := treeAt(text, jsontext.SkipSpace(text, 0))
	return t
}

// ParseTree takes JSON text apart. ok is false if the text could not be that of a record.
func ParseTree(text string) (t Tree, ok bool) {
	compact, ok := AppendEmbedded(nil, viewBytes(text), 0)
	if !ok {
		return t, false
	}
	t, end := treeAt(compact, 0)
	return t, end >= 0
}

func treeAt(text []byte, from int) (t Tree, end int) {
	switch text[from] {
	case '{':
		t.Kind = Object
	case '[':
		t.Kind = Array
	default:
		t.Value, end = valueAt(text, from)
		return t, end
	}
	var none jsontext.Fault
	end = jsontext.Each(text, from, 0, &none, func(name []byte, _, at int) int {
		part, end := treeAt(text, at)
		part.Name = viewString(name)
		part.Value = part.WithDetail(Detail(jsontext.DetailAt(text, at)))
		t.Parts = append(t.Parts, part)
		return end
	})
	t.Str = viewString(text[from:max(from, end)])
	return t, end
}
