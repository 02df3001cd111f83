package functions

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

func object(name string) Arg { return Arg{Name: name, Kinds: KindObject} }

// Array is [x, y] too.
var Array = &Function{Name: "array", Args: []Arg{anything("x").optional().upTo(1 << 10)},
	Result: KindArray, Nulls: true, Eval: Many(arrayOf), Type: listOfArguments,
	Doc: "the same as `[x, y]`. Use it for an array of one string, because `[\"x\"]` means the field x"}

// Object is {name: x}. The arguments are names and values in turn.
var Object = &Function{Name: "{}", Args: []Arg{anything("x").upTo(1 << 10)}, Result: KindObject, Nulls: true,
	Eval: Many(objectOf), Type: typeOfObject}

var objects = []*Function{
	Array,
	{Name: "keys", Also: "map_keys object_keys json_keys", Work: 16, Args: []Arg{object("o")}, Result: KindArray,
		Type: listOfTexts, Doc: members,
		Eval: eachMember(func(name string, _ codecs.Value) codecs.Value { return codecs.StringValue(name) })},
	{Name: "values", Also: "map_values", Work: 16, Args: []Arg{object("o")}, Result: KindArray, Doc: members,
		Type: listOfValues,
		Eval: eachMember(func(_ string, v codecs.Value) codecs.Value { return v })},
	{Name: "toPairs", Also: "entries", Work: 16, Args: []Arg{object("o")}, Result: KindArray, Doc: members,
		Type: listOfPairs,
		Eval: eachMember(func(name string, v codecs.Value) codecs.Value {
			text := append(codecs.AppendJSONString([]byte{'['}, name), ',')
			return codecs.ArrayValue(string(append(codecs.AppendElement(text, v), ']')))
		})},
	{Name: "fromPairs", Also: "as_map map_from_entries", Args: []Arg{list}, Result: KindObject, Eval: Each(fromPairs),
		Elements: true, Type: typeFromPairs, Doc: "the object with these pairs of a name and a value"},
	{Name: "get", Work: 8,
		Args: []Arg{{Name: "o", Kinds: KindObject | KindArray}, {Name: "key", Kinds: KindText | KindInt}}, Result: KindAny,
		Eval: Two(get), Type: typeOfGet,
		Doc: "the field of this name, or the element with this index; null if there is none"},
	{Name: "merge", Also: "map_union map_concat", Work: 16, Args: []Arg{object("o"), object("p").upTo(maxArguments)},
		Result: KindObject, Eval: Two(merge), Type: typeOfMerge,
		Doc: "merges the objects; if a name occurs twice, the last value wins"},
	{Name: "toJSON", Also: "to_json to_json_string stringify", Args: []Arg{anything("x")}, Result: KindText,
		Eval: One(toJSON), Doc: "x as JSON text; a string gets quotes"},
	{Name: "fromJSON", Also: "parse_json json_parse from_json", Args: []Arg{text("s")}, Result: KindAny,
		Eval: One(fromJSON), Doc: "the value of JSON text: `fromJSON(payload).user.id`"},
	{Name: "toBase64", Also: "base64 to_base64 base64encode encode", Args: []Arg{binary}, Result: KindText,
		Eval: encoding(base64.StdEncoding.EncodeToString), Doc: encodings},
	{Name: "toHex", Also: "hex to_hex", Args: []Arg{binary}, Result: KindText, Eval: encoding(hex.EncodeToString),
		Doc: encodings},
	{Name: "fromBase64", Also: "from_base64 unbase64 base64decode decode", Args: []Arg{text("s")}, Result: KindText,
		Eval: decoding("base64"), Doc: encodings},
	{Name: "fromHex", Also: "unhex from_hex", Args: []Arg{text("s")}, Result: KindText, Eval: decoding("hex"),
		Doc: encodings},
	{Name: "bytes", Also: "to_bytes", Args: []Arg{text("s"), text("encoding").optional()}, Result: KindBytes,
		Eval: Two(toBytes), Doc: "converts s to bytes. With the encoding `\"hex\"` or `\"base64\"`, it decodes s"},
}

const (
	members   = "the names of the fields, their values, or both, as `[[\"a\", 1], [\"b\", 2]]`"
	encodings = "encodes x in base64 or hexadecimal, or decodes such a string"
)

