package scalar

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

func built(e *Expr, err error) *Expr {
	if err != nil {
		panic(err)
	}
	return e
}

func applied(name string, args ...*Expr) *Expr { return built(Call(name, args...)) }

func numeral(text string) *Expr { return built(Number(text)) }

// letterColumn returns one of the columns a, b, c and so on.
func letterColumn(name rune, typ string) *Expr {
	return Column(ColumnID(name-'a'), string(name), parameterOf(typ).Type)
}

// jsonColumn is like letterColumn for a member of plain JSON.
func jsonColumn(name rune, typ string) *Expr {
	return Decode(letterColumn(name, typ), codecs.UnknownType())
}

func overLetters(e *Expr) *expr.Expr { return Compile(e, func(id ColumnID) int { return int(id) }) }

// letterRows decodes records with the members a to d.
func letterRows(records ...string) *dataflow.Batch {
	var paths []codecs.Path
	for _, name := range "abcd" {
		paths = append(paths, codecs.NewPath(codecs.Step{Member: string(name)}))
	}
	var values [][]byte
	for _, r := range records {
		values = append(values, []byte(r))
	}
	b := &dataflow.Batch{}
	jsoncodec.New(paths).Decode(values, &b.Columns)
	return b
}

func TestFiltersReachTheSelector(t *testing.T) {
	filter := overLetters(And(Not(applied("<=", jsonColumn('a', "int4"), Int(5))),
		applied("=", letterColumn('b', "bpchar(2)"), Text("x")), applied("<", jsonColumn('c', "float8"), numeral("2.0"))))
	selector, ok := filter.Filter().(dataflow.Selector)
	if !ok {
		t.Fatal("no selector for", filter)
	}
	b := letterRows(`{"a":5,"b":"x ","c":1}`, `{"a":6,"b":"x ","c":1.5}`, `{"b":"x ","c":1}`, `{"a":6.5}`, `{"a":3000000000}`)
	kept := make([]int32, 3)
	if n, ok := selector.Select(b, []int32{0, 1, 2}, kept); !ok || !slices.Equal(kept[:n], []int32{1}) {
		t.Errorf("kept %v, %v", kept[:n], ok)
	}
	for _, row := range []int32{3, 4} {
		_, err := filter.Value().Eval(b, int(row))
		if _, ok := selector.Select(b, []int32{row}, kept); ok || err == nil {
			t.Errorf("row %d is not an integer, and must fail", row)
		}
	}
}

func TestJoinsSeeConditions(t *testing.T) {
	a, b := letterColumn('a', "int4"), letterColumn('b', "int8")
	on := overLetters(And(applied("<", a, b), IsNull(a)))
	s := on.Sides(func(column int) int { return column })
	if len(on.Conjuncts()) != 2 || s == nil || !s.Greater || s.Equal || s.Operands[0] != dataflow.Column(0) {
		t.Errorf("sides of %s: %+v", on, s)
	}
	if !slices.Equal(on.NullColumns(), []int{0}) || on.TestCanFail() || !overLetters(applied("/", a, b)).ValueCanFail() {
		t.Error("wrong facts about", on)
	}
	if _, _, is := overLetters(applied("coalesce", a, b)).IsEither(); !is {
		t.Error("the key of a full join is not recognized")
	}
	if _, is := overLetters(Encode(FromKey(letterColumn('a', "numeric(5,2)")))).Underlying().IsField(); !is {
		t.Error("an encoded key is not recognized")
	}
	if _, is := overLetters(jsonColumn('a', "int4")).Underlying().IsField(); is {
		t.Error(`1 and "1" are different keys with the same value`)
	}
}

func TestEqualValuesHaveEqualKeys(t *testing.T) {
	for _, c := range [][3]string{
		{"bpchar(2)", "bpchar(4)", `{"a":"x","b":"x"}`}, {"bpchar(2)", "text", `{"a":"x","b":"x"}`},
		{"int4", "numeric(4,2)", `{"a":1,"b":1}`}, {"float4", "float8", `{"a":"NaN","b":"NaN"}`},
		{"interval", "interval", `{"a":"1 mon","b":"30 days"}`}, {"date", "timestamptz", `{"a":"1970-01-01","b":0}`},
	} {
		equal, rows := applied("=", jsonColumn('a', c[0]), jsonColumn('b', c[1])), letterRows(c[2], `{}`)
		key := func(e *Expr, row int) string {
			v, err := overLetters(e).Key().Value().Eval(rows, row)
			if err != nil || v.IsNull() {
				t.Fatal(c, v, err)
			}
			return string(codecs.AppendKey(nil, v))
		}
		a, b := equal.Args[0], equal.Args[1]
		if key(Key(a), 0) != key(Key(b), 0) || key(NullKey(a), 0) != key(NullKey(b), 0) ||
			key(NullKey(a), 1) != key(NullKey(b), 1) || key(NullKey(a), 0) == key(NullKey(b), 1) {
			t.Errorf("wrong keys for %v", c)
		}
	}
}

