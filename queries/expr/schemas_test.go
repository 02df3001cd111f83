package expr

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/protocodec"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/queries/expr/functions"
)

// typedRecord has a field of each type. Those that end in n may be null.
const typedRecord = `{"type":"record","name":"R","fields":[
	{"name":"b","type":"boolean"},{"name":"i","type":"long"},{"name":"f","type":"double"},{"name":"s","type":"string"},
	{"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":20,"scale":11}},{"name":"y","type":"bytes"},
	{"name":"bn","type":["null","boolean"]},{"name":"jn","type":["null","long"]},{"name":"sn","type":["null","string"]},
	{"name":"either","type":["long","string"]},
	{"name":"o","type":{"type":"record","name":"O","fields":[{"name":"a","type":"long"},{"name":"next","type":["null","O"]}]}},
	{"name":"pn","type":["null",{"type":"record","name":"P","fields":[{"name":"a","type":"string"},{"name":"y","type":"double"}]}]},
	{"name":"m","type":{"type":"map","values":"double"}},
	{"name":"ints","type":{"type":"array","items":["null","long"]}},
	{"name":"textsn","type":["null",{"type":"array","items":"string"}]},
	{"name":"ds","type":{"type":"array","items":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}},
	{"name":"os","type":{"type":"array","items":"O"}}]}`

var typedRows = []string{
	`{"b":true,"i":1,"f":0.5,"s":"12","d":0.12345678901,"y":"/wA=","bn":false,"jn":2,"sn":"a","either":1,
		"o":{"a":1,"next":{"a":2,"next":null}},"pn":{"a":"x","y":1.5},"m":{"a":1.5},"ints":[3,null,1],"textsn":["a","b"],
		"ds":[1.25,2],"os":[{"a":1,"next":null},{"a":2,"next":null}]}`,
	`{"b":false,"i":0,"f":2,"s":"","d":-3,"y":"","bn":null,"jn":null,"sn":null,"either":"7","o":{"a":0,"next":null},
		"pn":null,"m":{},"ints":[],"textsn":null,"ds":[],"os":[]}`,
}

// typedOperands are arguments of all types. ints[0] and pn.a are missing in the second row.
var typedOperands = []string{
	"b", "bn", "i", "jn", "ints[0]", "f", "d", "s", "sn", "pn.a", "y", "either", "o", "pn", "m", "ints", "textsn", "ds", "os",
	"nil", "[]", "{}", "[[s, d]]", "'hex'", "'desc'",
}

// elementOperands are expressions for the elements of an array.
var elementOperands = []string{"#", "# * 2", "#.a", "#.a > 1", "# == nil", "string(#) + sn", "{v: #}", "#acc + #", "#acc * #", "jn"}

// literalOperands has the literals that functions take, by the name of the argument.
var literalOperands = map[string][]string{
	"digits": {"1", "-1"}, "zone": {"'Asia/Kolkata'"}, "unit": {"'day'"}, "format": {"'yy'", "'HH'"}, "pattern": {"'(2)'"},
	"group": {"1"}, "t": {"'x'"},
}

// typedForms are the operators, and the functions that cannot be called with typedOperands alone.
var typedForms = map[string][]string{
	"operators": {"§ + §", "§ - §", "§ * §", "§ / §", "§ % §", "§ ** §", "-§", "§ < §", "§ == §", "§ and §", "not §", "§ ?? §",
		"b ? § : §", "§ in §", "§ contains §", "§ matches 'a'", "§[jn:]", "§[-1]", "[§, §]", "{a: §, (s): §}", "{a: i, a: §}",
		"split(§, §)[1]", "get(§, 'a')", "merge(pn, §).a", "(§ ?? 0) * d"},
	"has": {"has(pn.a)"}, "header": {"header('a')"}, "decimal": {"decimal(round(f))", "decimal(s, ',')"},
	"fromBase64": {"fromBase64(toBase64(§))"}, "fromHex": {"fromHex(toHex(§))"},
	"flatten":  {"flatten([[§], [§]])", "flatten(map(os, ds))"}, // no operand is an array of arrays
	"duration": {"duration('1h') + i"}, "now": nil,              // which is not a value
	// Nothing is known about these results. The functions of changes have their types from the envelope.
	"fromJSON": nil, "operation": nil, "change_time": nil, "before": nil, "decoded_key": nil,
}

