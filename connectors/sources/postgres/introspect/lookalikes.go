package introspect

import (
	"slices"

	"leat/connectors/sources/cdc"
	"leat/queries/source/store"
)

// Online migrations and backups make copies of a table, and these have the same secrets. So discovery passes over a
// table that looks like one of which the spec or a column list leaves out columns. It compares with that table as it
// is now, and also as the source has stored it, because it may have been dropped or replaced since the copy was made.

// original has the columns of a table of which some are left out.
type original struct {
	name    string
	kept    []string
	omitted []Omitted
}

// originals describes the tables of a source that have the indexes in partial. Those that exist are in s.Wanted, in the
// same order and beginning at first.
func (s *snapshot) originals(
	selections []Selection, stored []store.Table, places []cdc.Place, partial []int, first int,
) (all []original) {
	present := s.Wanted[first:]
	for _, i := range partial {
		all = append(all, storedOriginal(stored[i], selections[i]))
		if places[i].Name == "" {
			continue
		}
		if c := s.classes[present[0].OID]; c != nil {
			all = append(all, s.presentOriginal(c, selections[i]))
		}
		present = present[1:]
	}
	return all
}

// presentOriginal describes a table as it is in the snapshot.
func (s *snapshot) presentOriginal(c *class, selection Selection) original {
	c.choose(selection, s.isStreamed)
	o := original{name: c.Name, omitted: slices.Clone(c.omitted)}
	o.kept = c.columnNames(func(a attribute) bool { return !a.omitted && !a.unlisted })
	o.omit(c.columnNames(func(a attribute) bool { return a.unlisted }))
	return o
}

// storedOriginal describes a table as the source has stored it. The spec may have been edited since then.
func storedOriginal(t store.Table, selection Selection) original {
	o := original{name: t.Name}
	for _, c := range t.Columns {
		if selection.Omits(c.Name) {
			o.omitted = append(o.omitted, Omitted{Name: c.Name})
		} else {
			o.kept = append(o.kept, c.Name)
		}
	}
	for _, c := range selection.Omitted {
		if selection.Omits(c.Name) || slices.Contains(selection.Exclude, c.As) {
			o.omitted = append(o.omitted, c)
		}
	}
	if t.Columns != nil {
		o.omit(selection.Exclude) // Omitted is empty until the first copy has begun
		o.omit(selection.Restriction.Unlisted)
	}
	return o
}

// omit adds those of some columns to o.omitted that it lacks.
func (o *original) omit(names []string) {
	for _, name := range names {
		if !slices.ContainsFunc(o.omitted, func(c Omitted) bool { return c.Name == name || c.As == name }) {
			o.omitted = append(o.omitted, Omitted{Name: name})
		}
	}
}

// copiedSecret returns the quoted name of an omitted column if a table has that one and most other columns of an
// original, and otherwise "". The column may have its last name, or the name in the spec.
func (c *class) copiedSecret(o original) string {
	shared := len(c.columnNames(func(a attribute) bool { return slices.Contains(o.kept, a.Name) }))
	total, secret := len(o.kept), ""
	for _, omitted := range o.omitted {
		a := c.column(omitted.Name)
		if a.Name == "" {
			a = c.column(omitted.As)
		}
		if a.Name != "" {
			shared++
			if !a.unlisted {
				secret = a.Quoted
			}
		}
		if a.Name != "" || !omitted.Dropped {
			total++
		}
	}
	if 2*shared <= total {
		return ""
	}
	return secret
}