func TestCellsAreDecodedAndEncoded(t *testing.T) {
	for _, c := range [][3]string{
		{"int4", `2.0`, `2`}, {"int4", `"7"`, `7`}, {"int4", `2.5`, "22P02"}, {"int2", `40000`, "22003"},
		{"int8", `18446744073709551615`, "22003"}, {"int8", `true`, "22P02"}, {"bool", `1`, `true`},
		{"numeric", `1.50`, `1.50`}, {"numeric", `-0.0`, `0.0`}, {"numeric(5,2)", `1e1`, `10.00`},
		{"numeric(5,2)", `3`, `3.00`}, {"numeric(5,2)", `1.005`, `1.01`}, {"numeric(5,2)", `1000`, "22003"},
		{"numeric", `"NaN"`, `"NaN"`}, {"float4", `0.1`, `0.1`}, {"float8", `1.50`, `1.5`},
		{"float8", `"-Infinity"`, `"-Infinity"`}, {"text", `{"x": 1}`, `"{\"x\":1}"`}, {"text", `null`, `null`},
		{"bpchar(3)", `"ä"`, `"ä  "`}, {"varchar(1)", `"ab"`, "22001"}, {"bytea", `"AP8="`, `"AP8="`},
		{"uuid", `"A0EEBC999C0B4EF8BB6D6BB9BD380A11"`, `"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"`},
	} {
		v, err := overLetters(Encode(jsonColumn('a', c[0]))).Value().Eval(letterRows(`{"a":`+c[1]+`}`), 0)
		got := string(codecs.AppendJSON(nil, v))
		if err != nil {
			got = sqlstate.FromReason("step 2: " + err.Error()).Code
		}
		if got != c[2] {
			t.Errorf("%s as %s: got %s, want %s", c[1], c[0], got, c[2])
		}
	}
}

