package oracle

import (
	"cmp"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// maxTime is the largest distance of an event time from the epoch, in milliseconds.
const maxTime = 8_640_000_000_000_000

// Times is how event times are written.
type Times struct {
	Unit string // s, ms, us or ns; "" = whole milliseconds
	Zone string // zone of times in text that name none; "" = such times are invalid
}

var (
	decimalText = regexp.MustCompile(`^[+-]?\d+(\.\d*)?$`)
	dateDigits  = regexp.MustCompile(`^(19|20)\d\d(0[1-9]|1[0-2])(0[1-9]|[12]\d|3[01])(([01]\d|2[0-3])[0-5]\d[0-5]\d)?$`)
	timeText    = regexp.MustCompile(`^(\d{4})-(\d\d?)-(\d\d?)(?:[Tt ](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?)? ?(?:([Zz]|UTC)|([+-]\d\d):?(\d\d)?)?$`)
)

// instant converts a value to epoch milliseconds; ok is false if the value is not a time or out of range.
func (w Times) instant(v value) (ms int64, ok bool) {
	switch v.kind {
	case integer:
		if digits := strconv.FormatInt(v.i, 10); w.Unit == "" && len(digits) == 14 && dateDigits.MatchString(digits) {
			return 0, false
		}
		ms, ok = w.number(strconv.FormatInt(v.i, 10))
	case float:
		ms, ok = w.number(strconv.FormatFloat(v.f, 'f', -1, 64))
	case unsigned, decimal:
		ms, ok = w.number(v.s)
	case text:
		s := strings.TrimSpace(v.s)
		switch {
		case w.Unit == "" && dateDigits.MatchString(s):
			return 0, false
		case decimalText.MatchString(s):
			ms, ok = w.number(s)
		default:
			ms, ok = w.written(s)
		}
	}
	return ms, ok && -maxTime <= ms && ms <= maxTime
}

// number converts a decimal number of units to whole milliseconds, rounded down. Without a unit the number has to be
// whole.
func (w Times) number(text string) (ms int64, ok bool) {
	n, ok := new(big.Rat).SetString(strings.TrimSuffix(text, "."))
	if !ok || !new(big.Int).Quo(n.Num(), n.Denom()).IsInt64() || w.Unit == "" && !n.IsInt() {
		return 0, false
	}
	factor := map[string]*big.Rat{"": big.NewRat(1, 1), "ms": big.NewRat(1, 1), "s": big.NewRat(1000, 1),
		"us": big.NewRat(1, 1000), "ns": big.NewRat(1, 1_000_000)}
	n.Mul(n, factor[w.Unit])
	whole := new(big.Int).Div(n.Num(), n.Denom()) // Euclidean: the denominator is positive
	return whole.Int64(), whole.IsInt64()
}

// written converts the text of a date and a time.
func (w Times) written(text string) (ms int64, ok bool) {
	parts := timeText.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}
	var n [7]int
	for i := 1; i < 7; i++ {
		n[i], _ = strconv.Atoi(parts[i])
	}
	fraction, _ := strconv.Atoi((parts[7] + "000")[:3])
	day := time.Date(n[1], time.Month(n[2]), n[3], 0, 0, 0, 0, time.UTC)
	inDay := (n[4]*60+n[5])*60_000 + n[6]*1000 + fraction
	if day.Day() != n[3] || int(day.Month()) != n[2] || n[5] > 59 || n[6] > 59 || inDay > 24*3600*1000 {
		return 0, false
	}
	local := day.UnixMilli() + int64(inDay)
	switch {
	case parts[8] != "":
		return local, true
	case parts[9] != "":
		hours, _ := strconv.Atoi(parts[9][1:])
		minutes, _ := strconv.Atoi(parts[10])
		offset := int64(hours*60+minutes) * 60_000
		if parts[9][0] == '-' {
			offset = -offset
		}
		return local - offset, hours < 24 && minutes < 60
	case w.Zone == "":
		return 0, false
	}
	return inZone(local, w.Zone), true
}

