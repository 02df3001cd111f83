package sqltype

import (
	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqltime"
)

// Temporal returns the type that reads and writes the values of a time or an interval.
func (b Base) Temporal() temporal.Type { return temporal.Type{Logical: b.Logical()} }

func (t Type) parseTime(text string) (v codecs.Value, err error) {
	var x temporal.Value
	if t.Base == Interval {
		x, err = sqltime.ParseInterval(text, t.Fields.smallest(), t.Fields == FieldMinute|FieldSecond)
	} else {
		x, err = sqltime.Parse(t.Base.Logical(), text)
	}
	if err != nil {
		return v, err
	}
	return t.FitTime(x)
}

// FitTime returns a time or an interval with only the fields and the digits that its type has.
func (t Type) FitTime(x temporal.Value) (v codecs.Value, err error) {
	if t.Fields != 0 && t.Fields&FieldSecond == 0 {
		x, err = t.Fields.smallest().Truncate(codecs.LogicalInterval, x)
	} else if t.Sized {
		x, err = sqltime.Round(t.Base.Logical(), x, t.Size)
	}
	return t.Base.Temporal().Text(x), err
}

func (f IntervalFields) smallest() sqltime.Field {
	name := fieldNames[FieldSecond]
	for _, bit := range [...]IntervalFields{FieldYear, FieldMonth, FieldDay, FieldHour, FieldMinute, FieldSecond} {
		if f&bit != 0 {
			name = fieldNames[bit]
		}
	}
	unit, _ := sqltime.UnitOf(codecs.LogicalInterval, name[1:]) // all these names are units
	return unit
}
