package sqltable

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unsafe"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/operators"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Inferred columns are a guess. A record that contradicts it is valid, so its error names the column that would hold
// it. The runner of a continuous query stops there, and package change replaces the query by one with that column.
// A statement that runs once is bound again.

// Misfit is the column that a table needs for one of its records: an inferred one with a wider type, or a further one.
type Misfit struct {
	Table, Column string
	Type          sqltype.Base
}

// The hint of the error is the only place for a Misfit, because the reason of a dead letter is a text.
const (
	misfitHintStart = "The columns were inferred from other records. Declare "
	misfitHintEnd   = ` with CREATE TABLE, or in "tables" of a spec.`
)

func (m Misfit) hint() string {
	return fmt.Sprintf("%s%q of %q as %s%s", misfitHintStart, m.Column, m.Table, sqltype.Of(m.Type), misfitHintEnd)
}

// MisfitOf returns the Misfit with which the reason of a dead letter ends, if there is one.
func MisfitOf(reason string) (m Misfit, ok bool) {
	reason, ok = strings.CutSuffix(reason, misfitHintEnd)
	if !ok {
		return m, false
	}
	_, named, _ := strings.CutLast(reason, misfitHintStart)
	names, typeName, _ := strings.CutLast(named, " as ")
	var t sqltype.Type
	if _, err := fmt.Sscanf(names, "%q of %q", &m.Column, &m.Table); err != nil {
		return m, false
	}
	ok = t.UnmarshalText([]byte(typeName)) == nil
	m.Type = t.Base
	return m, ok
}

// holds reports whether an inferred column has room for a value that is not null. The conversion of a number decides
// whether it is whole, and whether it is in range.
func (c *Column) holds(v codecs.Value) bool {
	if c.Type.IsNumber() && v.IsNumber() {
		return c.Type.Base != sqltype.Float8 || !hasMoreDigitsThanFloat(v)
	}
	return widened(c.Type.Base, baseOf(v)) == c.Type.Base
}

// misfitOf returns the Misfit for a value that a column of a type does not hold.
func (d *Definition) misfitOf(column string, of sqltype.Base, v codecs.Value) Misfit {
	wider := widened(of, baseOf(v))
	switch {
	case wider == sqltype.Float8 && hasMoreDigitsThanFloat(v):
		wider = sqltype.Numeric
	case wider == of && v.Kind == codecs.String: // it only looks like a time
		wider = sqltype.Text
	}
	return Misfit{d.Name, column, wider}
}

// FurtherType returns the type of the column for a member that d lacks, if its earlier values have the type before. It
// is Unknown as long as the member needs no column.
func (d *Definition) FurtherType(name string, before sqltype.Base, v codecs.Value) sqltype.Base {
	if v.IsNull() || !d.takesColumn(name) {
		return before
	}
	return widened(before, d.misfitOf(name, sqltype.Unknown, v).Type)
}

// cellError returns the error for a value that does not fit a column.
func (d *Definition) cellError(c *Column, v codecs.Value, cause error) error {
	inner := sqlstate.As(cause)
	if inner == nil {
		inner = sqlstate.Errorf(sqlstate.DataException, "%v", cause)
	}
	err := sqlstate.Errorf(inner.Code, "column %q of %q: %s", c.Name, d.Name, inner.Message)
	if !c.Inferred || v.IsNull() {
		return err
	}
	return err.WithHint("%s", d.misfitOf(c.Name, c.Type.Base, v).hint())
}

// checkOfStage returns sql.Column.Check for an inferred column of a Stage, which has no decoder.
func (d *Definition) checkOfStage(c *Column) func(codecs.Value) error {
	return func(v codecs.Value) error {
		fits := c.holds(v)
		if fits && c.Type.IsInteger() && v.Kind != codecs.Int {
			_, err := (&conversion{Column: c}).number(c.Type, v)
			fits = err == nil
		}
		if fits {
			return nil
		}
		return d.cellError(c, v, mismatch(c.Type, v))
	}
}

// takesColumn reports whether a further member of the records can become an inferred column.
func (d *Definition) takesColumn(name string) bool {
	marks := d.Changes && (name == debezium.DeletedMember || d.Kind != Topic && name == operators.WithdrawnMember)
	return name != "" && !marks
}

// starDecoder refuses the records with a member that * leaves out, see Definition.Starred.
type starDecoder struct {
	whole   codecs.Decoder // its last column is the whole row
	table   *Definition
	columns map[string]bool
	bad     []codecs.RowError
}

func (d *Definition) newStarDecoder(plain func([]codecs.Path) codecs.Decoder, paths []codecs.Path) *starDecoder {
	s := &starDecoder{whole: plain(append(slices.Clip(paths), codecs.Path{})), table: d, columns: map[string]bool{}}
	for i := range d.Columns {
		s.columns[d.Columns[i].member()] = true
	}
	return s
}

