package recordkey

import (
	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// parseJSON returns the value of a text that is one JSON value.
func parseJSON(text string) (v codecs.Value, ok bool) {
	var fault jsontext.Fault
	b := bytesOf(text)
	v, end := valueAt(b, jsontext.SkipSpace(b, 0), &fault)
	return v, end >= 0 && jsontext.SkipSpace(b, end) == len(b)
}

// valueAt returns the value that begins at b[at] and the index after it, or -1 if it is not valid.
func valueAt(b []byte, at int, fault *jsontext.Fault) (v codecs.Value, end int) {
	if end = jsontext.Skip(b, at, 0, fault); end < 0 {
		return v, -1
	}
	switch b[at] {
	case '{':
		return codecs.ObjectValue(textOf(b[at:end])), end
	case '[':
		return codecs.ArrayValue(textOf(b[at:end])), end
	case '"':
		text, _ := jsontext.String(b, at, fault)
		return codecs.StringValue(textOf(text)), end
	case 't', 'f':
		return codecs.BoolValue(b[at] == 't'), end
	case 'n':
		return codecs.NullValue(), end
	}
	_, form, bits := jsontext.Number(b, at, fault)
	return codecs.ElementValue(form, bits, b, at, end), end
}

// each calls visit for the members of an Object, or the elements of an Array.
func each(of codecs.Value, visit func(name string, v codecs.Value)) {
	var fault jsontext.Fault
	b := bytesOf(of.Str)
	jsontext.Each(b, jsontext.SkipSpace(b, 0), 0, &fault, func(name []byte, _, at int) int {
		v, end := valueAt(b, at, &fault)
		if end >= 0 {
			visit(textOf(name), v)
		}
		return end
	})
}

// valueIn follows steps to members from v on. The result is Missing if they lead nowhere.
func valueIn(v codecs.Value, steps []codecs.Step) codecs.Value {
	for _, step := range steps {
		if v.Kind != codecs.Object || step.IsIndex {
			return codecs.Value{}
		}
		object := v
		v = codecs.Value{}
		each(object, func(name string, member codecs.Value) {
			if name == step.Member {
				v = member
			}
		})
	}
	return v
}