var binary = Arg{Name: "x", Kinds: KindText | KindBytes, IsBinary: true}

// RestoreBytes takes a value whose schema says that it is bytes. If it comes from an array or an object, it is a base64
// string, which RestoreBytes decodes.
func RestoreBytes(v codecs.Value) codecs.Value {
	if v.Kind != codecs.String {
		return v
	}
	decoded, err := toBytes(v, codecs.StringValue("base64"))
	if err != nil {
		return v
	}
	return decoded
}

func arrayOf(args []codecs.Value) (codecs.Value, error) {
	var w arrayWriter
	for _, v := range args {
		if err := w.add(v); err != nil {
			return v, err
		}
	}
	return w.value(), nil
}

// objectWriter makes an object. Of members with the same name the last one counts, in the place of the first.
type objectWriter struct {
	names  []string
	values []codecs.Value
	places map[string]int // in names; nil as long as there are few
}

func (w *objectWriter) add(name string, v codecs.Value) {
	const few = 16
	place, known := 0, false
	switch {
	case w.places != nil:
		place, known = w.places[name]
	default:
		place = slices.Index(w.names, name)
		known = place >= 0
	}
	if known {
		w.values[place] = v
		return
	}
	w.names, w.values = append(w.names, name), append(w.values, v)
	if w.places != nil {
		w.places[name] = len(w.names) - 1
	} else if len(w.names) > few {
		w.places = make(map[string]int, 2*few)
		for i, name := range w.names {
			w.places[name] = i
		}
	}
}

func (w *objectWriter) value() (codecs.Value, error) {
	text := []byte{'{'}
	for i, name := range w.names {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(codecs.AppendJSONString(text, name), ':')
		v := w.values[i]
		if !v.IsFinite() && v.Detail() == 0 { // its text is null
			v = v.WithFloatDetail()
		}
		if text = codecs.AppendElement(text, v); len(text) > MaxText {
			return codecs.Value{}, fmt.Errorf("the object has more than %d bytes", MaxText)
		}
	}
	return codecs.ObjectValue(string(append(text, '}'))), nil
}

func objectOf(args []codecs.Value) (codecs.Value, error) {
	var w objectWriter
	for i := 0; i < len(args); i += 2 {
		if args[i].Kind != codecs.String {
			return args[i], fmt.Errorf("a field name must be a string, not %s", args[i].Kind)
		}
		w.add(args[i].Str, args[i+1])
	}
	return w.value()
}

// lists has memory to read arrays with, and no other state.
var lists = sync.Pool{New: func() any { return &elements{decoder: jsoncodec.New([]codecs.Path{{}})} }}

// elements has the elements of an array. Their memory is reused after close.
type elements struct {
	codecs.Columns
	decoder *jsoncodec.Decoder
}

func elementsOf(array codecs.Value) (*elements, error) {
	e := lists.Get().(*elements)
	_, err := e.decoder.Elements([]string{array.Str}, &e.Columns)
	return e, err
}

func (e *elements) at(i int) codecs.Value { return e.Cols[0].Value(i) }

func (e *elements) close() {
	e.Reset(0, 0) // the strings are views of the row
	lists.Put(e)
}

// asMember returns a member as get, merge, values and toPairs read it. They keep its detail, but take a decimal for the
// JSON number with its digits. The results of arithmetic depend on that.
func asMember(v codecs.Value) codecs.Value {
	if v.Kind != codecs.Decimal {
		return v
	}
	if number, ok := codecs.ParseTree(v.Str); ok {
		return number.WithDetail(v.Detail())
	}
	return v
}

// addAll adds the members of an object. They refer to its memory.
func (w *objectWriter) addAll(o codecs.Value) {
	for name, v := range o.Parts() {
		w.add(name, asMember(v))
	}
}

// eachMember returns the function that makes an array with an element for each member.
func eachMember(element func(name string, v codecs.Value) codecs.Value) One {
	return func(o codecs.Value) (codecs.Value, error) {
		var unique objectWriter
		unique.addAll(o)
		var w arrayWriter
		for i, name := range unique.names {
			if err := w.add(element(name, unique.values[i])); err != nil {
				return o, err
			}
		}
		return w.value(), nil
	}
}

