package operators

import (
	"math"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/operatortest"
)

// TestLookupKeys: values that are equal as group keys have one text, and kinds that have
// none are refused.
func TestLookupKeys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		v    codecs.Value
		want string
	}{
		{codecs.StringValue("a/b c"), "a/b c"}, {codecs.StringValue(""), ""},
		{codecs.IntValue(-17), "-17"}, {codecs.FloatValue(-17), "-17"}, {codecs.FloatValue(0.5), "0.5"},
		{codecs.IntValue(1 << 53), "9007199254740992"}, {codecs.FloatValue(1 << 53), "9007199254740992"},
		{codecs.IntValue(0), "0"}, {codecs.FloatValue(math.Copysign(0, -1)), "0"}, {codecs.FloatValue(1e300), "1e+300"},
		{codecs.BoolValue(true), "true"},
	} {
		if got, err := AppendLookupKey(nil, c.v); err != nil || string(got) != c.want {
			t.Errorf("%v: %q, %v, want %q", c.v, got, err, c.want)
		}
	}
	for _, v := range []codecs.Value{
		codecs.ObjectValue("{}"), codecs.ArrayValue("[]"), codecs.BytesValue("x"), codecs.FloatValue(math.NaN()), codecs.FloatValue(math.Inf(-1)),
	} {
		if got, err := AppendLookupKey(nil, v); err == nil {
			t.Errorf("%v has the key %q", v, got)
		}
	}
}

// table is a LookupTable of fixed cells that counts batches.
type table struct {
	cells   map[string][]codecs.Value
	batches int
}

func (t *table) End() { t.batches++ }

func (t *table) Added() int { return 0 }

func (t *table) Find(key []byte) ([]codecs.Value, error) { return t.cells[string(key)], nil }

// TestLookupFillsColumns: cells go behind the columns of a record or into blank ones,
// each source has its own table, and those of a row without a value are missing, whatever
// the batch before held.
func TestLookupFillsColumns(t *testing.T) {
	t.Parallel()
	tables := []*table{{}, {cells: map[string][]codecs.Value{"k": {codecs.IntValue(1)}}}, {cells: map[string][]codecs.Value{"k": {codecs.IntValue(2)}}}}
	config := LookupConfig{Key: dataflow.Column(0), Columns: []int{1}}
	for _, t := range tables {
		config.Tables = append(config.Tables, t)
	}
	l := NewLookup(config)
	b := &dataflow.Batch{}
	for _, c := range []struct {
		source int
		keys   []string
		want   []codecs.Value
	}{
		{0, []string{"k", "k", "x"}, []codecs.Value{codecs.IntValue(1), codecs.IntValue(1), {}}},
		{1, []string{"x", "k"}, []codecs.Value{{}, codecs.IntValue(2)}},
		{0, []string{"x", "x", "x", "k"}, []codecs.Value{{}, {}, {}, codecs.IntValue(1)}},
	} {
		b.Source, b.Rows, b.Selected = c.source, len(c.keys), nil
		b.Columns.Reset(len(c.keys), 1)
		for i, k := range c.keys {
			b.Columns.Cols[0].Set(i, codecs.StringValue(k))
			b.Selected = append(b.Selected, int32(i))
		}
		batches := tables[c.source+1].batches
		if err := l.Process(0, b, &operatortest.Collector{}); err != nil {
			t.Fatal(err)
		}
		if got := tables[c.source+1].batches; got != batches+1 {
			t.Errorf("a batch has begun %d times", got-batches)
		}
		for i, want := range c.want {
			if got := b.Columns.Cols[1].Value(i); got != want {
				t.Errorf("source %d, row %d: %v, want %v", c.source, i, got, want)
			}
		}
	}
}

// TestLookupOfRepeatedKeys: rows with the same integer key share a result, but only within a batch, and not with other
// keys that have the same lowest bits.
func TestLookupOfRepeatedKeys(t *testing.T) {
	t.Parallel()
	text := func(s string) []codecs.Value { return []codecs.Value{codecs.StringValue(s)} }
	values := &table{cells: map[string][]codecs.Value{"0": text("zero"), "1": text("one"), "257": text("other"),
		"true": text("yes"), "k": text("text")}}
	l := NewLookup(LookupConfig{Key: dataflow.Column(0), Columns: []int{1}, Tables: []LookupTable{nil, values}})
	check := func(want string, keys ...codecs.Value) {
		t.Helper()
		b := &dataflow.Batch{Rows: len(keys)}
		b.Columns.Reset(len(keys), 1)
		for i, k := range keys {
			b.Columns.Cols[0].Set(i, k)
			b.Selected = append(b.Selected, int32(i))
		}
		err := l.Process(0, b, &operatortest.Collector{})
		if got := strings.Join(b.Columns.Cols[1].Strs, ","); got != want || err != nil {
			t.Errorf("%v: %q, %v, want %q", keys, got, err, want)
		}
	}
	zero, one, two := codecs.IntValue(0), codecs.IntValue(1), codecs.IntValue(2)
	check("zero,one,one,other,one,,", zero, one, one, codecs.IntValue(257), one, two, two)
	check("text,zero,text,yes,one,yes", codecs.StringValue("k"), zero, codecs.StringValue("k"), codecs.BoolValue(true), one,
		codecs.BoolValue(true))
	values.cells["1"] = text("new")
	check("new", one)
}