// callsOf returns calls of a function with each number of arguments up to four, and with all operands that it takes.
func callsOf(f *functions.Function, kindsOf map[string]Kinds) (calls []string) {
	lists := [][]string{nil}
	for n := 0; n <= 4; n++ {
		if f.CheckCount(n) == nil {
			for _, list := range lists {
				calls = append(calls, f.Name+"("+strings.Join(list, ", ")+")")
			}
		}
		if n >= len(f.Args) && (n >= 2 || f.CheckCount(n+1) != nil) {
			break
		}
		takes := f.Arg(n)
		choices := slices.DeleteFunc(slices.Clone(typedOperands), func(x string) bool { return kindsOf[x].Excludes(takes.Kinds) })
		switch {
		case takes.Literal != "":
			choices = literalOperands[takes.Name]
		case takes.Element:
			choices = elementOperands
		}
		var longer [][]string
		for i, list := range lists {
			for k, x := range choices {
				if strings.Contains(x, "#.") && list[0] != "os" {
					continue // the type of a member that does not exist is unknown, so that a sink reports the mistake
				}
				if n < 2 || (i+k)%min(len(choices), 5) == 0 { // a sample, as there are too many
					longer = append(longer, append(slices.Clone(list), x))
				}
			}
		}
		lists = longer
	}
	return calls
}

// filled returns a form with all combinations of operands in place of §.
func filled(form string) (texts []string) {
	if !strings.Contains(form, "§") {
		return []string{form}
	}
	for _, x := range typedOperands {
		texts = append(texts, filled(strings.Replace(form, "§", "("+x+")", 1))...)
	}
	return texts
}

// schemaFormat is the Format of records of a type, as far as expressions use it.
type schemaFormat struct {
	codecs.Format
	row *codecs.Type
}

func (f schemaFormat) TypeAt(path codecs.Path) (*codecs.Type, error) { return f.row.At(path) }

// schemaCheck evaluates expressions for typedRows, and writes the results by the schemas that are derived for them.
type schemaCheck struct {
	*testing.T
	fields   *Fields
	schema   *avrocodec.Schema
	records  [][]byte
	batch    *dataflow.Batch
	encoders map[string]func(dst, row []byte) ([]byte, error) // by the text of the schema
}

func newSchemaCheck(t *testing.T) *schemaCheck {
	schema, err := avrocodec.ParseSchema(typedRecord, nil)
	if err != nil {
		t.Fatal(err)
	}
	c := &schemaCheck{T: t, schema: schema, fields: &Fields{Format: schemaFormat{row: schema.Type()}, WithMeta: true},
		batch: &dataflow.Batch{}, encoders: map[string]func(dst, row []byte) ([]byte, error){}}
	for _, row := range typedRows {
		record, err := avrocodec.NewEncoder(schema).AppendJSON(nil, []byte(row))
		if err != nil {
			t.Fatal(err)
		}
		c.records = append(c.records, record)
	}
	return c
}

// results returns the output rows of an expression, without those that fail, and their type.
func (c *schemaCheck) results(text string) (rows []string, row *codecs.Type) {
	e, err := Parse(text, c.fields)
	if err != nil {
		return nil, nil
	}
	row = &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{{Name: "v", Type: e.Type()}}}
	if IsMeta(e.path) {
		return []string{`{"v":` + map[bool]string{true: "1", false: `"a"`}[e.kinds == KindInt] + `}`}, row
	}
	if len(c.batch.Columns.Cols) != len(c.fields.Paths) {
		c.batch = &dataflow.Batch{Rows: len(c.records)}
		if failed := avrocodec.NewDecoder(c.schema, c.fields.Paths).Decode(c.records, &c.batch.Columns); len(failed) > 0 {
			c.Fatal(failed)
		}
	}
	for i := range c.records {
		if v, err := e.Value().Eval(c.batch, i); err == nil {
			rows = append(rows, `{"v":`+string(codecs.AppendJSON(nil, v))+`}`)
		}
	}
	return rows, row
}

func (c *schemaCheck) encoder(format, text string) (encode func(dst, row []byte) ([]byte, error)) {
	if encode = c.encoders[text]; encode != nil {
		return encode
	}
	if format == codecs.FormatAvro {
		schema, err := avrocodec.ParseSchema(text, nil)
		if err != nil {
			c.Fatalf("%s: %v", text, err)
		}
		encode = avrocodec.NewEncoder(schema).AppendJSON
	} else {
		schema, err := protocodec.ParseSchema(c.Context(), text, nil)
		if err != nil {
			c.Fatalf("%s: %v", text, err)
		}
		message, _ := schema.Message("")
		encode = protocodec.NewEncoder(message).AppendJSON
	}
	c.encoders[text] = encode
	return encode
}

