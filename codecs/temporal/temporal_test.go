package temporal

import (
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/codecs/decimal"
)

// The results in this file are those of Postgres.

var (
	dates      = Type{Logical: codecs.LogicalDate}
	timestamps = Type{Logical: codecs.LogicalTimestamp}
	locals     = Type{Logical: codecs.LogicalLocalTimestamp}
	clocks     = Type{Logical: codecs.LogicalTime}
	zoned      = Type{Logical: codecs.LogicalZonedTime}
	intervals  = Type{Logical: codecs.LogicalInterval}
)

func mustRead(t *testing.T, of Type, text string) Value {
	t.Helper()
	x, ok := of.Read(codecs.StringValue(text))
	if !ok {
		t.Fatalf("%q is no %s", text, of.Logical)
	}
	return x
}

func TestNotations(t *testing.T) {
	for _, c := range []struct {
		of              Type
		text, cast, key string // key is "" if it is cast
	}{
		{intervals, "1 year 2 mons -3 days +04:05:06.5", "P1Y2M-3DT4H5M6.5S", "P417DT4H5M6.5S"},
		{intervals, "1.5 Weeks", "P10DT12H", ""},
		{intervals, "1.1 years", "P1Y1M", ""},
		{intervals, "P-1.3Y", "P-1Y-4M", ""},
		{intervals, "1.5mo", "P1M15D", "P45D"},
		{intervals, "1h30m", "PT1H30M", ""},
		{intervals, "PT-0.000001S", "PT-0.000001S", ""},
		{intervals, "-36:00", "PT-36H", "P-1DT-12H"},
		{intervals, "P1DT-24H", "P1DT-24H", "PT0S"},
		{intervals, "P360D", "P360D", "P1Y"},
		{intervals, "P178000000Y1D", "P178000000Y1D", ""},
		{timestamps, "2026-03-05 09:30+01", "2026-03-05T08:30:00.000000Z", ""},
		{timestamps, "0044-03-15 BC", "0044-03-15 00:00:00+00 BC", ""},
		{locals, "10000-01-01 00:00:00.25+00", "10000-01-01 00:00:00.25", ""},
		{locals, "-infinity", "-infinity", ""},
		{clocks, "9:30:00.250", "09:30:00.25", ""},
		{zoned, "24:00-05:30", "24:00:00-05:30", ""},
	} {
		v := codecs.StringValue(c.text)
		if c.key == "" {
			c.key = c.cast
		}
		if cast, key := c.of.Cast(v).Str, c.of.Key(v).Str; cast != c.cast || key != c.key {
			t.Errorf("%q is %q with the key %q, want %q and %q", c.text, cast, key, c.cast, c.key)
		}
	}
	for _, text := range []string{"", "P", "PT", "5", "P1", "P1H", "day", "1 day and", "1..5 days", "P3000000000D",
		"PT9999999999999H", "PT2000000000H2000000000H"} {
		if x, ok := intervals.Read(codecs.StringValue(text)); ok {
			t.Errorf("%q is the interval %+v", text, x)
		}
	}
}