func fromPairs(l List) (codecs.Value, error) {
	var w objectWriter
	for i := range l.Len() {
		pair, err := elementsOf(l.Element(i))
		if err != nil || pair.Rows != 2 || pair.at(0).Kind != codecs.String {
			pair.close()
			return codecs.Value{}, errors.New(`fromPairs() takes pairs like ["a", 1]`)
		}
		w.add(pair.at(0).Clone().Str, pair.at(1).Clone())
		pair.close()
	}
	return w.value()
}

func get(of, key codecs.Value) (codecs.Value, error) {
	found := codecs.NullValue()
	switch {
	case of.Kind == codecs.Object && key.Kind == codecs.String:
		for name, v := range of.Parts() {
			if name == key.Str {
				found = v
			}
		}
		return asMember(found).Clone(), nil
	case of.Kind == codecs.Object || key.Kind == codecs.String:
		return found, fmt.Errorf("get() takes an object and a name, or an array and an index, not %s and %s", of.Kind,
			key.Kind)
	}
	list, err := elementsOf(of)
	defer list.close()
	i := key.Int()
	if i < 0 {
		i += int64(list.Rows)
	}
	if err == nil && i >= 0 && i < int64(list.Rows) {
		found = list.at(int(i)).Clone()
	}
	return found, err
}

func merge(o, p codecs.Value) (codecs.Value, error) {
	var w objectWriter
	w.addAll(o)
	w.addAll(p)
	return w.value()
}

func toJSON(x codecs.Value) (codecs.Value, error) {
	made := codecs.AppendJSON(nil, x)
	if len(made) > MaxText {
		return x, errTooLong
	}
	return codecs.StringValue(string(made)), nil
}

func fromJSON(s codecs.Value) (codecs.Value, error) {
	if err := jsoncodec.Valid([]byte(s.Str)); err != nil {
		return s, fmt.Errorf("%s is not valid JSON: %w", codecs.Excerpt(s.Str), err)
	}
	switch plain := strings.TrimLeft(s.Str, " \t\r\n"); plain[0] {
	case '[': // without white space, which may have another meaning within a value
		return codecs.ArrayValue(string(codecs.AppendJSON(nil, codecs.ArrayValue(plain)))), nil
	case '{':
		return codecs.ObjectValue(string(codecs.AppendJSON(nil, codecs.ObjectValue(plain)))), nil
	default:
		one, err := elementsOf(codecs.ArrayValue("[" + strings.TrimSpace(plain) + "]"))
		defer one.close()
		if err != nil {
			return s, err
		}
		return one.at(0).Clone(), nil
	}
}

func encoding(encode func([]byte) string) One {
	return func(x codecs.Value) (codecs.Value, error) {
		if len(x.Str) > MaxText/2 {
			return x, errTooLong
		}
		return codecs.StringValue(encode([]byte(x.Str))), nil
	}
}

// decoding returns the function that decodes a text to another one.
func decoding(encoding string) One {
	return func(s codecs.Value) (codecs.Value, error) {
		v, err := toBytes(s, codecs.StringValue(encoding))
		if err == nil && !utf8.ValidString(v.Str) {
			err = fmt.Errorf("%s does not decode to UTF-8 text; bytes(s, %q) decodes it", codecs.Excerpt(s.Str), encoding)
		}
		return codecs.StringValue(v.Str), err
	}
}

// standardBase64 replaces the digits of the alphabet for URLs.
var standardBase64 = strings.NewReplacer("-", "+", "_", "/")

func toBytes(s, encoding codecs.Value) (codecs.Value, error) {
	var decoded []byte
	var err error
	switch {
	case encoding.Kind == codecs.Missing:
		return codecs.BytesValue(s.Str), nil
	case encoding.Str == "hex":
		decoded, err = hex.DecodeString(s.Str)
	case encoding.Str == "base64":
		plain := standardBase64.Replace(strings.TrimRight(s.Str, "="))
		decoded, err = base64.RawStdEncoding.DecodeString(plain)
	default:
		return s, fmt.Errorf(`bytes() decodes "hex" and "base64", not %s`, codecs.Excerpt(encoding.Str))
	}
	if err != nil {
		return s, fmt.Errorf("%s is no %s", codecs.Excerpt(s.Str), encoding.Str)
	}
	return codecs.BytesValue(string(decoded)), nil
}
