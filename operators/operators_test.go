package operators

import (
	"math"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/operatortest"
)

func TestEventTime(t *testing.T) {
	t.Parallel()
	i, f, s := codecs.IntValue, codecs.FloatValue, codecs.StringValue
	for _, c := range []struct {
		v    codecs.Value
		want dataflow.Time
		ok   bool
	}{
		{i(5), 5, true}, {i(-5), -5, true}, {f(7), 7, true}, {f(7.5), 0, false},
		{f(math.NaN()), 0, false}, {f(math.Inf(1)), 0, false}, {f(1e300), 0, false},
		{i(dataflow.MaxEventTime), dataflow.MaxEventTime, true}, {i(dataflow.MaxEventTime + 1), 0, false},
		{i(-dataflow.MaxEventTime), -dataflow.MaxEventTime, true}, {i(math.MinInt64), 0, false},
		{s("1970-01-01T00:00:01Z"), 1000, true}, {s("1970-01-01"), 0, false}, {s("7"), 7, true},
		{s("1970-01-01 00:00:01 +0000"), 1000, true}, {s("01/02/1970 00:00:00Z"), 0, false},
		{codecs.Value{}, 0, false}, {codecs.NullValue(), 0, false}, {codecs.BoolValue(true), 0, false},
		{codecs.ObjectValue("{}"), 0, false}, {codecs.ArrayValue("[]"), 0, false},
	} {
		got, reason := NewEventTime(EventTimeConfig{}).timeOf(c.v)
		if (reason == "") != c.ok || c.ok && got != c.want {
			t.Errorf("time of %v: %d, %q", c.v, got, reason)
		}
	}
}

// TestWatermarkIsThatBeforeTheRow: W(p,o) is of the rows before, whatever the
// batches, and rows without event time do not move it.
func TestWatermarkIsThatBeforeTheRow(t *testing.T) {
	t.Parallel()
	i := codecs.IntValue
	b := operatortest.Column(i(10), i(30), codecs.NullValue(), i(20), i(40))
	e := NewEventTime(EventTimeConfig{DelayMs: 5, Partitions: 2})
	b.Source = 1
	clear(b.Times) // no append times
	var c operatortest.Collector
	if err := e.Process(0, b, &c); err != nil {
		t.Fatal(err)
	}
	want := []dataflow.Time{dataflow.MinTime, 5, 0, 25, 25}
	for row, w := range want {
		if row != 2 && b.Watermarks[row] != w {
			t.Errorf("row %d has the watermark %d, want %d", row, b.Watermarks[row], w)
		}
	}
	if e.Watermark(1) != 35 || e.Watermark(0) != dataflow.MinTime || len(c.Reasons) != 1 {
		t.Errorf("watermarks %d and %d, dead %q", e.Watermark(1), e.Watermark(0), c.Reasons)
	}
}

// TestMaxAhead: a row from the future keeps its event time and does not move the watermark, unless its partition has
// had no other rows for max_ahead.
func TestMaxAhead(t *testing.T) {
	t.Parallel()
	const base = firstPlausible
	for name, c := range map[string]struct {
		appended, times []dataflow.Time
		highest         dataflow.Time
	}{
		"a fast clock":        {appended: []dataflow.Time{100, 105}, times: []dataflow.Time{100, 900}, highest: 100},
		"among old records":   {appended: []dataflow.Time{500, 500, 500}, times: []dataflow.Time{900, 1, 900}, highest: 1},
		"within the limit":    {appended: []dataflow.Time{100, 105}, times: []dataflow.Time{100, 115}, highest: 115},
		"only fast clocks":    {appended: []dataflow.Time{100, 109, 112}, times: []dataflow.Time{900, 909, 912}, highest: 102},
		"a right one between": {appended: []dataflow.Time{100, 109, 112}, times: []dataflow.Time{900, 50, 912}, highest: 50},
	} {
		for _, batch := range []int{1, len(c.times)} {
			e := NewEventTime(EventTimeConfig{MaxAheadMs: 10, Partitions: 1})
			for from := 0; from < len(c.times); from += batch {
				var values []codecs.Value
				var appended []dataflow.Time
				for i := from; i < from+batch; i++ {
					values, appended = append(values, codecs.IntValue(int64(base+c.times[i]))), append(appended, base+c.appended[i])
				}
				b := operatortest.Column(values...)
				b.Times = appended
				if err := e.Process(0, b, &operatortest.Collector{}); err != nil || b.Times[0] != base+c.times[from] {
					t.Fatalf("%s: times %d, %v", name, b.Times, err)
				}
			}
			if got := e.Highest(0) - base; got != c.highest {
				t.Errorf("%s, in batches of %d: highest %d, want %d", name, batch, got, c.highest)
			}
		}
	}
}