// Decode implements codecs.Decoder.
func (s *starDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	undecoded := s.whole.Decode(values, into)
	s.bad = append(s.bad[:0], undecoded...)
	last := len(into.Cols) - 1
	rows := &into.Cols[last]
	var row, at int
	check := func(name, value []byte) {
		usual := at < len(s.table.Columns) && s.table.Columns[at].Name == string(name)
		at++
		if usual || s.columns[string(name)] || value[0] == 'n' || !s.table.takesColumn(string(name)) {
			return
		}
		sample := &Definition{Sampled: true}
		sample.Infer([][]byte{slices.Concat([]byte(`{"v":`), value, []byte("}"))})
		m := Misfit{s.table.Name, string(name), sample.Columns[0].Type.Base}
		err := sqlstate.Errorf(sqlstate.DataException, "* leaves out the field %q of %q", m.Column, m.Table)
		s.bad = append(s.bad, codecs.RowError{Row: row, Reason: err.WithHint("%s", m.hint()).Error()})
	}
	for row = range values {
		at = 0
		if rows.Kinds[row] == codecs.Object {
			codecs.EachPart(unsafe.Slice(unsafe.StringData(rows.Strs[row]), len(rows.Strs[row])), check)
		}
	}
	into.Cols = into.Cols[:last]
	if len(s.bad) > len(undecoded) {
		s.bad = firstOfEachRow(s.bad, into)
	}
	return s.bad
}

// probeColumn is a name that no statement can have.
const probeColumn = "\x00"

// MarkStarred sets Definition.Starred. bind binds the statement of c again, to other tables.
func (c *Catalog) MarkStarred(bind func(Resolver) (*sql.Query, error)) {
	for _, name := range slices.Sorted(maps.Keys(c.entries)) {
		e := c.entries[name]
		if d := e.whole; !d.Sampled || d.Kind != Topic && d.Kind != Query || d.Starred || len(d.Columns) >= MaxColumns {
			continue
		}
		probe := c.Pins()
		for other, same := range c.entries {
			if same == e {
				d := probe.Tables[other]
				d.Columns = append(slices.Clip(d.Columns), Column{Name: probeColumn, Type: sqltype.Of(sqltype.JSONB)})
			}
		}
		if q, err := bind(probe); err != nil || q.Reads(probeColumn) {
			e.whole = new(*e.whole)
			e.whole.Starred = true
		}
	}
}

// ChangesMeaning reports whether the column of a Misfit would read earlier values as another kind of value: times as
// text, or anything as jsonb. They would then compare and sort differently.
func ChangesMeaning(tables iter.Seq[*Definition], m Misfit) bool {
	for d := range tables {
		if at := d.index(m.Column); d.Name == m.Table && at >= 0 {
			before := d.Columns[at].Type.Base
			if after := widened(before, m.Type); after != before && (after == sqltype.Text || after == sqltype.JSONB) {
				return true
			}
		}
	}
	return false
}

// holding returns a copy of d with the column of a Misfit, or nil if d has no inferred one to widen.
func (d *Definition) holding(m Misfit) *Definition {
	if d.Name != m.Table {
		return nil
	}
	wider := d.clone()
	switch at := d.index(m.Column); {
	case at < 0 && d.Sampled:
		wider.Columns = append(wider.Columns, Column{Name: m.Column, Type: sqltype.Of(m.Type), Inferred: true})
	case at >= 0 && d.Columns[at].Inferred && widened(d.Columns[at].Type.Base, m.Type) != d.Columns[at].Type.Base:
		wider.Columns[at].Type = sqltype.Of(widened(d.Columns[at].Type.Base, m.Type))
	default:
		return nil
	}
	return wider
}

// Holding returns pins whose tables have the column of a Misfit, or nil if they have no inferred one to widen. With a
// further column, a table also gets the others that it has in present, so that these need no replacement of their own.
func (p *Pins) Holding(m Misfit, present Resolver) *Pins {
	next, changed := p.Clone(), false
	for name, d := range p.Tables {
		wider := d.holding(m)
		if wider == nil {
			continue
		}
		if len(wider.Columns) > len(d.Columns) {
			if now, err := present.Resolve(d.again(Request{})); err == nil && now.Sampled {
				wider.AddColumns(now)
			}
		}
		next.Tables[name], changed = wider, true
	}
	if !changed {
		return nil
	}
	return next
}

// Holding is like Pins.Holding for the catalog of a statement that has been bound.
func (c *Catalog) Holding(misfits []Misfit) *Catalog {
	next, copies, changed := *c, map[*entry]*entry{}, false
	next.entries = map[string]*entry{}
	for name, e := range c.entries {
		if copies[e] == nil { // several names may share an entry
			own := *e
			for _, m := range misfits {
				if wider := own.whole.holding(m); wider != nil {
					own.whole, changed = wider, true
				}
			}
			own.table, copies[e] = own.whole.table(c.once), &own
		}
		next.entries[name] = copies[e]
	}
	if !changed {
		return nil
	}
	return &next
}
