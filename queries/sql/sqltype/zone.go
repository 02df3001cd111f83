package sqltype

import (
	"time"

	"leat/codecs"
	"leat/queries/sql/sqltime"
)

// HasZone reports whether a text of the type, or of its elements, is read in the time zone of the session.
func (t Type) HasZone() bool { return t.Base == TimestampTZ || t.Base == TimeTZ }

// ParseIn is like Parse, for a session in a time zone. A nil zone is UTC.
func (t Type) ParseIn(text string, zone *time.Location) (codecs.Value, error) {
	if zone == nil || !t.HasZone() {
		return t.Parse(text)
	}
	if !t.Array {
		x, err := sqltime.ParseIn(t.Base.Logical(), text, zone)
		if err != nil {
			return codecs.Value{}, err
		}
		return t.FitTime(x)
	}
	texts := Of(Text).ArrayOf()
	v, err := texts.Parse(text)
	a := texts.Unpack(v)
	for i, element := range a.Elements {
		if err == nil && !element.IsNull() {
			a.Elements[i], err = t.Element().ParseIn(element.Str, zone)
		}
	}
	return t.Pack(a), err
}

// Style has the settings of a session that change the texts of values. The zero value has the defaults.
type Style struct {
	Zone         *time.Location // nil for UTC
	ISOIntervals bool           // IntervalStyle is iso_8601
}

// FormatIn is like Format, in the style of a session.
func (t Type) FormatIn(v codecs.Value, style Style) string {
	local, iso := style.Zone != nil && t.Base == TimestampTZ, style.ISOIntervals && t.Base == Interval
	switch {
	case !local && !iso:
		return t.Format(v)
	case local && !t.Array:
		return sqltime.FormatIn(v, style.Zone)
	case !t.Array:
		return sqltime.FormatISO(v)
	}
	texts, a := Of(Text).ArrayOf(), t.Unpack(v)
	for i, element := range a.Elements {
		if !element.IsNull() {
			a.Elements[i] = codecs.StringValue(t.Element().FormatIn(element, style))
		}
	}
	return texts.Format(texts.Pack(a))
}
