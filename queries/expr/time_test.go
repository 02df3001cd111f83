package expr

import (
	"fmt"
	"testing"
	"time"

	"leat/codecs"
	"leat/internal/testenv"
)

func TestTimeFunctions(t *testing.T) {
	t.Parallel()
	r := row{
		"t": codecs.IntValue(1357035300123), "f": codecs.FloatValue(-1), "half": codecs.FloatValue(0.5), "z": codecs.NullValue(),
		"s": codecs.StringValue("2013-01-01T05:15:00-05:00"), "far": codecs.IntValue(8_640_000_000_000_000), "no": codecs.StringValue("yesterday"), "b": codecs.BoolValue(true),
	}
	checkValues(t, r, [][2]string{
		{"date(t)", `"2013-01-01"`}, {"rfc3339(t)", `"2013-01-01T10:15:00.123Z"`}, {"rfc3339(t)[11:16]", `"10:15"`}, {"epoch_ms(s) + 123 == t", "true"}, {"epoch_ms(t)", "1357035300123"},
		{"year(t)", "2013"}, {"month(t)", "1"}, {"day(t)", "1"}, {"hour(t)", "10"}, {"minute(t)", "15"}, {"second(t)", "0"}, {"weekday(t)", "2"}, {"hour(s)", "10"},
		{"date(f)", `"1969-12-31"`}, {"rfc3339(f)", `"1969-12-31T23:59:59.999Z"`}, {"second(f)", "59"}, {"weekday(f)", "3"}, {"weekday(1357516800000)", "1"}, {"weekday(1357430400000)", "7"},
		{`hour(t, "Asia/Tokyo")`, "19"}, {`date(t, "Pacific/Auckland")`, `"2013-01-01"`}, {`rfc3339(t, "America/New_York")`, `"2013-01-01T05:15:00.123-05:00"`}, {"quarter(t)", "1"}, {"week(t)", "1"},
		{`date_trunc("day", t)`, "1356998400000"}, {`date_trunc("day", t, "America/New_York")`, "1357016400000"}, {`date_trunc("hour", t, "Asia/Kolkata")`, "1357032600000"},
		{`date_trunc("week", t)`, "1356912000000"}, {`date_trunc("month", s)`, "1356998400000"}, {`date_trunc("YEAR", 1400000000000)`, "1388534400000"}, {`date_trunc("day", z)`, "nil"},
		{`date_trunc(t, "day")`, `error: date_trunc() takes its unit first, one of second, minute, hour, day, week, month, quarter, year: date_trunc("day", t)`}, {`hour(t, s)`, `error: a time zone must be a literal string, like "Europe/Berlin"`},
		{"hour(z)", "nil"}, {"hour(m)", "nil"}, {"year(far)", "275760"}, {"date(far)", `error: the year 275760 does not have four digits in "date(far)"`},
		{"hour(far + 1)", `error: result out of range in "hour(far + 1)"`}, {"hour(-far - 1)", `error: result out of range in "hour(-far - 1)"`},
		{"hour(half)", `error: 0.5 is not a whole number of milliseconds in "hour(half)"`}, {"hour(1e300)", "error: 1e+300 is out of range"},
		{"hour(no)", `error: "yesterday" is not a time in "hour(no)"`}, {"hour(b)", `error: hour() of bool in "hour(b)"`},
	})
}

// TestTimesWithoutZone has texts without a time zone. Their parts are those in the text, but the instant depends on the
// zone of the source.
func TestTimesWithoutZone(t *testing.T) {
	t.Parallel()
	berlin, err := codecs.ParseZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	r := row{"day": codecs.StringValue("2024-03-31"), "at": codecs.StringValue("2024-03-31 23:30"), "utc": codecs.StringValue("2024-03-31T23:30Z")}
	const lacks = `error: "2024-03-31 23:30" has no time zone, like Z or +01:00: set "time_zone" in the source in "`
	for _, c := range [...]struct{ text, without, with string }{
		{"date(day)", `"2024-03-31"`, `"2024-03-31"`},
		{"weekday(day)", "7", "7"},
		{"hour(at)", "23", "23"},
		{"hour(utc)", "23", "23"},
		{`hour(utc, "Europe/Berlin")`, "1", "1"},
		{`hour(at, "UTC")`, lacks + `hour(at, \"UTC\")"`, "21"},
		{`hour(at, "Europe/Berlin")`, lacks + `hour(at, \"Europe/Berlin\")"`, "23"},
		{"rfc3339(at)", lacks + `rfc3339(at)"`, `"2024-03-31T21:30:00.000Z"`},
		{"epoch_ms(at)", lacks + `epoch_ms(at)"`, "1711920600000"},
		{`rfc3339(date_trunc("day", at))`, lacks + `date_trunc(\"day\", at)"`, `"2024-03-30T23:00:00.000Z"`},
		{`rfc3339(date_trunc("day", utc))`, `"2024-03-31T00:00:00.000Z"`, `"2024-03-31T00:00:00.000Z"`},
		{`rfc3339(date_trunc("day", at, "UTC"))`, lacks + `date_trunc(\"day\", at, \"UTC\")"`, `"2024-03-31T00:00:00.000Z"`},
	} {
		for zone, want := range map[*time.Location]string{nil: c.without, berlin: c.with} {
			names := &Fields{Zone: zone}
			e, err := Parse(c.text, names)
			if err != nil {
				t.Fatal(err)
			}
			if got := outcome(e.Value().Eval(batchOf(names.Paths, r), 0)); got != want {
				t.Errorf("%s in %v is %s, want %s", c.text, zone, got, want)
			}
		}
	}
}

// TestTimeFunctionsSQLite compares with SQLite's times, which are in seconds.
func TestTimeFunctionsSQLite(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := generator{testenv.Rand(t)}
	table := newSQLiteTable(t, g)
	for range 300 {
		seconds := g.Int64N(315_537_897_600) - 62_167_219_200 // years 0 to 9999
		ms := seconds*1000 + g.Int64N(1000)
		if century := ms / 1e12; century == 19 || century == 20 {
			continue // may be refused as a date of 14 digits
		}
		r := row{"t": codecs.IntValue(ms)}
		want := table.column(t, fmt.Sprintf(`strftime('%%Y-%%m-%%d %%H:%%M:%%S %%Y|%%m|%%d|%%H|%%M|%%S|', %d, 'unixepoch') || strftime('%%w', %d, 'unixepoch')`, seconds, seconds))[0]
		pad := func(call string) string { return `("0" + string(` + call + `))[-2:] + "|"` }
		text := `date(t) + " " + rfc3339(t)[11:19] + " " + ("000" + string(year(t)))[-4:] + "|" + ` +
			pad("month(t)") + " + " + pad("day(t)") + " + " + pad("hour(t)") + " + " + pad("minute(t)") + " + " + pad("second(t)") + " + string(weekday(t) % 7)"
		if v, err := mustCompile(t, text).eval(r); err != nil || !sameAsSQL(v, want) {
			t.Fatalf("of %v it is %s, %v, SQLite says %v", r["t"].Int(), v.Str, err, want)
		}
	}
}