// TestOrder: ranks and sortable values ascend with the values, and "=" joins those that are equal.
func TestOrder(t *testing.T) {
	for of, list := range map[Type]string{
		intervals: "-infinity,P-1Y,P-1DT-12H=PT-36H,PT-0.000001S,PT0S,PT2H,P1D=PT24H,P10D,P1M=P30D,P178000000Y,infinity",
		dates:     "-infinity,0100-03-15 BC,0044-03-15 BC,0001-01-01,2026-03-05,10000-01-01,5874897-12-31,infinity",
		locals:    "0044-03-15 12:00:00 BC,0044-03-15 12:00:00.5 BC,9999-12-31T00:00:00.000000Z,10000-01-01 00:00:00",
		clocks:    "00:00:00,09:30:00,09:30:00.25,09:30:00.3,24:00:00",
		zoned:     "00:30:00+02,09:00:00+02,07:00:00+00,08:00:00+00,23:00:00-05",
	} {
		before := codecs.NullValue()
		for equal := range strings.SplitSeq(list, ",") {
			first, _, _ := strings.Cut(equal, "=")
			for text := range strings.SplitSeq(equal, "=") {
				v := codecs.StringValue(text)
				if codecs.Compare(of.Rank(before), of.Rank(v)) >= 0 || codecs.Compare(of.Sortable(before), of.Sortable(v)) >= 0 {
					t.Errorf("%s is not above %s", text, before.Str)
				}
				if same := codecs.StringValue(first); of.Rank(v) != of.Rank(same) || of.Key(v) != of.Key(same) {
					t.Errorf("%s differs from %s", text, first)
				}
				if got := Restore(of.Sortable(v)); got != v {
					t.Errorf("%s is restored as %s", text, got.Str)
				}
			}
			before = codecs.StringValue(first)
		}
	}
}

func TestAdd(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	berlin := Type{Logical: codecs.LogicalTimestamp, Zone: zone}
	for _, c := range []struct {
		of                  Type
		text, interval, sum string
	}{
		{locals, "2024-01-31", "P1M", "2024-02-29T00:00:00.000000Z"},
		{locals, "2024-02-29", "P-1Y1D", "2023-03-01T00:00:00.000000Z"},
		{locals, "1970-01-01", "PT-0.000001S", "1969-12-31T23:59:59.999999Z"},
		{locals, "0001-01-01", "P-1D", "0001-12-31 00:00:00 BC"},
		{locals, "2024-01-01", "P300000Y", "timestamp out of range"},
		{locals, "infinity", "P1D", "infinity"},
		{locals, "infinity", "-infinity", "timestamp out of range"},
		{berlin, "2026-03-28 12:00", "P1D", "2026-03-29T10:00:00.000000Z"},
		{berlin, "2026-03-28 12:00", "PT24H", "2026-03-29T11:00:00.000000Z"},
		{berlin, "2026-03-28 02:30", "P1D", "2026-03-29T01:30:00.000000Z"}, // the clocks skip it
		{berlin, "2026-10-24 02:30", "P1D", "2026-10-25T01:30:00.000000Z"}, // they show it twice
		{clocks, "00:30", "P1MT-1H", "23:30:00"},
		{intervals, "P2147483647D", "P1D", "interval out of range"},
	} {
		x, err := c.of.Add(mustRead(t, c.of, c.text), mustRead(t, intervals, c.interval))
		if got := outcome(c.of.Text(x), err); got != c.sum {
			t.Errorf("%s + %s is %s, want %s", c.text, c.interval, got, c.sum)
		}
	}
}

func outcome(v codecs.Value, err error) string {
	if err != nil {
		return err.Error()
	}
	return v.Str
}

func TestSums(t *testing.T) {
	const tooLong = "interval out of range"
	for list, want := range map[string][2]string{
		"P1M,P-3D,PT-0.000001S":       {"P1M-3DT-0.000001S", "P9D"},
		"P-1M,PT0S":                   {"P-1M", "P-15D"},
		"P1D,infinity":                {"infinity", "infinity"},
		"-infinity,infinity":          {tooLong, tooLong},
		"P2147483647D,P2147483647D":   {tooLong, "P2147483647D"},
		"PT2000000000H,PT2000000000H": {tooLong, tooLong},
	} {
		var total decimal.Number
		for text := range strings.SplitSeq(list, ",") {
			n, _ := Summand(codecs.StringValue(text)).Digits()
			total = total.Add(n)
		}
		v := codecs.DecimalValue(total)
		if got := [2]string{outcome(Sum(v)), outcome(Mean(v))}; got != want {
			t.Errorf("the sum and the mean of %s are %s, want %s", list, got, want)
		}
	}
}
