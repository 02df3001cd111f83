package sqltime

import (
	"strings"
	"sync"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
)

// abbreviations has the usual short names of zones, with their minutes east of Greenwich. They take precedence over
// zones of the same name, so that CET has no summer time.
var abbreviations = map[string]int{
	"z": 0, "zulu": 0, "ut": 0, "utc": 0, "uct": 0, "gmt": 0, "wet": 0, "bst": 60, "wat": 60, "cet": 60, "met": 60,
	"mez": 60, "cest": 120, "mest": 120, "mesz": 120, "eet": 120, "ist": 120, "sast": 120, "eest": 180, "eat": 180,
	"idt": 180, "pkt": 300, "ict": 420, "hkt": 480, "awst": 480, "jst": 540, "kst": 540, "acst": 570, "aest": 600,
	"acdt": 630, "aedt": 660, "nzst": 720, "nzdt": 780, "brst": -120, "ndt": -150, "brt": -180, "adt": -180,
	"nst": -210, "ast": -240, "edt": -240, "est": -300, "cdt": -300, "cst": -360, "mdt": -360, "mst": -420,
	"pdt": -420, "pst": -480, "akdt": -480, "akst": -540, "hst": -600,
}

// zoneNames returns the names of the IANA database by their lower case.
var zoneNames = sync.OnceValue(func() map[string]string {
	names := map[string]string{}
	for _, name := range codecs.ZoneNames() {
		names[strings.ToLower(name)] = name
	}
	return names
})

// Zone returns the zone with a name or an abbreviation in any case. As in POSIX, UTC+3 and +3 are west of Greenwich.
func Zone(name string) (*time.Location, error) {
	lower := strings.ToLower(name)
	if minutes, ok := abbreviations[lower]; ok {
		return time.FixedZone("", minutes*60), nil
	}
	if zone, ok := codecs.LookupZone(zoneNames()[lower]); ok {
		return zone, nil
	}
	_, offset := cutWhile(lower, letters)
	sign, offset := cutSign(offset)
	if n, ok := numbers(offset, ":"); ok && n[0] < 7*24 && n[1] < 60 && n[2] < 60 {
		return time.FixedZone("", int(-sign*(n[0]*3600+n[1]*60+n[2]))), nil
	}
	return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "time zone %s not recognized", codecs.Excerpt(name)).
		WithHint("Use a name like 'Europe/Berlin'.")
}

// Offset returns the zone for an offset of ISO 8601, such as +05:30, +0530 or -8.
func Offset(text string) (*time.Location, error) {
	sign, rest := cutSign(text)
	n, ok := numbers(rest, ":")
	if !ok {
		return nil, sqlstate.Errorf(sqlstate.InvalidDatetimeFormat, "invalid time zone %s", codecs.Excerpt(text))
	}
	if len(rest) > 2 && !strings.Contains(rest, ":") {
		n[0], n[1] = n[0]/100, n[0]%100
	}
	if n[0] > 15 || n[1] > 59 || n[2] > 59 {
		return nil, sqlstate.Errorf(sqlstate.InvalidTimeZoneDisplacementValue,
			"time zone displacement out of range: %s", codecs.Excerpt(text))
	}
	return time.FixedZone("", int(sign*(n[0]*3600+n[1]*60+n[2]))), nil
}

// FixedOffset returns the seconds by which a zone is always east of Greenwich. Where a zone has had several offsets,
// Postgres takes that of today, which would make the result depend on when it is computed.
func FixedOffset(zone *time.Location) (int64, error) {
	at := time.Unix(0, 0).In(zone)
	if from, to := at.ZoneBounds(); !from.IsZero() || !to.IsZero() {
		return 0, sqlstate.Errorf(sqlstate.FeatureNotSupported, "the offset of %s depends on the date", zone).
			WithHint("Use a timestamp in place of the time of day.")
	}
	_, seconds := at.Zone()
	return int64(seconds), nil
}

// Local returns what the clocks of a zone show at an instant.
func Local(x Value, zone *time.Location) (Value, error) {
	if x.Infinite != 0 {
		return x, nil
	}
	x = temporal.Type{Logical: codecs.LogicalTimestamp, Zone: zone}.Local(x)
	return Timestamp(x.Days, x.Micros)
}

// Instant reverses Local. A nil zone is UTC.
func Instant(x Value, zone *time.Location) (Value, error) {
	if x.Infinite != 0 {
		return x, nil
	}
	x = temporal.Type{Logical: codecs.LogicalTimestamp, Zone: zone}.Instant(x)
	return Timestamp(x.Days, x.Micros)
}

// AddIn adds an interval to an instant, with the days and months of a zone.
func AddIn(x, interval Value, zone *time.Location) (Value, error) {
	return overflowing(temporal.Type{Logical: codecs.LogicalTimestamp, Zone: zone}.Add(x, interval))
}