// inZone returns the first instant at which the clocks of a zone show a local time. If they skip it, the offset from
// before the change applies.
func inZone(local int64, name string) int64 {
	zone, err := time.LoadLocation(name)
	must(err)
	offset := func(ms int64) int64 {
		_, seconds := time.UnixMilli(ms).In(zone).Zone()
		return int64(seconds) * 1000
	}
	before, after := offset(local-day), offset(local+day)
	for _, o := range []int64{max(before, after), min(before, after)} {
		if offset(local-o) == o {
			return local - o
		}
	}
	return local - before
}

// moves returns the event time that counts for the watermark of partition p when a row with event time t arrives;
// ok is false if none does. A row that is too far ahead counts only if the partition has had no other rows for as long.
func (e *evaluation) moves(p int, t, appendMs int64) (counts int64, ok bool) {
	of := e.timeExpr(p)
	if e.q.Defaults && of != nil && appendMs != 0 {
		return min(t, appendMs), t < appendMs+time.Hour.Milliseconds()
	}
	ahead := cmp.Or(e.q.Ahead, farAhead)
	if e.q.Defaults || of == nil || t <= appendMs+ahead {
		delete(e.aheadSince, p)
		return t, true
	}
	if e.aheadSince == nil {
		e.aheadSince = map[int]int64{}
	}
	if _, before := e.aheadSince[p]; !before {
		e.aheadSince[p] = appendMs
	}
	return appendMs - ahead, appendMs-e.aheadSince[p] >= ahead
}

// farAhead is the "max_ahead" of the cases whose event times have little to do with their append times.
const farAhead = 10_000 * 365 * 86_400_000

// timeMembers returns the JSON members of a source that describe its event times.
func (q *Query) timeMembers() string {
	var parts []string
	if q.Times.Unit != "" {
		parts = append(parts, `"event_time_unit":`+quote(q.Times.Unit))
	}
	if q.Times.Zone != "" {
		parts = append(parts, `"time_zone":`+quote(q.Times.Zone))
	}
	if !q.Defaults && !q.MaxDelay {
		parts = append(parts, `"max_ahead":`+duration(cmp.Or(q.Ahead, farAhead)))
	}
	if len(parts) == 0 {
		return ""
	}
	return "," + strings.Join(parts, ",")
}

// inZone returns the arguments of a function. A time in text without a zone is converted with the zone of e, unless the
// function returns a part of it, which is that in the text.
func (e *Expr) inZone(args []value) []value {
	zone := e.zone
	if e.Op != "epoch_ms" && e.Op != "rfc3339" {
		zone = "UTC"
	}
	if parameters(e.Op) != "t" || zone == "" || args[0].kind != text {
		return args
	}
	if ms, ok := (Times{Zone: zone}).instant(args[0]); ok {
		return []value{ofInt(ms)}
	}
	return args
}

// setZone makes all functions in the expressions of a query use its time zone. Joined rows have one only if all sources
// have it, and a source without "event_time" has none: then the query gets no time zone.
func (q *Query) setZone() {
	for j := q.Join; j != nil; j = j.Next {
		if j.EventTime == nil {
			q.Times.Zone = ""
		}
	}
	var set func(list ...*Expr)
	set = func(list ...*Expr) {
		for _, e := range list {
			if e != nil {
				e.zone = q.Times.Zone
				set(e.Args...)
			}
		}
	}
	set(q.Where, q.EventTime, q.Filter, q.Having)
	set(q.GroupBy...)
	for j := q.Join; j != nil; j = j.Next {
		set(j.Where, j.EventTime)
		for _, pair := range j.On {
			set(pair[:]...)
		}
	}
	set(q.Lag.exprs()...)
	if q.Distinct != nil {
		set(q.Distinct.By...)
	}
	for _, l := range q.Lookups {
		set(l.Key)
	}
	for _, a := range q.Aggregates {
		set(a.Arg, a.By, a.Filter)
	}
	for _, m := range q.Select {
		set(m.Expr)
	}
}
