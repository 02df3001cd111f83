package scalar

import (
	"encoding/base64"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/internal/jsonb"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// The steps for each byte of a value that is searched, and of one that is taken apart.
const scanWork, partsWork = 4, 64

var jsonbFunctions = []function{
	{name: "-> []", takes: "jsonb text | jsonb int4", gives: "jsonb", eval: prepare(jsonbPart), work: scanWork, safe: true,
		doc: "An object's field or an array's element, or null. Index 0 is the first element, and -1 the last."},
	{name: "->>", takes: "jsonb text | jsonb int4", gives: "text", eval: prepare(jsonbPart), work: scanWork, safe: true},
	{name: "#>", takes: "jsonb text[]", gives: "jsonb", eval: prepare(jsonbAtPath), safe: true,
		doc: "The value at a path of names and indexes."},
	{name: "#>>", takes: "jsonb text[]", gives: "text", eval: prepare(jsonbAtPath), safe: true},
	{name: "jsonb_extract_path", takes: "jsonb text...", gives: "jsonb", eval: prepare(jsonbAtPath), safe: true},
	{name: "jsonb_extract_path_text", takes: "jsonb text...", gives: "text", eval: prepare(jsonbAtPath), safe: true},
	{name: "@> <@", takes: "jsonb jsonb", gives: "bool", eval: prepare(jsonbContains), work: partsWork, safe: true,
		doc: "Whether the first contains the second, or the reverse."},
	{name: "? jsonb_exists", takes: "jsonb text", gives: "bool", eval: jsonbHas(false), work: scanWork, safe: true,
		doc: "Whether the text is a key of the object or an element of the array. For a list of texts, `?|` needs " +
			"any of them, and `?&` all."},
	{name: "?| jsonb_exists_any", takes: "jsonb text[]", gives: "bool", eval: jsonbHas(false), work: scanWork, safe: true},
	{name: "?& jsonb_exists_all", takes: "jsonb text[]", gives: "bool", eval: jsonbHas(true), work: scanWork, safe: true},
	{name: "||", takes: "jsonb jsonb", gives: "jsonb", eval: binary(jsonb.Concat), work: partsWork,
		doc: "Merges objects, or joins arrays."},
	{name: "-", takes: "jsonb text | jsonb text[] | jsonb int4", gives: "jsonb", eval: binary(jsonbWithout),
		work: partsWork, doc: "Removes object fields or array elements, or the value at a path."},
	{name: "#-", takes: "jsonb text[]", gives: "jsonb", eval: jsonbEdit(jsonb.Delete), work: partsWork},
	{name: "jsonb_set", takes: "jsonb text[] jsonb bool?", gives: "jsonb", work: partsWork,
		eval: jsonbEdit(jsonb.Set, jsonb.Replace, jsonb.Set),
		doc:  "Sets the value at a path. If the last argument is false, a missing value is not created."},
	{name: "jsonb_insert", takes: "jsonb text[] jsonb bool?", gives: "jsonb", work: partsWork,
		eval: jsonbEdit(jsonb.InsertBefore, jsonb.InsertBefore, jsonb.InsertAfter),
		doc: "Inserts a value at a path. In an array, it goes before the given element, or after it if the last " +
			"argument is true."},
	{name: "jsonb_strip_nulls", takes: "jsonb", gives: "jsonb", eval: unary(jsonb.StripNulls), work: partsWork,
		doc: "Removes the object fields that are null, at all depths."},
	{name: "jsonb_typeof", takes: "jsonb", gives: "text", safe: true,
		eval: infallible(func(v codecs.Value) codecs.Value { return codecs.StringValue(jsonb.TypeOf(v)) }),
		doc:  "`object`, `array`, `string`, `number`, `boolean` or `null`."},
	{name: "jsonb_array_length", takes: "jsonb", gives: "int4", work: scanWork, doc: "The number of elements.",
		eval: unary(func(v codecs.Value) (codecs.Value, error) {
			return codecs.IntValue(jsonb.Len(v)), requireKind("jsonb_array_length", v, codecs.Array)
		})},
	{name: "jsonb_pretty", takes: "jsonb", gives: "text", work: partsWork, doc: "The value as indented JSON.",
		eval: infallible(func(v codecs.Value) codecs.Value { return codecs.StringValue(jsonb.Pretty(v, maxBytes)) })},
	{name: "to_jsonb", takes: "any", gives: "jsonb", work: scanWork, safe: true, doc: "Any value as jsonb.",
		eval: prepare(func(call *Expr) (evaluator, error) { return toJSONB(call.Args[0].Type), nil })},
	{name: "jsonb_build_array", takes: "any?...", gives: "jsonb", eval: jsonbBuilder(jsonbArray), work: scanWork,
		nulls: true, doc: "An array of the arguments, or an object from alternating names and values."},
	{name: "jsonb_build_object", takes: "any?...", gives: "jsonb", eval: jsonbBuilder(jsonbObject), work: scanWork,
		nulls: true},
	{name: "jsonb_object", takes: "text[] text[]?", gives: "jsonb", eval: binary(jsonbOfTexts), work: partsWork,
		doc: "Builds an object from one array of alternating names and values, or from two separate arrays."},
}

func requireKind(function string, v codecs.Value, kind codecs.Kind) error {
	if v.Kind == kind {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "cannot call %s on a jsonb %s", function, jsonb.TypeOf(v))
}

// textsOf returns the elements of an array of texts, or a single text.
func textsOf(v codecs.Value) []codecs.Value {
	if v.Kind != codecs.Array {
		return []codecs.Value{v}
	}
	return sqltype.Of(sqltype.Text).ArrayOf().Unpack(v).Elements
}

// jsonbOrText returns a value of type jsonb for a result of type jsonb or text.
func jsonbOrText(v codecs.Value, t sqltype.Type) codecs.Value {
	if t.Base == sqltype.Text {
		return jsonb.Text(v)
	}
	return v
}

func jsonbPart(call *Expr) (evaluator, error) {
	if call.Name == "[]" { // a subscript is a step of a path, whatever its type
		return binary(func(v, step codecs.Value) (codecs.Value, error) {
			return jsonb.At(v, []codecs.Value{codecs.StringValue(call.Args[1].Type.Format(step))}), nil
		}), nil
	}
	return binary(func(v, step codecs.Value) (codecs.Value, error) {
		if step.Kind == codecs.String {
			return jsonbOrText(jsonb.Member(v, step.Str), call.Type), nil
		}
		return jsonbOrText(jsonb.Element(v, sqltype.Integer(step)), call.Type), nil
	}), nil
}

func jsonbAtPath(call *Expr) (evaluator, error) {
	return many(func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		v, path := args[0], args[1:]
		if len(path) == 1 {
			path = textsOf(path[0])
		}
		for step := range slices.Chunk(path, 1) {
			if err := b.Spend(partsWork + scanWork*len(v.Str)); err != nil {
				return v, err
			}
			v = jsonb.At(v, step)
		}
		return jsonbOrText(v, call.Type), nil
	}), nil
}

