package codecs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

// at is 2024-03-05T14:07:00Z.
const at = 1709647620000

func TestInstantsReadEverySpellingOfAnInstant(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		"2024-03-05 14:07:00+00:00":                                          at,
		"2024-03-05 14:07:00+0000":                                           at,
		"2024-03-05 14:07:00+00":                                             at,
		"2024-03-05 14:07:00 +0000 UTC":                                      at,
		"2024-03-05 14:07:00.5 +0000 UTC m=+0.000012":                        at + 500, // Go
		"2024-03-05 11:07:00 -0300 -03":                                      at,
		"2024-03-05 14:07:00 UTC":                                            at,
		"2024-03-05 14:07:00 gmt":                                            at,
		"2024-03-05 14:07:00 Z":                                              at,
		"2024-03-05t14:07:00z":                                               at,
		"2024-03-05T14:07Z":                                                  at,
		"2024-03-05T15:07+01:00[Europe/Berlin]":                              at,
		"2024-03-05 15:07:00 Europe/Berlin":                                  at, // Trino
		"2024-07-05 16:07 [Europe/Berlin]":                                   at + 122*24*60*60*1000,
		"2024-03-05 14:07:00.000 Etc/UTC":                                    at,
		"2024-03-05-14.07.00.000000+00:00":                                   at, // Db2
		"2024-03-05 14.07.00 UTC":                                            at,
		"/Date(1709647620000)/":                                              at, // .NET
		"/Date(1709647620000+0100)/":                                         at,
		"2024-03-05T14:07:00,250Z":                                           at + 250,
		"2024-03-05 14:07:00.123456789 +0000":                                at + 123,
		"2024/3/5 14:07:00Z":                                                 at,
		"20240305T140700Z":                                                   at,
		"20240305T1407+0000":                                                 at,
		"  2024-03-05T14:07:00Z ":                                            at,
		"2024-03-05 02:07:00 PM UTC":                                         at,
		"Mar 5, 2024, 2:07:00\u202fPM UTC":                                   at,
		"05/Mar/2024:14:07:00 +0000":                                         at,
		"[05/Mar/2024:16:07:00 +0200]":                                       at,
		"Tue, 05 Mar 2024 14:07:00 GMT":                                      at,
		"Tue, 5 Mar 2024 09:07:00 EST":                                       at,
		"5 Mar 2024 14:07 +0000 (UTC)":                                       at,
		"Tuesday, 05-Mar-2024 14:07:00 GMT":                                  at,
		"Tue Mar  5 14:07:00 UTC 2024":                                       at,
		"Tue Mar 05 2024 15:07:00 GMT+0100 (Central European Standard Time)": at,
		"March 5, 2024 14:07 UTC":                                            at,
		"2024-03-04T24:00:00Z":                                               at - (14*60+7)*60_000,
		"1709647620000":                                                      at,
		"-1":                                                                 -1,
	} {
		if ms, err := (Instants{}).Text(text); err != nil || ms != want {
			t.Errorf("%q: %d, %v; want %d", text, ms, err, want)
		}
	}
}

func TestInstantsNameWhatTheyRefuse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"2024-03-05T14:07:00":           "has no time zone",
		"2024-03-05":                    "has no time zone",
		"Tue Mar  5 14:07:00 2024":      "has no time zone",
		"01/02/2024 10:00:00Z":          "is ambiguous, because day and month",
		"13.02.2024 10:00Z":             "is ambiguous, because day and month",
		"05-Mar-24 10:00Z":              "no four-digit year",
		"Mar  5 14:07:00":               "no four-digit year",
		"2024-03-05 14:07:00 CET":       "an ambiguous time zone",
		"2024-03-05 14:07 Europe/Brlin": "time zone that does not exist",
		"2016-12-31T23:59:60Z":          "leap second",
		"2023-02-29T00:00:00Z":          "a date that does not exist",
		"2024-03-05T25:00:00Z":          "a time of day that does not exist",
		"20240305":                      "may be a date or a number",
		"20240305140700":                "may be a date or a number",
		"1709647620.25":                 "not a whole number of milliseconds",
		"99999999999999999999":          "out of range",
		"2024-03-05 14:07:00Z+0100":     notATime,
		"2024-03-05 14:07+00Z":          notATime,
		"yesterday":                     notATime,
		"":                              notATime,
		"2024-03-05T14:07:00Z and more": notATime,
		strings.Repeat("[", 1000):       notATime,
	} {
		if ms, err := (Instants{}).Text(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %d, %v; want %s", text, ms, err, want)
		}
	}
}

