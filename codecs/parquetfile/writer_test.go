package parquetfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"leat/codecs"
)

func write(t testing.TB, s *Schema, rows ...string) []byte {
	t.Helper()
	var file bytes.Buffer
	w := NewWriter(&file, s, Options{Rest: true})
	for _, row := range rows {
		if err := w.Append([]byte(row)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func read(file []byte) (rows []string, err error) {
	r, err := NewReader(bytes.NewReader(file), int64(len(file)))
	for err == nil {
		var row []byte
		if row, err = r.Next(); err == nil {
			rows = append(rows, strings.Replace(string(row), `,"_rest":null`, "", 1))
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return rows, err
}

func learnt(rows ...string) *Schema {
	s := &Schema{}
	for _, row := range rows {
		s.Learn([]byte(row))
	}
	s.Settle()
	return s
}

func (c *Column) String() string {
	text := string(c.Type)
	if c.Type == Decimal {
		text += fmt.Sprintf("(%d,%d)", c.Precision, c.Scale)
	}
	if len(c.Fields) > 0 {
		text += fmt.Sprint(c.Fields)
	}
	return strings.TrimSpace(c.Name + " " + text)
}

// member returns rows with values for the member v.
func member(values ...string) (rows []string) {
	for _, v := range values {
		rows = append(rows, `{"v":`+v+`}`)
	}
	return rows
}

// Widen finds a type for all values, also in a schema that was stored in between.
func TestWiderTypes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		column Column
		values []string
		want   string
	}{
		{Column{Type: Int}, []string{"0.5", "3"}, `"float"`},
		{Column{Type: Int}, []string{"0.5", "true"}, `"json"`},
		{Column{Type: Decimal, Precision: 4, Scale: 2}, []string{"1.2345", "123456.1"}, `"decimal(38,4)"`},
		{Column{Type: Decimal, Precision: 4, Scale: 2}, []string{`"NaN"`}, `"json"`},
		{Column{Type: Date}, []string{`"2024-03-05T10:00:00Z"`}, `"timestamp"`},
		{Column{Type: Timestamp}, []string{`"infinity"`}, `"text"`},
		{Column{Type: Timestamp}, []string{`"2024-03-05T10:00:00.123456789Z"`}, `"text"`},
		{Column{Type: Map, Fields: []*Column{{Type: Int}}}, []string{`{"a":1,"b":1.5}`}, `{"*": "float"}`},
		{Column{Type: Struct, Fields: []*Column{{Name: "a", Type: Int}}}, []string{`{"A":1}`}, `"json"`},
	} {
		c.column.Name = "v"
		s := &Schema{Column: Column{Fields: []*Column{&c.column}}}
		for _, row := range member(c.values...) {
			w := NewWriter(io.Discard, s, Options{Rest: true, Misfit: func(_, rest []byte) { s.Widen(rest) }})
			err := errors.Join(w.Append([]byte(row)), w.Close())
			stored, _ := json.Marshal(s)
			if s = (&Schema{}); errors.Join(err, json.Unmarshal(stored, s)) != nil {
				t.Fatalf("%s: %v", stored, err)
			}
		}
		if v := s.Fields[0]; v.Declaration() != c.want || !v.TooNarrow() || v.Type != c.column.Type {
			t.Errorf("%v with %s is declared as %s, want %s", v, c.values, v.Declaration(), c.want)
		}
	}
}

func TestLearntTypesHoldAllValues(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want   string
		values []string
	}{
		{"int64", []string{"1", "null", "-9223372036854775808", "9223372036854775807"}},
		{"double", []string{"1", "1.5", "1e+300", "0.1"}},
		{"decimal(38,0)", []string{"-1", "18446744073709551615", "-12345678901234567890123456789012345678"}},
		{"json", []string{"9007199254740993", "1.5"}},
		{"json", []string{"1.5", "9007199254740993"}},
		{"json", []string{"0.12345678901234567890123"}},
		{"json", []string{"1e-400"}},
		{"json", []string{"123456789012345678901234567890123456789"}},
		{"json", []string{"1", `"1"`, "true", `{"a":[1]}`}},
		{"json", []string{`{"a":1}`, "[]"}},
		{"boolean", []string{"true", "null", "false"}},
		{"text", []string{`""`, `"a\"\n\u0000é"`, "null"}},
		{"list[int64]", []string{"[]", "[1,null,2]", "null"}},
		{"list[list[text]]", []string{`[[],null,["a",null],["b"]]`, "[]", "[[]]"}},
		{"list[json]", []string{`[1,"a"]`}},
		{"struct[z int64 a list[struct[b boolean]]]", []string{`{"z":1,"a":[{"b":true},null,{"b":null}]}`, "null",
			`{"z":null,"a":null}`}},
	} {
		rows := member(c.values...)
		s := learnt(rows...)
		got, err := read(write(t, s, rows...))
		if types := s.Fields[0].String(); types != "v "+c.want || err != nil || !slices.Equal(got, rows) {
			t.Errorf("%s: the column is %q, want %q; read %s, %v", c.values, types, c.want, got, err)
		}
	}
}

// A settled column keeps its type, also through its stored form, and no value is lost.
func TestSettledColumns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ first, later, want string }{
		{`{"v":1}`, `{"v":2.0}`, `{"v":2}`},
		{`{"v":1}`, `{"v":1.5}`, `{"v":null,"_rest":{"v":1.5}}`},
		{`{"v":1}`, `{"v":9223372036854775808}`, `{"v":null,"_rest":{"v":9223372036854775808}}`},
		{`{"v":1}`, `{"v":"1","w":2}`, `{"v":null,"w":2,"_rest":{"v":"1"}}`},
		{`{"v":1.5}`, `{"v":9007199254740993}`, `{"v":null,"_rest":{"v":9007199254740993}}`},
		{`{"v":1.5}`, `{"v":0.10000000000000001}`, `{"v":0.1}`},
		{`{"v":"a"}`, `{"v":1}`, `{"v":null,"_rest":{"v":1}}`},
		{`{"v":[1]}`, `{"v":[2,"x",3]}`, `{"v":[2,null,3],"_rest":{"v":[2,"x",3]}}`},
		{`{"v":{"a":1}}`, `{"v":[1]}`, `{"v":null,"_rest":{"v":[1]}}`},
		{`{"v":{"a":1}}`, `{"v":{"b":true}}`, `{"v":{"a":null,"b":true}}`},
		{`{"v":null,"w":1}`, `{"v":"a"}`, `{"v":"a","w":null}`},
		{`{"w":1}`, `{"v":[],"u":null}`, `{"w":null,"_rest":{"v":[]}}`},
		{`{"v":1}`, `{"V":2,"":3,"_rest":4}`, `{"v":null,"_rest":{"V":2,"":3,"_rest":4}}`},
		{`{"v":[1],"w":1}`, ` { "v" : [ 1 , 2 ] , "w" : 2 , "v" : [ 3 ] } `, `{"v":[3],"w":2}`},
		{`{"v":[{"a":[1]}]}`, `{"v":[{"a":[1]},{"a":[2,3],"a":[4]}]}`, `{"v":[{"a":[1]},{"a":[4]}]}`},
	} {
		stored, err := json.Marshal(learnt(c.first))
		s := &Schema{}
		if err := errors.Join(err, json.Unmarshal(stored, s)); err != nil {
			t.Fatal(err)
		}
		s.Learn([]byte(c.later))
		if got, err := read(write(t, s, c.later)); err != nil || len(got) != 1 || got[0] != c.want {
			t.Errorf("%s after %s is read as %s, %v; want %s", c.later, c.first, got, err, c.want)
		}
	}
}