func jsonbContains(call *Expr) (evaluator, error) {
	return many(func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		if call.Name == "<@" {
			slices.Reverse(args)
		}
		found, err := jsonb.Contains(args[0], args[1], b.Spend)
		return codecs.BoolValue(found), err
	}), nil
}

func jsonbHas(all bool) binary {
	return func(v, keys codecs.Value) (codecs.Value, error) {
		return codecs.BoolValue(jsonb.Has(v, textsOf(keys), all)), nil
	}
}

func jsonbWithout(v, what codecs.Value) (codecs.Value, error) {
	if what.IsNumber() {
		return jsonb.WithoutElement(v, int(sqltype.Integer(what)))
	}
	return jsonb.Without(v, textsOf(what))
}

// jsonbEdit applies the usual edit, or the one for a fourth argument that is false or true.
func jsonbEdit(usual jsonb.Edit, byFlag ...jsonb.Edit) many {
	return func(_ *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		var all [4]codecs.Value
		edit := usual
		if copy(all[:], args) == len(all) {
			edit = byFlag[all[3].Num]
		}
		return edit.Apply(all[0], textsOf(all[1]), all[2])
	}
}

// toJSONB returns the function that converts the values of a type, other than null, to jsonb.
func toJSONB(t sqltype.Type) unary {
	if t.Array {
		return eachElement(t, sqltype.Of(sqltype.JSONB).ArrayOf(), toJSONB(t.Element()))
	}
	return func(v codecs.Value) (codecs.Value, error) {
		switch {
		case t.IsTime():
			return codecs.StringValue(sqltime.FormatJSON(t.Base.Logical(), v)).WithDetail(v.Detail()), nil
		case t.Base == sqltype.Bytea, isOID(t):
			return codecs.StringValue(t.Format(v)).WithDetail(v.Detail()), nil
		case t.IsNumber():
			return t.ToCell(v).Plain().WithDetail(v.Detail()), nil
		}
		return v, nil
	}
}