func TestCompiledTypesAndTexts(t *testing.T) {
	a, b := jsonColumn('a', "int8"), letterColumn('b', "text")
	for want, e := range map[string]*Expr{
		"(a + 1) * (a - (2 - a)): bigint":  applied("*", applied("+", a, Int(1)), applied("-", a, applied("-", Int(2), a))),
		"a::numeric / 2.0: numeric":        applied("/", a, numeral("2.0")),
		"b::numeric(5,2): numeric(5,2)":    Encode(built(Cast(b, parameterOf("numeric(5,2)").Type))),
		"b::date + 1: date":                applied("+", applied("date", b), numeral("1")),
		"regexp_match(b, 'it''s'): text[]": applied("regexp_match", b, Text("it's")),
		"(a IN (1, 2) OR b LIKE 'x%') AND NOT (a IS NULL): boolean": And(
			Or(built(In(a, []*Expr{Int(1), Int(2)})), applied("~~", b, Text("x%"))), Not(IsNull(a))),
		"CASE WHEN a IS NULL THEN b ELSE NULL END: text": built(Case([]*Expr{Bool(false), IsNull(a)}, []*Expr{b, b}, nil)),
	} {
		c := overLetters(e)
		if got := c.String() + ": " + sqltype.FromCodec(c.Type()).String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestReplaceFoldsAgain(t *testing.T) {
	a := letterColumn('a', "int8")
	e := built(Case([]*Expr{applied("<>", a, Int(0))}, []*Expr{applied("/", Int(6), a)}, Int(-1)))
	for with, want := range map[*Expr]int64{Int(0): -1, Int(2): 3, Null(a.Type): -1} {
		if got := e.Replace(func(part *Expr) *Expr { return map[*Expr]*Expr{a: with}[part] }); !got.Equal(Int(want)) {
			t.Errorf("with %s: %s", with, got)
		}
	}
}

func TestRefusalsHaveAdvice(t *testing.T) {
	for want, call := range map[string][]string{
		"0A000 md5(id::text)": {"random"}, "42883 coalesce": {"ifnull", "a", "b"}, `42883 "length"`: {"lenght", "a"},
		"42883 lpad(text, integer [, text])": {"lpad", "a"}, "0A000 regexp_match": {"~", "a", `(a)\1`},
		"0A000 AND": {"~", "a", "a(?=b)"}, "2201B bytes": {"~", "a", "((a{255}){255}){255}"},
	} {
		var args []*Expr
		for _, text := range call[1:] {
			args = append(args, Text(text))
		}
		_, err := Call(call[0], args...)
		if e := sqlstate.As(err); e == nil || e.Code != want[:5] || !strings.Contains(e.Hint, want[6:]) {
			t.Errorf("%v: got %v, want %s", call, err, want)
		}
	}
}

func TestWorkAndMemoryAreBounded(t *testing.T) {
	long, huge := applied("repeat", Text("a"), numeral("100000")), numeral("2000000000")
	for _, e := range []*Expr{
		applied("repeat", long, huge), applied("lpad", long, huge), applied("replace", long, Text("a"), long),
		applied("format", Text("%*s"), huge, long), applied("regexp_replace", long, Text("a"), long, Text("g")),
		applied("translate", long, long, long), applied("regexp_count", long, Text("a|a*b")),
		applied("~~", long, Text("%"+strings.Repeat("_", 1000)+"b")), applied("power", numeral("9.9"), huge),
		applied("exp", numeral("1e300")), applied("round", numeral("1.5"), huge), applied("factorial", huge),
	} {
		_, err := overLetters(e).Value().Eval(dataflow.Foldable(1<<22), 0)
		if !errors.Is(err, dataflow.ErrTooMuchWork) && !errors.Is(err, errTooLong) && !errors.Is(err, sqltype.ErrNumericRange) {
			t.Errorf("%.60s: %v", e, err)
		}
	}
}

const commonRecord = `{"a":1234,"b":"https://example.com/ab/cd/ef/item.htm?q=1&channel_id=77","c":2.5,"d":"Apple"}`

// commonCalls returns expressions by their texts in a spec.
func commonCalls() map[string]*Expr {
	a, b, c, d := jsonColumn('a', "int8"), jsonColumn('b', "text"), jsonColumn('c', "float8"), jsonColumn('d', "text")
	return map[string]*Expr{
		`a % 123 == 0`:        applied("=", applied("%", a, Int(123)), Int(0)),
		`a < 10 or c > 1.5`:   Or(applied("<", a, Int(10)), applied(">", c, numeral("1.5"))),
		`c * (1 - c)`:         applied("*", c, applied("-", Int(1), c)),
		`d in ["a", "b"]`:     built(In(d, []*Expr{Text("a"), Text("b")})),
		`lower(d) == "apple"`: applied("=", applied("lower", d), Text("apple")),
		`b contains "item"`:   applied("~~", b, Text("%item%")),
		`split(b, "/")[3]`:    applied("split_part", b, Text("/"), numeral("4")),
		`substring(b, 1, 2)`:  applied("substring", b, numeral("1"), numeral("2")),
		`decimal("0.5") < a`:  applied("<", numeral("0.5"), a),
		`regexp_extract(b, "(&|^)channel_id=([^&]*)", 2)`: applied("[]",
			applied("regexp_match", b, Text("(&|^)channel_id=([^&]*)")), numeral("2")),
	}
}

func TestCommonCallsDoNotAllocate(t *testing.T) {
	row := letterRows(commonRecord)
	for _, e := range commonCalls() {
		compiled := overLetters(e).Value()
		if n := testing.AllocsPerRun(100, func() {
			if v, err := compiled.Eval(row, 0); err != nil || v.IsNull() {
				t.Fatal(e, v, err)
			}
		}); n > 0 {
			t.Errorf("%s allocates %v times", e, n)
		}
	}
}

// letterScope has the members of letterRows for the expressions of specs.
type letterScope struct{ expr.Settings }

func (letterScope) Type(codecs.Path) expr.Type {
	return expr.Type{Of: codecs.UnknownType(), Kinds: expr.KindAny}
}

func (s letterScope) Field(path codecs.Path) (int, expr.Type, error) {
	return int(path.Steps()[0].Member[0] - 'a'), s.Type(path), nil
}

func BenchmarkAgainstSpecs(b *testing.B) {
	row, calls := letterRows(commonRecord), commonCalls()
	calls[`decimal("0.908") * a`] = Encode(applied("*", numeral("0.908"), jsonColumn('a', "int8")))
	for text, e := range calls {
		ofSpec, err := expr.Parse(text, letterScope{})
		if err != nil {
			b.Fatal(err)
		}
		for language, compiled := range map[string]dataflow.Expr{"spec": ofSpec.Value(), "sql": overLetters(e).Value()} {
			b.Run(text+"/"+language, func(b *testing.B) {
				for b.Loop() {
					row.BeginRow()
					if _, err := compiled.Eval(row, 0); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func TestRegexpMatchesHasARowForEachMatch(t *testing.T) {
	for flags, want := range map[string]string{"": `[["a","1"]]`, "g": `[["a","1"],["b",null]]`} {
		set, err := CallSet("regexp_matches", Text("a1 b"), Text(`([a-z])(\d)?`), Text(flags))
		if err != nil {
			t.Fatal(err)
		}
		if v, err := set.Array.Eval(); err != nil || v.Str != want {
			t.Errorf("with %q: got %s, %v", flags, v.Str, err)
		}
	}
}
