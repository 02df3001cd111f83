package expr

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/dataflow"
)

func intervalText(in dataflow.Interval, err error) string {
	switch {
	case err != nil:
		return "error: " + err.Error()
	case in.Empty():
		return "never"
	}
	return strings.NewReplacer(fmt.Sprint(dataflow.MinTime), "", fmt.Sprint(dataflow.MaxTime), "").
		Replace(fmt.Sprintf("%d..%d", in.From, in.Until))
}

// TestPeriods: the interval of a row has the values of now() for which the filter is true.
func TestPeriods(t *testing.T) {
	t.Parallel()
	r := row{
		"a": codecs.IntValue(1000), "b": codecs.IntValue(5000), "half": codecs.FloatValue(1000.5),
		"text": codecs.StringValue("1970-01-01T01:00:02+01:00"), "local": codecs.StringValue("1970-01-01 02:00:03"),
		"yes": codecs.BoolValue(true), "word": codecs.StringValue("soon"), "now": codecs.IntValue(7),
		"duration": codecs.IntValue(20), "far": codecs.IntValue(1 << 62),
	}
	for text, want := range map[string]string{
		`now() > a`: "1001..", `now() >= a`: "1000..", `now() < a`: "..1000", `now() <= a`: "..1001",
		`a < now()`: "1001..", `a >= NOW()`: "..1001", `now() > half`: "1001..", `now() >= half`: "1001..",
		`now() < half`: "..1001", `now() <= half`: "..1001", `now() > 5`: "6..",
		`a > now() - duration("1s")`:                    "..2000",
		`now() - a > duration("1m")`:                    "61001..",
		`a - now() >= -(b - 1)`:                         "..6000",
		`-now() < -a`:                                   "1001..",
		`now() + a + b > 0`:                             "-5999..",
		`now() >= text + 900000`:                        "902000..",
		`now() - local >= 2 * duration("1s")`:           "5000..",
		`now() >= now + duration`:                       "27..",
		`a <= now() < b`:                                "1000..5000",
		`a <= now() <= b`:                               "1000..5001",
		`now() - 100 <= a <= now()`:                     "1000..1101",
		`b <= now() and now() < a`:                      "never",
		`yes and now() > a and b > 1`:                   "1001..",
		`not yes and now() > word`:                      "never",
		`now() > absent`:                                "never",
		`not (now() > absent)`:                          "..",
		`not (now() > a)`:                               "..1001",
		`not (now() < a or now() >= b)`:                 "1000..5000",
		`not (absent and now() > a)`:                    "..1001",
		`absent == nil or absent > now()`:               "..",
		`a == nil or a > now()`:                         "..1000",
		`now() > a or now() > b`:                        "1001..",
		`yes and now() < a or not yes and now() < b`:    "..1000",
		`b < 0 or (a <= now() and now() < b)`:           "1000..5000",
		`now() < far`:                                   "..",
		`now() > far`:                                   "never",
		`now() < date_trunc("day", a) + duration("1d")`: "..86400000",
		`now() > word`:                                  `error: "soon" is `,
		`now() > yes`:                                   `error: bool is not a time in "now() > yes"`,
	} {
		for range 2 { // the second time in the normal form
			names := &Fields{Zone: time.FixedZone("east", 2*3600)}
			e, err := ParseTimed(text, names)
			if err != nil {
				t.Errorf("%s: %v", text, err)
				break
			}
			got := intervalText(e.Period().Of(batchOf(names.Paths, r), 0))
			if got != want && !(strings.HasPrefix(want, "error") && strings.HasPrefix(got, want)) {
				t.Errorf("%s: %s, want %s", text, got, want)
			}
			if TimingOf(text) != e.Timing() || !e.Timing().Timed() {
				t.Errorf("%s: timing %v, and %v without names", text, e.Timing(), TimingOf(text))
			}
			text = e.String()
		}
	}
}

// TestPeriodsOfConvertedTimes: a time from an envelope counts in milliseconds, whatever the unit in which it was sent.
func TestPeriodsOfConvertedTimes(t *testing.T) {
	t.Parallel()
	names := &Fields{Zone: time.UTC, Envelope: &Changes{Direct: true, Zone: time.UTC}}
	e, err := ParseTimed(`now() - at < duration("1s")`, names)
	if err != nil {
		t.Fatal(err)
	}
	for at, want := range map[string]string{
		"1970-01-01T00:00:02.000000": "..3000", "1970-01-01T00:00:02.000Z": "..3000", "1970-01-02": "..86401000",
		"infinity": "..", "-infinity": "never",
	} {
		if got := intervalText(e.Period().Of(batchOf(names.Paths, row{"at": codecs.StringValue(at)}), 0)); got != want {
			t.Errorf("%s: %s, want %s", at, got, want)
		}
	}
}

// TestMisplacedNow: now() is refused wherever it does not give a row one interval.
func TestMisplacedNow(t *testing.T) {
	t.Parallel()
	const compared, combined = "can only be compared with a time", "can only be combined"
	for text, want := range map[string]string{
		`now() == a`: compared, `now()`: compared, `now() / 1000 > a`: compared, `now() - a > now()`: compared,
		`date(now()) > a`: compared, `now() in [a]`: compared, `now(1) > a`: "takes no arguments",
		`(now() > a) == b`: combined, `b ? now() > a : false`: combined, `any(list, # > now())`: combined,
		`now() < a or now() > b`: "leave and enter again", `not (a < now() < b)`: "leave and enter again",
		`now() > nil`: "milliseconds or text", `now() > (a > b)`: "milliseconds or text",
		`a > now() - "soon"`: `a duration is written duration("15m")`, `duration("15") > a`: "has no unit",
		`duration(a) > 1`:              "one literal string",
		`a > now() - interval '1 day'`: `write duration("15m")`,
	} {
		if _, err := ParseTimed(text, &Fields{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	if _, err := Parse(`now() > a`, &Fields{}); err == nil || !strings.Contains(err.Error(), nowExample) {
		t.Errorf("outside of a filter: %v", err)
	}
	for _, text := range []string{`now > duration`, `a == "now()"`, `duration("1h30m") == 5400000`} {
		if _, err := Parse(text, &Fields{}); err != nil || TimingOf(text).Timed() {
			t.Errorf("%s: %v, timing %v", text, err, TimingOf(text))
		}
	}
}
