package settings

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// definition describes a setting.
type definition struct {
	name, value string
	accept      acceptor // nil if it cannot be changed
	reported    bool
	description string // also the hint for a value that is refused
}

// acceptor returns a value as SHOW has it, and stores its meaning in next.
type acceptor func(next *Values, value string) (shown string, ok bool)

const (
	fixed     = "Cannot be changed."
	noEffect  = "Has no effect."
	isolation = "Each statement sees the newest rows, so the levels are read committed and read uncommitted."
	readOnly  = "If it is on, statements that write are refused."
	noRoles   = "There are no roles: the token decides what a session may do."
)

var severities = []string{"debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error"}

var definitions = []definition{
	{"application_name", "", anything, true, "Names the client in the audit log."},
	{"bytea_output", "hex", oneOf("hex"), false, "Only hex is supported."},
	{"client_encoding", "UTF8", encoding, true, "Only UTF8 is supported, and SQL_ASCII for the same bytes."},
	{"client_min_messages", "notice", oneOf(severities...), false, "The level warning or error hides notices."},
	{"DateStyle", "ISO, MDY", dateStyle, true, "Only ISO, MDY is supported. to_char() writes other styles."},
	{"default_table_access_method", "heap", oneOf("heap"), false, noEffect},
	{"default_transaction_deferrable", "off", boolean, false, noEffect},
	{"default_transaction_isolation", "read committed", oneOf("read committed", "read uncommitted"), false, isolation},
	{"default_transaction_read_only", "off", boolean, true, readOnly},
	{"extra_float_digits", "1", oneOf("1", "2", "3"), false, "From 1 to 3, because floats are always written exactly."},
	{"idle_in_transaction_session_timeout", "0", anything, false, "Has no effect, because there are no locks."},
	{"in_hot_standby", "off", nil, true, fixed},
	{"integer_datetimes", "on", nil, true, fixed},
	{"IntervalStyle", "postgres", oneOf("postgres"), true, "Only postgres is supported."},
	{"is_superuser", "off", nil, true, noRoles},
	{"jit", "off", boolean, false, noEffect},
	{"lc_collate", "C", nil, false, fixed},
	{"lc_ctype", "C", nil, false, fixed},
	{"lock_timeout", "0", anything, false, "Has no effect, because there are no locks."},
	{"max_identifier_length", "63", nil, false, fixed},
	{"max_index_keys", "32", nil, false, fixed},
	{"role", "none", oneOf("none"), false, noRoles},
	{"search_path", `"$user", public`, searchPath, false, "Only public is searched. Write other schemas: shop.orders."},
	{"server_encoding", "UTF8", nil, true, fixed},
	{"server_version", Version, nil, true, fixed},
	{"server_version_num", VersionNumber, nil, false, fixed},
	{"session_authorization", "", sameUser, true, noRoles},
	{"standard_conforming_strings", "on", oneOf("on"), true, "Only on is supported. Write E'…' for escapes."},
	{"statement_timeout", "1min", timeout, false, "A time like '30s'. 0 means the longest, which is an hour."},
	{"synchronous_commit", "on", anything, false, "Has no effect: a statement ends when its records are durable."},
	{"TimeZone", "UTC", timeZone, true, "A name like 'Europe/Berlin', or the hours east of Greenwich."},
	{"transaction_deferrable", "", boolean, false, noEffect},
	{"transaction_isolation", "", oneOf("read committed", "read uncommitted"), false, isolation},
	{"transaction_read_only", "", boolean, false, readOnly},
	{"work_mem", "4MB", anything, false, noEffect},
}

func anything(_ *Values, value string) (string, bool) { return value, true }

func sameUser(v *Values, value string) (string, bool) { return value, value == v.user }

func oneOf(values ...string) acceptor {
	return func(_ *Values, value string) (string, bool) {
		value = strings.ToLower(value)
		return value, slices.Contains(values, value)
	}
}

func boolean(_ *Values, value string) (string, bool) {
	v, err := sqltype.Of(sqltype.Bool).Parse(value)
	if v.Bool() {
		return "on", true
	}
	return "off", err == nil
}

// words returns the parts of a text in lower case, without some of them.
func words(text, separators string, without ...string) []string {
	all := strings.FieldsFunc(strings.ToLower(text), func(c rune) bool { return strings.ContainsRune(separators, c) })
	return slices.DeleteFunc(all, func(word string) bool { return slices.Contains(without, word) })
}

func encoding(_ *Values, value string) (string, bool) {
	name := strings.Join(words(value, `-_' `), "")
	if name == "sqlascii" {
		return "SQL_ASCII", true
	}
	return "UTF8", name == "utf8" || name == "unicode"
}

func dateStyle(_ *Values, value string) (string, bool) {
	return "ISO, MDY", len(words(value, ", ", "iso", "mdy", "us")) == 0
}

// searchPath accepts schemas after public, because a name that only they have is then an error.
func searchPath(_ *Values, value string) (string, bool) {
	schemas := words(value, `", `, "$user", "pg_catalog", "pg_temp")
	return value, len(schemas) > 0 && schemas[0] == "public"
}

func timeout(next *Values, value string) (shown string, ok bool) {
	names, lengths := []string{"ms", "s", "min", "h", "d"}, []int64{1, 1000, 60_000, 3_600_000, 86_400_000}
	number := strings.TrimRight(value, "dhimns ")
	n, err := strconv.ParseFloat(number, 64)
	unit := slices.Index(names, cmp.Or(strings.TrimSpace(value[len(number):]), "ms"))
	if err != nil || unit < 0 || !(n >= 0 && n*float64(lengths[unit]) <= math.MaxInt32) {
		return "", false
	}
	ms := int64(math.Round(n * float64(lengths[unit])))
	next.timeout, shown = time.Duration(ms)*time.Millisecond, "0"
	for i, length := range lengths {
		if ms > 0 && ms%length == 0 {
			shown = fmt.Sprint(ms/length, names[i])
		}
	}
	return shown, true
}

// timeZone prefers the name of a zone to an abbreviation, so that CET has summer time, unlike in AT TIME ZONE.
func timeZone(next *Values, value string) (string, bool) {
	if hours, err := strconv.ParseFloat(value, 64); err == nil && math.Abs(hours) < 24 {
		minutes := int(math.Round(math.Abs(hours) * 60))
		offset := strings.TrimSuffix(fmt.Sprintf("%02d:%02d", minutes/60, minutes%60), ":00")
		if value = "<+" + offset + ">-" + offset; hours < 0 {
			value = "<-" + offset + ">+" + offset
		}
	}
	zone, err := sqltime.Zone(value[strings.IndexByte(value, '>')+1:])
	if err != nil {
		return "", false
	}
	if named, ok := codecs.LookupZone(strings.ToUpper(value)); ok && !strings.ContainsAny(value, "+-") {
		zone = named
	}
	offset, err := sqltime.FixedOffset(zone)
	if next.zone = zone; offset == 0 && err == nil {
		next.zone = nil
	}
	return cmp.Or(zone.String(), value), max(offset, -offset) < 16*3600
}