// TestMisreadUnits: numbers that can only be of another unit are noticed, dead letters too.
func TestMisreadUnits(t *testing.T) {
	t.Parallel()
	i, f := codecs.IntValue, codecs.FloatValue
	for _, c := range []struct {
		v     codecs.Value
		unit  codecs.TimeUnit
		seems codecs.TimeUnit
	}{
		{i(1709647620), codecs.UnstatedUnit, codecs.Seconds},
		{f(1709647620.5), codecs.UnstatedUnit, codecs.Seconds},
		{i(1709647620_000_000), codecs.UnstatedUnit, codecs.Microseconds},
		{i(1709647620_000_000_000), codecs.UnstatedUnit, codecs.Nanoseconds},
		{i(1709647620_000), codecs.UnstatedUnit, codecs.UnstatedUnit},
		{codecs.StringValue("1709647620"), codecs.UnstatedUnit, codecs.Seconds},
		{codecs.StringValue("1970-01-01T00:00:00Z"), codecs.UnstatedUnit, codecs.UnstatedUnit},
		{i(1709647620_000), codecs.Seconds, codecs.Milliseconds},
		{i(1709647620), codecs.Seconds, codecs.UnstatedUnit},
		{i(86_400_000), codecs.UnstatedUnit, codecs.UnstatedUnit},
	} {
		b := operatortest.Column(c.v)
		e := NewEventTime(EventTimeConfig{Instants: codecs.Instants{Unit: c.unit}, Partitions: 1})
		if err := e.Process(0, b, &operatortest.Collector{}); err != nil {
			t.Fatal(err)
		}
		if _, seems := e.Misread(0); seems != c.seems {
			t.Errorf("%v in %s seems to be %s, want %s", c.v, c.unit, seems, c.seems)
		}
	}
}

func TestFilter(t *testing.T) {
	t.Parallel()
	b := operatortest.Column(codecs.BoolValue(true), codecs.BoolValue(false), codecs.NullValue(), codecs.IntValue(1), codecs.BoolValue(true))
	var c operatortest.Collector
	if err := NewFilter(dataflow.Column(0)).Process(0, b, &c); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(c.Selected, []int32{0, 4}) || c.Dropped != 2 || len(c.Reasons) != 1 {
		t.Errorf("kept %v, filtered %d, dead %q", c.Selected, c.Dropped, c.Reasons)
	}
}

// interruptedSelector keeps one row of each batch: the one with the number of its source. Before it returns for source
// 0, it calls interrupt.
type interruptedSelector struct {
	dataflow.Expr
	interrupt func()
}

func (s *interruptedSelector) Select(b *dataflow.Batch, _, kept []int32) (n int, ok bool) {
	kept[0] = int32(b.Source)
	if b.Source == 0 {
		s.interrupt()
	}
	return 1, true
}

// TestFilterOfConcurrentSources: a batch keeps its own rows if another source is filtered at the same time.
func TestFilterOfConcurrentSources(t *testing.T) {
	t.Parallel()
	var selector interruptedSelector
	filter := NewFilter(&selector)
	process := func(source int) {
		b := operatortest.Column(codecs.IntValue(0), codecs.IntValue(1))
		b.Source = source
		var out operatortest.Collector
		if err := filter.Process(0, b, &out); err != nil || !slices.Equal(out.Selected, []int32{int32(source)}) {
			t.Errorf("source %d kept %v, %v", source, out.Selected, err)
		}
	}
	selector.interrupt = func() { process(1) }
	process(0)
}

// TestWholeRecordHasNoMark: a record that begins with a byte-order mark is a row like others.
func TestWholeRecordHasNoMark(t *testing.T) {
	t.Parallel()
	b := operatortest.Column(codecs.NullValue())
	b.Values = [][]byte{[]byte("\ufeff{\"a\": 1}")}
	var out operatortest.Collector
	if err := NewProject(nil, 1).Process(0, b, &out); err != nil || !slices.Equal(out.Rows, []string{`{"a":1}`}) {
		t.Errorf("%q, %v", out.Rows, err)
	}
}
