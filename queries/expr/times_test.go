package expr

import (
	"testing"

	"leat/codecs"
	"leat/operators/aggregates"
)

// The tests in tests/queries have the operations on the times of sources.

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
	for text, want := range map[string]string{
		`at + span`:     `"2026-03-10T09:00:03.250000Z"`,
		`span > "PT2H"`: `true`,
	} {
		names := &Fields{Format: format}
		e, err := Parse(text, names)
		if err != nil {
			t.Fatal(err)
		}
		if v, err := e.Value().Eval(batchOf(names.Paths, r), 0); string(codecs.AppendJSON(nil, v)) != want {
			t.Errorf("%s is %v, error %v, want %s", text, v, err, want)
		}
	}
}

// TestTimesOfFiles: the times of Parquet files are compared and added by value, and otherwise keep their notation.
func TestTimesOfFiles(t *testing.T) {
	t.Parallel()
	format, r := schemaFormat{row: &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}}, row{}
	add := func(name string, of *codecs.Type, v codecs.Value) {
		format.row.Fields, r[name] = append(format.row.Fields, codecs.TypeField{Name: name, Type: of}), v
	}
	column := func(name string, l codecs.Logical, fractions uint16, text string) *codecs.Type {
		of := &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: l, Fractions: fractions}
		add(name, of, codecs.StringValue(text))
		return of
	}
	column("day", codecs.LogicalDate, 1, "2026-03-05")
	column("ms", codecs.LogicalTimestamp, 1<<3, "2026-03-05T00:00:00.000Z")
	column("ns", codecs.LogicalTimestamp, 1<<9, "2026-03-05T00:00:00.000000050Z")
	column("mixed", codecs.LogicalTimestamp, 1<<3|1<<9, "2026-03-05T00:00:00.000Z")
	column("opens", codecs.LogicalTime, 1<<9, "09:30:00.000000000")
	local := column("local", codecs.LogicalLocalTimestamp, 1<<6, "2026-03-05T00:00:00.000000")
	add("all", &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: local}, codecs.ArrayValue(`["2026-03-05T00:00:00.000000"]`))
	add("avro", InstantType(), codecs.IntValue(1772668800000))

	parse := func(names *Fields, text string) *Expr {
		e, err := Parse(text, names)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return e
	}
	value := func(names *Fields, e *Expr) string {
		v, err := e.Value().Eval(batchOf(names.Paths, r), 0)
		if err != nil {
			t.Errorf("%s: %v", e, err)
		}
		return string(codecs.AppendJSON(nil, v))
	}
	for text, want := range map[string]string{
		`[day == ms, ms == local, ms == avro, ms in ["2026-03-05"], day in all, "2026-03-05" in all]`:           `[true,true,true,true,true,true]`,
		`[ms < ns, ns == ms, ns in ["2026-03-05"], ns == "2026-03-05 00:00:00.00000005"]`:                       `[true,false,false,true]`,
		`[ns < "2026-03-05 00:00:00.0000001", ns < "2026-03-05 00:00:00.000001"]`:                               `[true,true]`,
		`[ms > "2026-03-05 09:00", opens == "9:30", opens < "09:30:00.000000001", day >= "2026-01"]`:            `[false,true,true,true]`,
		`[ms == "2026-03-05", "2026-03-05 00:00" == local, ms < "2026-03-05 00:00:00.0001", ns > "2026-03-05"]`: `[true,true,true,true]`,
		`[day + opens, ms + "1 month", opens + "1 hour"]`:                                                       `["2026-03-05T09:30:00.000000Z","2026-04-05T00:00:00.000000Z","10:30:00"]`,
		`[day ?? ms, max(ns, day), day + " 09:30"]`:                                                             `["2026-03-05","2026-03-05T00:00:00.000000050Z","2026-03-05 09:30"]`,
	} {
		names := &Fields{Format: format}
		if got := value(names, parse(names, text)); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
	for text, want := range map[string]string{"ms": `"2026-03-05T00:00:00.000Z"`, "mixed": `"2026-03-05T00:00:00.000000000Z"`} {
		names := &Fields{Format: format}
		if got := value(names, parse(names, text).Key()); got != want {
			t.Errorf("the key of %s is %s, want %s", text, got, want)
		}
	}
	for pair, want := range map[[2]string]bool{
		{"day", "ms"}: true, {"ms", "local"}: true, {"avro", "ms"}: true, {"ns", "ns"}: true, {"mixed", "ms"}: true, {"ms", "ns"}: false,
	} {
		names := &Fields{Format: format}
		keys, _ := JoinKeys([2]*Expr{parse(names, pair[0]), parse(names, pair[1])})
		if a, b := value(names, keys[0]), value(names, keys[1]); (a == b) != want {
			t.Errorf("a join of %s compares %s and %s", pair, a, b)
		}
	}
}

// TestSmallAverage: an average of decimals has the digits of a quotient.
func TestSmallAverage(t *testing.T) {
	t.Parallel()
	const want = "0.0333333"
	names := &Fields{}
	a, err := ParseAggregate("avg(decimal(x))", names)
	if err != nil {
		t.Fatal(err)
	}
	list, err := aggregates.Compile([]aggregates.Spec{a.Spec()})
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

// TestWordsAndPatterns has the cases in which other languages disagree about initcap and time patterns.
func TestWordsAndPatterns(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`initcap("the baker's user_name")`:      `"The Baker's User_name"`,
		`format_time(0, "[HH:mm]")`:             `"00:00"`,
		`year(parse_time("85", "yy", "UTC"))`:   "2085",
		`parse_time("08:30", "HH:mm", "UTC")`:   "30600000",
		`format_time(0, "X", "Asia/Kathmandu")`: `"+0530"`,
	} {
		e, err := Parse(text, &Fields{})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := string(codecs.AppendJSON(nil, e.value)); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}
