package postgres

import (
	"slices"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/introspect"
)

// The stream describes columns by their names and types, whereas only its number identifies a column. But it lists them
// in the order of their numbers, and an added column has a higher number than all before it. So their count says which
// columns a description has, unless the migration drops some and adds others, or drops several.

// alignment is a list of columns that a table may have had during its migration.
type alignment struct {
	numbers  []int16
	unique   bool // no other list has the same length
	fitsXids bool // the IDs of the transactions suggest it; their order is not always that of their commits
}

// align returns the columns of a description in the stream. from is the shape before it, and xid its transaction. ok is
// false if there is doubt, as when a column has been replaced by another with the same name and type.
func (m *migration) align(from *shape, described []*pglogrepl.RelationMessageColumn, xid uint32) (
	columns []introspect.Column, ok bool,
) {
	var typed, named []alignment
	for _, a := range m.alignments(from, len(described), xid) {
		if types, names := m.compare(a, described); types {
			typed = append(typed, a)
			if names || a.unique {
				named = append(named, a)
			}
		}
	}
	// Names alone prove nothing, because a column may have had any name between two observations.
	if len(named) != 1 || len(typed) > 1 && !named[0].fitsXids {
		return nil, false
	}
	for i, number := range named[0].numbers {
		d := described[i]
		at := slices.IndexFunc(m.known, func(c introspect.Column) bool {
			return c.Number == number && c.TypeOID == d.DataType && c.Modifier == d.TypeModifier
		})
		if at < 0 {
			at = indexOfNumber(m.known, number)
		}
		if at < 0 { // it has come and gone between two observations
			return nil, false
		}
		c := m.known[at]
		c.Name, c.TypeOID, c.Modifier = d.Name, d.DataType, d.TypeModifier
		columns = append(columns, c)
	}
	return columns, true
}

// alignments returns the lists with a length: those before the first drop, after it, after the second, and so on.
func (m *migration) alignments(from *shape, length int, xid uint32) (all []alignment) {
	var numbers []int16
	for _, c := range from.Columns {
		numbers = append(numbers, c.Number)
	}
	for number := from.MaxNumber + 1; number <= m.maxNumber; number++ {
		if indexOfNumber(m.columns, number) >= 0 || m.isDropped(number) {
			numbers = append(numbers, number)
		}
	}
	drops := slices.DeleteFunc(slices.Clone(m.drops), func(d drop) bool { return !slices.Contains(numbers, d.number) })
	old := len(from.Columns) // of numbers
	unique := len(drops) == 0 || length == len(numbers) || old == len(numbers) && length == old-len(drops)
	for done := range len(drops) + 1 {
		fitsXids := done == len(drops) || int32(xid-drops[done].xid) < 0
		if done > 0 {
			last := drops[done-1]
			numbers = slices.DeleteFunc(slices.Clone(numbers), func(number int16) bool { return number == last.number })
			fitsXids = fitsXids && int32(xid-last.xid) > 0
			if last.number <= from.MaxNumber {
				old--
			}
		}
		if length < old || length > len(numbers) {
			continue
		}
		if n := len(all); n > 0 && slices.Equal(all[n-1].numbers, numbers[:length]) {
			all[n-1].fitsXids = all[n-1].fitsXids || fitsXids
		} else {
			all = append(all, alignment{numbers[:length], unique, fitsXids})
		}
	}
	return all
}

// compare reports whether the described types and names are those that the columns of an alignment are known to have
// had. A column that has never been observed may have had any.
func (m *migration) compare(a alignment, described []*pglogrepl.RelationMessageColumn) (types, names bool) {
	names = true
	for i, number := range a.numbers {
		at := indexOfNumber(m.known, number)
		if at < 0 {
			continue
		}
		if !keepsText(m.known[at].TypeOID, described[i].DataType) {
			return false, false
		}
		names = names && slices.ContainsFunc(m.known[at:], func(c introspect.Column) bool {
			return c.Number == number && c.Name == described[i].Name
		})
	}
	return true, names
}