func TestInstantsInUnits(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		unit  string
		value Value
		want  int64
	}{
		{"s", IntValue(1709647620), at},
		{"s", FloatValue(1709647620.123), at + 123},
		{"s", FloatValue(1709647620.1239), at + 123},
		{"s", StringValue("1709647620.5"), at + 500},
		{"s", StringValue("-0.0001"), -1},
		{"s", StringValue("-1.5"), -1500},
		{"s", FloatValue(2), 2000},
		{"ms", FloatValue(at + 0.75), at},
		{"ms", IntValue(at), at},
		{"us", IntValue(at*1000 + 999), at},
		{"us", IntValue(-1), -1},
		{"us", FloatValue(-0.5), -1},
		{"ns", IntValue(at*1_000_000 + 1), at},
		{"ns", StringValue("20240305"), 20},
		{"", FloatValue(at), at},
		{"", IntValue(5), 5},
	} {
		unit, ok := ParseTimeUnit(c.unit)
		if ok != (c.unit != "") {
			t.Fatalf("unit %q", c.unit)
		}
		if ms, err := (Instants{Unit: unit}).Of(c.value); err != nil || ms != c.want {
			t.Errorf("%v in %q: %d, %v; want %d", c.value, c.unit, ms, err, c.want)
		}
	}
	if ms, err := (Instants{}).Of(IntValue(20240305140700)); err == nil {
		t.Errorf("a date without separators is %d", ms)
	}
	if ms, err := (Instants{}).Of(IntValue(20240305)); err != nil || ms != 20240305 {
		t.Errorf("a number of milliseconds that may be a date is %d, %v", ms, err)
	}
	if unit := ApparentUnit(IntValue(20240305)); unit != Dates {
		t.Errorf("a number that may be a date seems to be %v", unit)
	}
	for unit, number := range map[TimeUnit]float64{Seconds: at / 1000, Milliseconds: at, Microseconds: at * 1e3, Nanoseconds: at * 1e6, UnstatedUnit: 12345} {
		if got := PlausibleUnit(FloatValue(number)); got != unit {
			t.Errorf("%v counts %s, want %s", number, got, unit)
		}
	}
}

func TestMomentsInAnyUnit(t *testing.T) {
	t.Parallel()
	const want = 1709647620000
	for _, v := range []Value{
		IntValue(1709647620), IntValue(want), StringValue("1709647620"), StringValue("1709647620000"), StringValue("1709647620.000"),
		StringValue("1709647620000000000"), StringValue("2024-03-05T14:07:00Z"),
	} {
		if ms, err := Moment(v); err != nil || ms != want {
			t.Errorf("%v is %d, %v", v, ms, err)
		}
	}
	for text, want := range map[string]int64{"0": 0, "10000": 10000, "-1": -1} {
		if ms, err := Moment(StringValue(text)); err != nil || ms != want {
			t.Errorf("%s is %d, %v", text, ms, err)
		}
	}
	for _, text := range []string{"20240305", "yesterday", ""} {
		if ms, err := Moment(StringValue(text)); err == nil {
			t.Errorf("%q is %d", text, ms)
		}
	}
}