var errObjectKey = sqlstate.Errorf(sqlstate.InvalidParameterValue, "a key must not be null, an array or jsonb")

// jsonbBuilder converts all arguments to jsonb before it builds a value of them.
func jsonbBuilder(build func([]codecs.Value) (codecs.Value, error)) prepare {
	return func(call *Expr) (evaluator, error) {
		converters := make([]unary, len(call.Args))
		for i, a := range call.Args {
			isName := call.Name == "jsonb_build_object" && i%2 == 0
			converters[i] = toJSONB(a.Type)
			if isName && a.Type.Is(sqltype.JSONB) {
				return nil, errObjectKey.WithHint("Get a text with ->>.")
			} else if isName && a.Type.IsFloat() {
				converters[i] = infallible(func(v codecs.Value) codecs.Value { return codecs.StringValue(a.Type.Format(v)) })
			}
		}
		return many(func(_ *dataflow.Batch, args []codecs.Value) (v codecs.Value, err error) {
			for i, a := range args {
				if a.IsNull() {
					continue
				}
				if args[i], err = converters[i](a); err != nil {
					return v, err
				}
			}
			return build(args)
		}), nil
	}
}

func jsonbArray(elements []codecs.Value) (codecs.Value, error) {
	parts := make([]codecs.Tree, len(elements))
	for i, v := range elements {
		parts[i].Value = v
	}
	return jsonb.Build(codecs.Array, parts)
}

// jsonbObject builds an object of names and values in turn.
func jsonbObject(list []codecs.Value) (v codecs.Value, err error) {
	members := make([]codecs.Tree, 0, len(list)/2)
	for pair := range slices.Chunk(list, 2) {
		name := jsonb.Text(pair[0])
		switch {
		case len(pair) < 2:
			return v, sqlstate.Errorf(sqlstate.InvalidParameterValue, "argument list must have even number of elements")
		case name.IsNull() || pair[0].Kind == codecs.Array || pair[0].Kind == codecs.Object:
			return v, errObjectKey
		}
		members = append(members, codecs.Tree{Name: name.Str, Value: pair[1]})
	}
	return jsonb.Build(codecs.Object, members)
}

func jsonbOfTexts(first, second codecs.Value) (v codecs.Value, err error) {
	list := textsOf(first)
	paired := len(list)%2 == 0
	if !second.IsNull() {
		names, values := list, textsOf(second)
		list, paired = nil, len(names) == len(values)
		for i := range min(len(names), len(values)) {
			list = append(list, names[i], values[i])
		}
	}
	if !paired {
		return v, sqlstate.Errorf(sqlstate.ArraySubscriptError, "jsonb_object needs as many names as values")
	}
	if v, err = jsonbObject(list); err != nil {
		return v, sqlstate.Errorf(sqlstate.NullValueNotAllowed, "null value not allowed for object key")
	}
	return v, nil
}

// jsonbCast converts a number or a boolean in jsonb to a type of its kind.
func jsonbCast(to sqltype.Type) cast {
	fromNumeric := unary(to.FitNumeric)
	if to.IsInteger() || to.IsFloat() {
		fromNumeric = numberCast(sqltype.Of(sqltype.Numeric), to).convert
	}
	return cast{context: explicit, convert: func(v codecs.Value) (codecs.Value, error) {
		switch {
		case v.IsNumber() && to.IsNumber():
			return fromNumeric(v)
		case v.Kind == codecs.Bool && to.Is(sqltype.Bool):
			return v, nil
		}
		return v, sqlstate.Errorf(sqlstate.InvalidParameterValue, "cannot cast jsonb %s to type %s", jsonb.TypeOf(v), to).
			WithHint("Cast its text, as in (x ->> 'name')::%s.", shortName(to))
	}}
}

// decodeJSONB is decoderOf for jsonb. The cells that JSON lacks become strings.
func decodeJSONB(v codecs.Value) (codecs.Value, error) {
	if v.Kind == codecs.Bytes {
		return codecs.StringValue(base64.StdEncoding.EncodeToString([]byte(v.Str))), nil
	}
	return sqltype.Of(sqltype.Float8).ToCell(v), nil
}
