package postgres

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/connectors/sinks/internal/rawjson"
)

// wholeTimes returns a copy of a result without the fractions of its times. resolve adds them where a column can hold
// them.
func wholeTimes(result, details []byte) []byte {
	if details == nil {
		return slices.Clone(result)
	}
	text := codecs.MergeDetails(nil, details, result)
	return codecs.AppendWithoutDetails(text[:0], text)
}

// markDurations sets isDuration for the Durations of Protobuf and arrays of them. row may be nil.
func (l *tableLayout) markDurations(row *codecs.Type) {
	if row == nil {
		return
	}
	for _, f := range row.Fields {
		t := f.Type
		if t.Items != nil {
			t = t.Items
		}
		if m := l.byName[f.Name]; m != nil {
			m.isDuration = t.WellKnown == codecs.ProtoDuration
		}
	}
}

// fits reports whether a column of a type stores the cell without loss.
func (c rowCell) fits(column string) bool {
	return c.member.isDuration && strings.HasPrefix(column, sqlInterval) || fits(column, c.value)
}

// resolve returns the cells of a row with the details that their columns can hold, and with the units of durations.
func (l *tableLayout) resolve(row *tableRow) *tableRow {
	if row.details == nil && !slices.ContainsFunc(row.cells, func(c rowCell) bool { return c.member.isDuration }) {
		return row
	}
	resolved := &tableRow{cells: slices.Clone(row.cells)}
	rest := resolved.cells // they have the order of the members
	text := codecs.MergeDetails(nil, row.details, row.value)
	codecs.ResolveParts(nil, text, func(dst, name, value []byte, d codecs.Detail) []byte {
		if len(rest) == 0 || rest[0].member.name != string(name) {
			return dst
		}
		c, from := &rest[0], len(dst)
		rest = rest[1:]
		if c.member.isKey && (!l.fineKeys || rawjson.IsNull(value)) {
			value, d = c.value, 0
		}
		dst = c.member.resolve(dst, value, d)
		c.value = dst[from:]
		return dst
	})
	return resolved
}

// resolve appends a value with details as plain JSON for the column of m.
func (m *rowMember) resolve(dst, value []byte, d codecs.Detail) []byte {
	switch c := m.column; {
	case c == nil:
	case c.Array && value[0] == '[':
		return codecs.ResolveParts(dst, value, func(dst, _, element []byte, d codecs.Detail) []byte {
			return m.resolve(dst, element, d)
		})
	case d.FloatName() != "": // Postgres refuses the name if the column has no such value
		return codecs.AppendJSONString(dst, d.FloatName())
	case m.isDuration && c.Scalar == sqlInterval && rawjson.IsNumber(value):
		if ms, err := strconv.ParseInt(string(value), 10, 64); err == nil { // before Postgres 15, each part has 32 bits
			const hourMs = 3_600_000
			return fmt.Appendf(dst, `"%+d hours %+d milliseconds %+d microseconds"`, ms/hourMs, ms%hourMs, d.Nanos()/1000)
		}
	case d.Nanos() != 0 && c.hasMicros():
		if text, err := c.appendScalar(nil, value); err == nil { // otherwise encode reports it
			return append(dst, d.WithMicros(text)...)
		}
	}
	return codecs.AppendWithoutDetails(dst, value)
}

// hasMicros reports whether the column has times with six digits. Others would round microseconds up.
func (c *tableColumn) hasMicros() bool {
	return c.Category == "D" && c.Scalar != sqlDate && (!strings.Contains(c.Type, "(") || strings.Contains(c.Type, "(6)"))
}
