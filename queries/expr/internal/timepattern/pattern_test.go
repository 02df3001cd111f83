package timepattern

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/codecs"
)

func compiled(t *testing.T, pattern, zone string) (*Pattern, *time.Location) {
	t.Helper()
	p, err := Compile(pattern)
	if err != nil {
		t.Fatalf("%s: %v", pattern, err)
	}
	in, _ := codecs.ParseZone(zone) // nil for ""
	return p, in
}

// TestLikeJava compares each letter and count, and whole patterns, with results of Java.
func TestLikeJava(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("testdata/java.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		if line[0] == '#' {
			continue
		}
		c := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		p, in := compiled(t, c[1], c[2])
		var got []byte
		if c[0] == "F" {
			ms, _ := strconv.ParseInt(c[3], 10, 64)
			got, err = p.Append(nil, time.UnixMilli(ms).In(in))
		} else {
			var ms int64
			ms, err = p.Parse(c[3], in)
			got = strconv.AppendInt(nil, ms, 10)
		}
		if err != nil {
			got = []byte("ERR")
		}
		if string(got) != c[4] {
			t.Errorf("%q: got %s, %v", c, got, err)
		}
	}
}

// TestParse has the rules that go beyond Java, and the edges of days and zones.
func TestParse(t *testing.T) {
	t.Parallel()
	const minutes, mismatch = "yyyy-MM-dd HH:mm", "does not match"
	for _, c := range [][4]string{ // pattern, text, zone, the time in UTC or a part of the error
		{"HH:mm", "08:30", "Europe/Berlin", "1970-01-01T08:30:00Z"},
		{"EEE h:mm a", "Fri 12:30 AM", "", "1970-01-01T00:30:00Z"},
		{"HH:mmXXX", "00:30+01:00", "", "1970-01-01T23:30:00Z"},
		{"mm:ss.SS", "01:02.50", "", "1970-01-01T00:01:02.5Z"},
		{"yyyy", "2024", "UTC", "2024-01-01T00:00:00Z"},
		{"yyyy QQQ", "2024 Q3", "UTC", "2024-07-01T00:00:00Z"},
		{"YYYY-ww", "2025-01", "UTC", "2024-12-29T00:00:00Z"},
		{"MMM d", "Feb 29", "UTC", "0000-02-29T00:00:00Z"},
		{"dd.MM.yy", "01.01.69", "UTC", "2069-01-01T00:00:00Z"},
		{"yyyy-MM-dd", "2023-02-29", "UTC", mismatch},
		{"EEE yyyy-MM-dd", "Mon 2024-03-09", "UTC", mismatch},
		{"[yyyy]", "", "UTC", mismatch},
		{"y", "99999999999", "UTC", mismatch},
		{minutes, "2024-12-31 24:00", "UTC", "2025-01-01T00:00:00Z"},
		{minutes, "2024-12-31 24:01", "UTC", mismatch},
		{minutes, "2024-03-31 02:30", "Europe/Berlin", "2024-03-31T01:30:00Z"},
		{minutes, "2024-10-27 02:30", "Europe/Berlin", "2024-10-27T00:30:00Z"},
		{minutes + " z", "2024-10-27 02:30 CEST", "", "2024-10-27T00:30:00Z"},
		{minutes + " z", "2024-10-27 02:30 CET", "", "2024-10-27T01:30:00Z"},
		{minutes + " z", "2024-07-01 12:00 IST", "", "several zones are called IST"},
		{minutes + " z", "2024-07-01 12:00 IST", "Asia/Kolkata", "2024-07-01T06:30:00Z"},
		{minutes + " z", "2024-01-01 12:00 CST", "Asia/Shanghai", "2024-01-01T04:00:00Z"},
		{minutes + " z", "2024-01-01 12:00 CST", "UTC", "2024-01-01T18:00:00Z"},
		{minutes + " VV", "2024-01-01 12:00 Europe", "", mismatch},
		{minutes + "[X]", "2024-01-01 12:00", "", "no time zone"},
		{minutes + "X", "2024-01-01 12:00z", "", "2024-01-01T12:00:00Z"},
		// Java refuses these.
		{"dd-MMM-yyyy", "09-MAR-2024", "UTC", "2024-03-09T00:00:00Z"},
		{"MMM d yyyy HH:mm", "Mar  9 2024 6:05", "UTC", "2024-03-09T06:05:00Z"},
		{minutes + ":ssXXX", "2024-03-09 06:05:04.321Z", "", "2024-03-09T06:05:04.321Z"},
		{minutes + ":ss.SSS", "2024-03-09 06:05:04,321", "UTC", "2024-03-09T06:05:04.321Z"},
		{minutes + " a", "2024-03-09 03:00 PM", "UTC", "2024-03-09T15:00:00Z"},
		{"yyyy-MM-dd hh:mm", "2024-03-09 12:00", "UTC", "2024-03-09T12:00:00Z"},
		{"yyyyMd", "20241225", "UTC", "2024-12-25T00:00:00Z"},
		{"[dd/MMM/yyyy:HH:mm:ss Z]", "[09/Mar/2024:17:00:00 +0100]", "", "2024-03-09T16:00:00Z"},
		{"#{yyyy}]", "#{2024}]", "UTC", "2024-01-01T00:00:00Z"},
	} {
		p, in := compiled(t, c[0], c[2])
		ms, err := p.Parse(c[1], in)
		got := time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c[3]) {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

// TestMessages: a pattern that cannot work is refused, and one that is probably a mistake gets a warning.
func TestMessages(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]string{
		"yyyy-MM-ddTHH": "written 'T'", "ddd": "at most 2 d", "zzzz": "not available", "v": "not available",
		"B": "not available", "F": "not available", "V": "VV", "OO": "O or OOOO", "cc": "c or cccc", "p-": "pads",
		"'a": "an unclosed '", "YYYY-MM-dd": "the year is yyyy", "yyyy-ww": "which is YYYY", "yyyy W": "W cannot",
		"yyyy MMMMM": "single letter", "yyyy-MM-DD": "day of the year", "YYYY-ww": "from Sunday", "MMM d": "has no year",
		"yyyy hh:mm": "AM and PM", "yyyy-MM-dd[ HH:mm]": "", "EEE h:mm a": "",
		"dd.mm.yyyy": "the month is MM", "yyyy-mm": "the month is MM", "yyyy-mm-dd HH:mm": "the month is MM",
		"yyyy-MM-dd HH:MM:ss": "the minute is mm", "%Y-%m-%d": "those of Java", "%H:%M": "those of Java",
		"mm:ss": "", "yyyy-DDD HH:mm": "", "yyyy-MM-dd HH": "",
	} {
		p, err := Compile(pattern)
		if err == nil {
			err = p.CheckReadable()
		}
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			got = strings.Join(append(p.Mistakes(true), p.Doubts(true)...), "\n")
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", pattern, got, want)
		}
	}
}

// TestZoneNames: the table has only zones that exist.
func TestZoneNames(t *testing.T) {
	t.Parallel()
	for id := range namesTable().byZone {
		if _, ok := codecs.LookupZone(id); !ok {
			t.Errorf("there is no zone %s", id)
		}
	}
}

// FuzzPattern: no pattern and no text causes a panic.
func FuzzPattern(f *testing.F) {
	f.Add("yyyy-MM-dd'T'HH:mm[:ss.SSS]XXX ppz", "2024-03-09T21:30:05.250+05:30 UT", int64(0))
	f.Fuzz(func(_ *testing.T, pattern, text string, ms int64) {
		if p, err := Compile(pattern); err == nil {
			_, _ = p.Parse(text, time.UTC)
			_, _ = p.Append(nil, time.UnixMilli(ms%6e13).UTC())
		}
	})
}
