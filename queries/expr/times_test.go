package expr

import (
	"testing"

	"leat/codecs"
	"leat/operators/aggregates"
)

// The tests of package queries have the operations on the times of sources.

// TestIntervalsOfFiles: a column that is declared as an interval is one without a source too.
func TestIntervalsOfFiles(t *testing.T) {
	t.Parallel()
	column := func(name string, l codecs.Logical) codecs.TypeField {
		return codecs.TypeField{Name: name, Type: &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: l}}
	}
	format := schemaFormat{row: &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{
		column("at", codecs.LogicalLocalTimestamp), column("span", codecs.LogicalInterval),
	}}}
	r := row{"at": codecs.StringValue("2026-01-31T09:00:00.250"), "span": codecs.StringValue("P1M10DT3.000S")}
	for text, want := range map[string][2]string{
		`at + span`:     {`"2026-03-10T09:00:03.250000Z"`, `"2026-01-31T09:00:00.250P1M10DT3.000S"`},
		`span > "PT2H"`: {`true`, `false`},
	} {
		for i, as04 := range []bool{false, true} {
			names := &Fields{Format: format, Arithmetic04: as04}
			e, err := Parse(text, names)
			if err != nil {
				t.Fatal(err)
			}
			if v, err := e.Value().Eval(batchOf(names.Paths, r), 0); string(codecs.AppendJSON(nil, v)) != want[i] {
				t.Errorf("%s is %v, error %v, want %s", text, v, err, want[i])
			}
		}
	}
}

// TestSmallAverage: an average of decimals has the digits of a quotient.
func TestSmallAverage(t *testing.T) {
	t.Parallel()
	for quotient04, want := range map[bool]string{false: "0.0333333", true: "0.033333"} {
		names := &Fields{}
		a, err := ParseAggregate("avg(decimal(x))", names)
		if err != nil {
			t.Fatal(err)
		}
		spec := a.Spec()
		spec.Quotient04 = quotient04
		list, err := aggregates.Compile([]aggregates.Spec{spec})
		if err != nil {
			t.Fatal(err)
		}
		groups, in := list.NewGroups(), list.NewOperands()
		slot := groups.Find(0, nil)
		for i := range 30 {
			b := batchOf(names.Paths, row{"x": codecs.IntValue(int64(i / 29))})
			b.Times = append(b.Times, 0)
			if reason := list.Evaluate(in, b, 0); reason != "" {
				t.Fatal(reason)
			}
			list.Add(groups, slot, in)
		}
		if v, err := list.Result(0, []aggregates.Partial{groups.Partial(slot, 0)}); v.Str != want {
			t.Errorf("the average is %v, error %v, want %s", v, err, want)
		}
	}
}