func TestInstantsInAZone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ zone, text, want string }{
		{"UTC", "2024-03-05 14:07:00", "2024-03-05T14:07:00Z"},
		{"+05:30", "2024-03-05 14:07:00", "2024-03-05T08:37:00Z"},
		{"Europe/Berlin", "2024-03-05 14:07:00", "2024-03-05T13:07:00Z"},
		{"Europe/Berlin", "2024-07-05", "2024-07-04T22:00:00Z"},
		{"Europe/Berlin", "2024-07-05T14:00Z", "2024-07-05T14:00:00Z"},
		{"Europe/Berlin", "2024-03-31 01:59:59", "2024-03-31T00:59:59Z"},
		{"Europe/Berlin", "2024-03-31 02:30:00", "2024-03-31T01:30:00Z"}, // skipped: 03:30 in summer time
		{"Europe/Berlin", "2024-03-31 03:00:00", "2024-03-31T01:00:00Z"},
		{"Europe/Berlin", "2024-10-27 02:30:00", "2024-10-27T00:30:00Z"}, // twice: the first one
		{"Europe/Berlin", "2024-10-27 03:00:00", "2024-10-27T02:00:00Z"},
		{"America/New_York", "2024-11-03 01:30:00", "2024-11-03T05:30:00Z"},
	} {
		zone, err := ParseZone(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		want, err := time.Parse(time.RFC3339, c.want)
		if err != nil {
			t.Fatal(err)
		}
		if ms, err := (Instants{Zone: zone}).Text(c.text); err != nil || ms != want.UnixMilli() {
			t.Errorf("%s in %s: %s, %v; want %s", c.text, c.zone, time.UnixMilli(ms).UTC(), err, c.want)
		}
	}
	for _, name := range []string{"", "Europe/Berln", "Local", "../etc/passwd", "+25:00"} {
		if _, err := ParseZone(name); err == nil {
			t.Errorf("%q is a zone", name)
		}
	}
	if _, err := ParseZone("Europe/Berln"); !strings.Contains(err.Error(), `"Europe/Berlin"`) {
		t.Error(err)
	}
}

// TestCurrentZones: the embedded rules know that British Columbia keeps summer time from 2026 on.
func TestCurrentZones(t *testing.T) {
	t.Parallel()
	zone, err := ParseZone("America/Vancouver")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		day   time.Time
		hours int64
	}{
		{time.Date(2025, 12, 21, 0, 0, 0, 0, time.UTC), -8},
		{time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC), -7},
		{time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC), -7},
	} {
		if got := offsetAt(c.day.Unix(), zone); got != c.hours*3600 {
			t.Errorf("%v: %d seconds from UTC", c.day, got)
		}
	}
}

// TestUseZones is not parallel, because it changes the rules of the process.
func TestUseZones(t *testing.T) {
	t.Cleanup(func() { zoneDir.Store(nil) })
	dir, rules := t.TempDir(), ZoneRules{}
	if err := UseZones(dir); err == nil {
		t.Error("a directory without rules is accepted")
	}
	for name, like := range map[string]string{"Etc/UTC": "Etc/UTC", "Moon/Base": "Asia/Tokyo"} {
		if _, err := rules.Zone(like); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, rules[like], 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := UseZones(dir); err != nil {
		t.Fatal(err)
	}
	if zone, err := ParseZone("Moon/Base"); err != nil || offsetAt(0, zone) != 9*3600 {
		t.Errorf("%v, %v", zone, err)
	}
	if _, err := ParseZone("Moon/Bas"); err == nil || !strings.Contains(err.Error(), `"Moon/Base"`) {
		t.Error(err)
	}
	if _, err := rules.Zone("Asia/Tokyo"); err != nil {
		t.Error("the rules of a running query are gone:", err)
	}
}

// TestInZoneAgreesWithPackageTime writes random instants as a zone's clocks show them.
func TestInZoneAgreesWithPackageTime(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for _, name := range []string{"Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe", "Asia/Kathmandu"} {
		zone, err := ParseZone(name)
		if err != nil {
			t.Fatal(err)
		}
		for range 5000 {
			instant := time.Unix(r.Int64N(4e9), 0).In(zone)
			_, offset := instant.Zone()
			local := instant.Unix() + int64(offset)
			got := time.Unix(InZone(local, zone), 0).In(zone)
			if !got.Equal(instant) && (got.After(instant) || got.Format(time.DateTime) != instant.Format(time.DateTime)) {
				t.Fatalf("%s is read as %s", instant, got)
			}
		}
	}
}

func FuzzInstants(f *testing.F) {
	f.Add("Tue Mar 05 2024 15:07:00 GMT+0100 (CET)")
	f.Add("[05/Mar/2024:16:07:00 +0200]")
	f.Add("20240305T140700,5-01")
	f.Fuzz(func(t *testing.T, text string) {
		ms, err := (Instants{}).Text(text)
		if again, ok := ParseTime(text); ok && (err != nil || again != ms) {
			t.Fatalf("%q: %d, %v; RFC 3339 says %d", text, ms, err, again)
		}
	})
}