func declared(t *codecs.Type) *Schema {
	s := &Schema{}
	s.Declare(&codecs.Type{Fields: []codecs.TypeField{{Name: "v", Type: t}}})
	return s
}

func TestDeclaredTypes(t *testing.T) {
	t.Parallel()
	of := func(kinds ...codecs.Kind) *codecs.Type { return codecs.ScalarType(codecs.Kinds(kinds...)) }
	logical := func(l codecs.Logical) *codecs.Type { return &codecs.Type{Kinds: codecs.AnyKind, Logical: l} }
	decimal := func(p, s int) *codecs.Type {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Decimal), Precision: p, Scale: s}
	}
	counts := &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: of(codecs.Int)}
	tree := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
	tree.Fields = []codecs.TypeField{{Name: "l", Type: tree}, {Name: "r", Type: tree}}
	const rest = "" // the column is null, and the value is in Rest
	for _, c := range []struct {
		declared    *codecs.Type
		value, want string
	}{
		{logical(codecs.LogicalTimestamp), "-1", `"1969-12-31T23:59:59.999000Z"`},
		{logical(codecs.LogicalTimestamp), `"2024-03-05T14:07:00.123456+01:00"`, `"2024-03-05T13:07:00.123456Z"`},
		{logical(codecs.LogicalTimestamp), `"infinity"`, rest},
		{logical(codecs.LogicalTimestamp), "9223372036854775807", rest},
		{logical(codecs.LogicalTimestamp), `"2024-03-05T14:07:00.123456789Z"`,
			`"2024-03-05T14:07:00.123456Z","_rest":{"v":"2024-03-05T14:07:00.123456789Z"}`},
		{logical(codecs.LogicalLocalTimestamp), `"2024-03-05 14:07:00.5"`, `"2024-03-05T14:07:00.500000"`},
		{logical(codecs.LogicalLocalTimestamp), `"2024-03-05T14:07:00+01:00"`, rest},
		{logical(codecs.LogicalDate), `"1969-07-20"`, `"1969-07-20"`},
		{logical(codecs.LogicalDate), "-86400000", `"1969-12-31"`},
		{logical(codecs.LogicalDate), "1", rest},
		{logical(codecs.LogicalTime), `"23:07:00.123456"`, `"23:07:00.123456"`},
		{logical(codecs.LogicalTime), "1500", `"00:00:01.500000"`},
		{logical(codecs.LogicalUUID), `"00112233-4455-6677-8899-aabbccddeeff"`, `"00112233-4455-6677-8899-aabbccddeeff"`},
		{logical(codecs.LogicalUUID), `"00112233-4455-6677-8899-aabbccddee--"`, rest},
		{logical(codecs.LogicalJSON), `{"a":1.10}`, `{"a":1.10}`},
		{decimal(6, 2), "-0.05", "-0.05"},
		{decimal(9, 2), "-9999999.99", "-9999999.99"},
		{decimal(10, 2), "-99999999.99", "-99999999.99"},
		{decimal(6, 2), "12e1", "120.00"},
		{decimal(6, 2), "1.005", rest},
		{decimal(6, 2), "10000", rest},
		{decimal(38, 10), "-9999999999999999999999999999.9999999999", "-9999999999999999999999999999.9999999999"},
		{decimal(0, 0), "1.5", "1.500000000"},
		{decimal(0, 0), "0.123456789012", "0.123456789012"},
		{decimal(60, 30), "0.123456789012345678901234567890", "0.123456789012345678901234567890"},
		{of(codecs.Int, codecs.Uint), "18446744073709551615", "18446744073709551615"},
		{of(codecs.Float), "100000000000000000000", "100000000000000000000"},
		{of(codecs.Bytes), `"AP8="`, `"AP8="`},
		{of(codecs.Bytes), `""`, `""`},
		{of(codecs.Bytes), `"?"`, rest},
		{counts, `{"a":1,"b":null}`, `{"a":1,"b":null}`},
		{counts, `{}`, `{}`},
		{counts, `{"a":1,"a":2}`, `{"a":1},"_rest":{"v":{"a":1,"a":2}}`},
		{&codecs.Type{Branches: []*codecs.Type{of(codecs.Null), counts}}, `{"a":1}`, `{"a":1}`},
		{tree, `{"l":{"l":null},"r":null}`, `{"l":{"l":null},"r":null}`},
	} {
		s, rows := declared(c.declared), member(c.value)
		s.Learn([]byte(rows[0]))
		want := member(c.want)
		if c.want == rest {
			want = member(`null,"_rest":` + rows[0])
		}
		if got, err := read(write(t, s, rows...)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s as %s is read as %s, %v; want %s", c.value, s.Fields, got, err, want)
		}
	}
}

