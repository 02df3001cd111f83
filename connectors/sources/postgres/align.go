package postgres

import (
	"slices"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/introspect"
)

// A Relation message has the names and types of the columns, but only the attnum identifies a column. However, the
// message lists columns in attnum order, and an added column has a higher attnum than all earlier ones. So the number
// of columns usually shows which ones they are, unless the migration drops several, or both drops and adds columns.

// alignment is a guess at which columns a Relation message describes: a list of attnums that the table may have had
// during its migration.
type alignment struct {
	numbers  []int16
	unique   bool // no other alignment has the same number of columns
	fitsXids bool // consistent with the order of the transaction IDs, which may not be commit order
}

// align maps the columns of a Relation message in the transaction xid to known columns of the table. The parameter from
// is the table's definition before that message. ok is false if the mapping is ambiguous, as when a column has been
// replaced by another with the same name and type.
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
	// Matching names are not proof, because a column may have had any name between two reads of the catalogs.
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
		if at < 0 { // the column was added and dropped between two reads of the catalogs
			return nil, false
		}
		c := m.known[at]
		c.Name, c.TypeOID, c.Modifier = d.Name, d.DataType, d.TypeModifier
		columns = append(columns, c)
	}
	return columns, true
}

// alignments returns the column lists of the given length that the table may have had during the migration. It
// considers the table before the first DROP COLUMN, after the first, after the second, and so on.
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
	old := len(from.Columns) // how many entries of numbers existed before the migration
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

// compare reports whether the types and the names in the Relation message match those that the catalogs have shown for
// the columns in a. A column that the catalogs have never shown matches anything.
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