// check reports whether the expression has a result that is not null.
func (c *schemaCheck) check(text string) (hasValue bool) {
	rows, row := c.results(text)
	if hasValue = slices.ContainsFunc(rows, func(r string) bool { return r != `{"v":null}` }); !hasValue {
		return false
	}
	avro, noAvro := avrocodec.SchemaOf("Out", row, nil)
	proto, noProto := protocodec.SchemaOf("Out", row)
	for _, s := range []struct {
		format, text string
		err          *codecs.MemberError
	}{{codecs.FormatAvro, avro, noAvro}, {codecs.FormatProtobuf, proto, noProto}} {
		if s.err != nil && s.err.Unknown {
			c.Errorf("%s in %s: %v", text, s.format, s.err)
		}
		for i := 0; i < len(rows) && s.err == nil; i++ { // other errors name a type that the format does not have
			_, err := c.encoder(s.format, s.text)(nil, []byte(rows[i]))
			// The scale 9 stands for an unknown number of digits, see TestScales.
			if err != nil && !strings.Contains(err.Error(), "round(x, 9) would fit") {
				c.Errorf("%s gives %s, which does not fit %s: %v", text, rows[i], s.text, err)
			}
		}
	}
	return true
}

// TestResultsFitSchemas: for arguments of known types, the type of the result of each function and operator is known,
// and all results fit the Avro and Protobuf schemas that are derived from it.
func TestResultsFitSchemas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c, kindsOf := newSchemaCheck(t), map[string]Kinds{}
	for _, x := range typedOperands {
		e, err := Parse(x, c.fields)
		if err != nil {
			t.Fatalf("%s: %v", x, err)
		}
		kindsOf[x] = e.kinds
	}
	checkAll := func(what string, texts []string) {
		values := 0
		for _, text := range texts {
			if c.check(text) {
				values++
			}
		}
		if values == 0 {
			t.Errorf("%s has no result for any of %d calls; it needs a line in typedForms", what, len(texts))
		}
	}
	for _, f := range functions.All() {
		if _, special := typedForms[f.Name]; !special {
			checkAll(f.Name, callsOf(f, kindsOf))
		}
	}
	for _, forms := range typedForms {
		for _, form := range forms {
			checkAll(form, filled(form))
		}
	}
}

// TestMessagesNameKinds: the message about a wrong argument says what it is, and what the function takes.
func TestMessagesNameKinds(t *testing.T) {
	t.Parallel()
	c := newSchemaCheck(t)
	for x, kind := range map[string]string{"y": "bytes", "o": "object", "ints": "array", "b": "bool", "bytes(s)": "bytes"} {
		texts := []string{x + " + 1", x + " contains 'a'", "-" + x}
		for _, f := range functions.All() {
			if f.Eval != nil && len(f.Args) > 0 {
				texts = append(texts, f.Name+"("+x+")", fmt.Sprintf("%s(%s, %[2]s)", f.Name, x))
			}
		}
		for _, text := range texts {
			_, err := Parse(text, c.fields)
			if err != nil && (strings.Contains(err.Error(), "not value") || strings.Contains(err.Error(), "takes value")) {
				t.Errorf("%s: %v", text, err)
			}
		}
		if _, err := Parse("upper("+x+")", c.fields); err == nil || !strings.Contains(err.Error(), "string, not "+kind) {
			t.Errorf("upper(%s): %v", x, err)
		}
	}
}

// TestScales: a schema has all digits of a decimal wherever their number is known.
func TestScales(t *testing.T) {
	t.Parallel()
	c := newSchemaCheck(t)
	for text, want := range map[string]int{
		"abs(d)": 11, "-d % 2": 11, "max(d, 0)": 11, "(b ? d : 0) * 2": 11, "ceil(d)": 0, "round(d, 3)": 3, "ds[-1] * 1.5": 3,
		"sum(ds, # * len(s))": 2, "reduce(ds, #acc + #, 0)": 2, "get(ds, i) + 1": 2,
	} {
		if _, row := c.results(text); row.Fields[0].Type.Precision == 0 || row.Fields[0].Type.Scale != want {
			t.Errorf("%s is %+v, want the scale %d", text, row.Fields[0].Type, want)
		}
	}
}