// The column for a declared type holds all of its values, also those that the first batch does not have.
func TestDeclaredTypesHoldLaterValues(t *testing.T) {
	t.Parallel()
	of := func(kind codecs.Kind) *codecs.Type { return codecs.ScalarType(codecs.Kinds(kind)) }
	for _, c := range []struct {
		declared     *codecs.Type
		first, later string
	}{
		{&codecs.Type{Branches: []*codecs.Type{of(codecs.Null), of(codecs.Int), of(codecs.String)}}, `1`, `"a"`},
		{&codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{}}, `{}`, `{}`},
	} {
		s := declared(c.declared)
		s.Learn([]byte(member(c.first)[0]))
		s.Settle()
		if got, err := read(write(t, s, member(c.later)...)); err != nil || !slices.Equal(got, member(c.later)) {
			t.Errorf("%s after %s is read as %s, %v", c.later, c.first, got, err)
		}
	}
}

func TestDecimalColumns(t *testing.T) {
	t.Parallel()
	// The library prints a warning for a decimal that has more bytes than it needs.
	for precision, want := range map[int]string{9: "INT32", 10: "INT64", 18: "INT64", 19: "FIXED_LEN_BYTE_ARRAY"} {
		if got := describe(&Column{Type: Decimal, Precision: precision}).Type().Kind().String(); got != want {
			t.Errorf("%d digits are stored as %s, want %s", precision, got, want)
		}
	}
	s := declared(codecs.ScalarType(codecs.Kinds(codecs.Decimal)))
	s.Learn([]byte(member("0.33333333333333333333")[0])) // 1.0 / 3 in Postgres
	if c := s.Fields[0]; c.Type != Decimal {
		t.Errorf("a quotient gives the column %s", c)
	}
}

