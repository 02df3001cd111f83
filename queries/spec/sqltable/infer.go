package sqltable

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/exact"
	"leat/codecs/jsoncodec"
	"leat/codecs/temporal"
	"leat/queries/sql/sqltype"
)

// SampleRows is the number of records from which columns are inferred.
const SampleRows = 1000

// NeedsSample reports whether the names or the types of some columns can only be known from the rows.
func (d *Definition) NeedsSample() bool {
	return d.Sampled || slices.ContainsFunc(d.Columns, func(c Column) bool { return c.Inferred })
}

// Infer completes the columns from a sample of rows in JSON. A column whose values are mixed, nested or all null is
// jsonb.
func (d *Definition) Infer(rows [][]byte) {
	bases := map[string]sqltype.Base{}
	long := map[string]bool{} // the members with a number that a float would round
	var visitor jsoncodec.Visitor
	note := func(name string, v codecs.Value) error {
		before, known := bases[name]
		if !known && (len(bases) == MaxColumns || !d.takesColumn(name)) {
			return nil
		}
		if both := widened(before, baseOf(v)); !known || both != before {
			name = strings.Clone(name)
			bases[name] = both
		}
		if !long[name] && hasMoreDigitsThanFloat(v) {
			long[strings.Clone(name)] = true
		}
		if !known && d.Sampled {
			d.Columns = append(d.Columns, Column{Name: name, Type: sqltype.Of(sqltype.JSONB), Inferred: true})
		}
		return nil
	}
	for _, row := range rows {
		_ = visitor.Each(row, note) // the query reports a record that is not an object
	}
	for i, c := range d.Columns {
		base := bases[c.Name]
		if base == sqltype.Float8 && long[c.Name] {
			base = sqltype.Numeric
		}
		if c.Inferred && base != sqltype.Unknown {
			d.Columns[i].Type = sqltype.Of(base)
		}
	}
}

// hasMoreDigitsThanFloat reports whether a value is a number with digits that a float64 may lose. A float that is
// merely written with more digits than it needs, such as 0.10000000000000001, loses none.
func hasMoreDigitsThanFloat(v codecs.Value) bool {
	const exactIntegers, exactDigits = 1 << 53, 15
	switch v.Kind {
	case codecs.Int:
		return v.Int() > exactIntegers || v.Int() < -exactIntegers
	case codecs.Uint, codecs.Decimal:
		return len(exact.SignificantDigits(codecs.AppendJSON(nil, v))) > exactDigits
	case codecs.Float:
	default:
		return false
	}
	if len(v.Str) <= exactDigits {
		return false
	}
	written := exact.SignificantDigits([]byte(v.Str))
	if len(written) <= exactDigits {
		return false
	}
	matches := func(precision int) bool {
		return bytes.Equal(written, exact.SignificantDigits(strconv.AppendFloat(nil, v.Float(), 'e', precision, 64)))
	}
	return !matches(-1) && !matches(len(written)-1)
}

// baseOf returns the narrowest type that is inferred for a value of JSON, Unknown for null.
func baseOf(v codecs.Value) sqltype.Base {
	switch v.Kind {
	case codecs.Missing, codecs.Null:
		return sqltype.Unknown
	case codecs.Bool:
		return sqltype.Bool
	case codecs.Int:
		return sqltype.Int8
	case codecs.Float:
		return sqltype.Float8
	case codecs.Uint, codecs.Decimal:
		return sqltype.Numeric
	case codecs.String:
		if t, ok := parseTime(v.Str); ok {
			return [...]sqltype.Base{sqltype.Date, sqltype.Timestamp, sqltype.TimestampTZ}[t.Form]
		}
		return sqltype.Text
	}
	return sqltype.JSONB
}

// parseTime reads a date or a timestamp in ISO 8601.
func parseTime(text string) (t temporal.Parsed, ok bool) {
	if len(text) < len("2026-03-05") || text[4] != '-' {
		return t, false
	}
	t, ok = temporal.Parse(text)
	return t, ok && t.Form <= temporal.Instant && !t.Far
}

// widened returns the type for the values of two results of baseOf.
func widened(a, b sqltype.Base) sqltype.Base {
	if a == b || min(a, b) == sqltype.Unknown {
		return max(a, b)
	}
	for _, chain := range [...][]sqltype.Base{
		{sqltype.Int8, sqltype.Float8, sqltype.Numeric}, {sqltype.Date, sqltype.Timestamp, sqltype.TimestampTZ, sqltype.Text},
	} {
		if i, k := slices.Index(chain, a), slices.Index(chain, b); min(i, k) >= 0 {
			return chain[max(i, k)]
		}
	}
	return sqltype.JSONB
}