// Objects whose members are data, and any nesting, make neither many nor deep columns.
func TestLimitsOfColumns(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 2 * maxColumns {
		rows = append(rows, fmt.Sprintf(`{"v":{"k%d":1},"m%d":1}`, i, i))
	}
	s := learnt(rows...)
	if s.Fields[0].Type != JSON || s.size() > maxColumns+1 || !s.Incomplete {
		t.Errorf("v is %s, and there are %d columns", s.Fields[0].Type, s.size())
	}
	got, err := read(write(t, s, rows[len(rows)-1]))
	if want := fmt.Sprintf(`"_rest":{"m%d":1}}`, len(rows)-1); err != nil || !strings.HasSuffix(got[0], want) {
		t.Errorf("the last row does not end with %s: %v", want, err)
	}
	deep := member(strings.Repeat("[", 500) + "1" + strings.Repeat("]", 500))
	if got, err := read(write(t, learnt(deep...), deep...)); err != nil || !slices.Equal(got, deep) {
		t.Errorf("a deep row is read as %.80s, %v", got, err)
	}
}

// The rows cross pages, row groups and the end of a dictionary, and a Writer is used twice.
func TestManyRows(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range groupRows + 1000 {
		rows = append(rows, fmt.Sprintf(`{"n":%d,"s":"text %d","l":%s}`, i, i, []string{"null", "[]", `["a",null]`}[i%3]))
	}
	var file bytes.Buffer
	w := NewWriter(io.Discard, learnt(rows[:3]...), Options{})
	for _, part := range [][]string{rows[:50_000], rows} {
		file.Reset()
		w.Reset(&file)
		for _, row := range part {
			if err := w.Append([]byte(row)); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := read(file.Bytes()); err != nil || !slices.Equal(got, rows) {
		t.Errorf("%d of %d rows are read, %v", len(got), len(rows), err)
	}
	w.Reset(io.Discard)
	if err := errors.Join(w.Append([]byte(`{"n":"x"}`)), w.Close()); !errors.Is(err, ErrMisfit) {
		t.Errorf("a misfit without a column for it gives %v", err)
	}
}

// Readers skip row groups by these bounds, so they have to follow the order of the type, and not that of the bytes.
func TestStatistics(t *testing.T) {
	t.Parallel()
	s := declared(&codecs.Type{Kinds: codecs.Kinds(codecs.Decimal), Precision: 30})
	content := write(t, s, member("1", "-1", "null", "255", "-2")...)
	file, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	stats := file.Metadata().RowGroups[0].Columns[0].MetaData.Statistics
	got := fmt.Sprintf("%x %x", stats.MinValue, stats.MaxValue)
	if want := strings.Repeat("ff", 15) + "fe " + strings.Repeat("00", 15) + "ff"; got != want {
		t.Errorf("the bounds are %s, want %s", got, want)
	}
}

// Whatever is wrong with a file, the reader returns.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	rows := []string{`{"n":1,"s":"a","l":[{"b":true},null],"f":1.5}`, `{"n":2,"s":"b","l":[],"f":null}`}
	file := write(t, learnt(rows...), rows...)
	for size := range len(file) {
		if _, err := read(file[:size]); err == nil || !strings.Contains(err.Error(), "is truncated") {
			t.Fatalf("the first %d bytes give %v", size, err)
		}
	}
	for i := range file {
		for _, mask := range []byte{0x01, 0x80, 0xFF} {
			file[i] ^= mask
			if _, err := read(file); err != nil && !strings.Contains(err.Error(), "Parquet") {
				t.Errorf("byte %d changed by %#x gives %v", i, mask, err)
			}
			file[i] ^= mask
		}
	}
}

func BenchmarkWriter(b *testing.B) {
	var rows [][]byte
	for i := range 200_000 {
		rows = append(rows, fmt.Appendf(nil, `{"id":"evt-%08d","ts":%d,"user":"u%04d","country":"DE","device":"mobile",`+
			`"amount":%d.25,"qty":%d,"status":"ok","url":"https://shop.example.com/item/%d","tags":["a","ppppp"]}`,
			i, 1_700_000_000_000+i, i*7919%1000, i%100, i%9, i*7919%1_000_000))
	}
	for b.Loop() {
		s := &Schema{}
		for _, row := range rows {
			s.Learn(row)
		}
		w := NewWriter(io.Discard, s, Options{Rest: true})
		for _, row := range rows {
			_ = w.Append(row)
		}
		if err := w.Close(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N*len(rows))/b.Elapsed().Seconds(), "rows/s")
}
