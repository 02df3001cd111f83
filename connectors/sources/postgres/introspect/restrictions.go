package introspect

import (
	"fmt"
	"slices"
	"strings"

	"leat/queries/source"
)

// Restriction is the column list and the row filter that a publication has for a table. Postgres forgets both when the
// table is dropped. The source remembers them, so that the SQL of a remedy does not publish more than before.
type Restriction struct {
	// Listed has the names of the columns in the list, and Unlisted the others. Both are nil if there is no list.
	Listed   []string `json:"listed,omitempty"`
	Unlisted []string `json:"unlisted,omitempty"`
	// Filter is the condition of the row filter, UnreadFilter, or "" if there is none. Version changes with its text.
	Filter  string `json:"filter,omitempty"`
	Version string `json:"version,omitempty"`
}

// UnreadFilter stands for a condition until the caller of Describe has read it, which needs a lock on the table.
// Postgres refuses a statement that has this text.
const UnreadFilter = "<its former row filter>"

// Equal reports whether nothing has changed.
func (r Restriction) Equal(other Restriction) bool {
	return slices.Equal(r.Listed, other.Listed) && slices.Equal(r.Unlisted, other.Unlisted) &&
		r.Filter == other.Filter && r.Version == other.Version
}

// restriction implements Relation.Restriction.
func (s *snapshot) restriction(c *class) (r Restriction) {
	if s.membership(c).as == nil {
		return c.formerRestriction
	}
	r.Listed = c.columnNames(func(a attribute) bool { return a.listed })
	r.Unlisted = c.columnNames(func(a attribute) bool { return a.unlisted })
	if e := c.filter(); e != nil {
		r.Filter, r.Version = UnreadFilter, digest(append(c.columnNames(c.filterReads), fmt.Sprint(e.OID))...)
		if r.Version == c.formerRestriction.Version {
			r.Filter = c.formerRestriction.Filter
		}
	}
	return r
}

// memberSQL returns a table as CREATE PUBLICATION and ADD TABLE have to name it. A column list gets the key too,
// because Postgres would refuse to update the table otherwise.
func (c *class) memberSQL() string {
	sql, r, key := c.Name, c.formerRestriction, c.key()
	if r.Listed != nil {
		sql += " (" + c.columnList(c.columnNames(func(a attribute) bool {
			return slices.Contains(r.Listed, a.Name) || key != nil && slices.Contains(key.Columns, a.Name)
		})) + ")"
	}
	if r.Filter != "" {
		sql += " WHERE (" + r.Filter + ")"
	}
	return sql
}

// applyList marks the columns of a table according to the column list that the publication has for it.
func (c *class) applyList() {
	if c.Entry == nil || c.Entry.List == nil {
		return
	}
	for i := range c.Columns {
		a := &c.Columns[i]
		a.listed = slices.Contains(c.Entry.List, a.Number)
		a.unlisted = !a.listed
	}
}

// filter returns the entry whose row filter applies to a table, or nil. Postgres ignores the filter if the publication
// also has the schema of the table.
func (c *class) filter() *entry {
	if c.Entry == nil || !c.Entry.Filtered || c.SchemaEntry != 0 {
		return nil
	}
	return c.Entry
}

// filterReads reports whether the row filter of a table refers to a column.
func (c *class) filterReads(a attribute) bool {
	return c.filter() != nil && slices.Contains(c.Entry.FilterReads, a.Number)
}

func (c *class) isRestricted() bool {
	return c.filter() != nil || c.Entry != nil && c.Entry.List != nil
}

// columnNames returns the names of the columns that meet a condition.
func (c *class) columnNames(is func(attribute) bool) (names []string) {
	for _, a := range c.Columns {
		if is(a) {
			names = append(names, a.Name)
		}
	}
	return names
}

// relistSQL returns statements that add columns to the column list of a table. It returns "" if the table also has a
// row filter, whose text cannot be read without locking the table.
func (s *snapshot) relistSQL(c *class, added []string) string {
	if c.Entry.Filtered {
		return ""
	}
	names := c.columnNames(func(a attribute) bool { return a.listed || slices.Contains(added, a.Name) })
	return fmt.Sprintf("ALTER PUBLICATION %[1]s DROP TABLE %[2]s;\nALTER PUBLICATION %[1]s ADD TABLE %[2]s (%s);",
		s.PublicationName, c.Name, c.columnList(names))
}

// checkRestrictions warns of a column list or a row filter because of which Postgres refuses all updates and deletions.
// The source itself is not affected.
func (s *snapshot) checkRestrictions(p *problems, c *class) {
	const refuses = "Postgres refuses to update and delete the rows of %s, because "
	var toDefault, toFull []string
	read := c.columnNames(c.filterReads)
	for _, t := range append(c.partitions(), c) {
		if t.Identity == byWholeRow {
			toDefault = append(toDefault, identitySQL(t, "DEFAULT"))
		} else if read != nil && !t.logs(read) {
			toFull = append(toFull, identitySQL(t, "FULL"))
		}
	}
	switch listed := c.Entry != nil && c.Entry.List != nil; {
	case c.isInsertOnly(): // see checkInsertOnly
	case listed && toDefault != nil:
		if c.primaryKey() == nil {
			toDefault = nil
		}
		p.warn(strings.Join(toDefault, "\n"), refuses+"it has the replica identity FULL and publication %s has a column "+
			`list for it: use a key as the identity, or remove the list and use "exclude"`, c.Name, s.PublicationName)
	case listed && toFull != nil:
		p.warn("", refuses+"the row filter of publication %s reads columns that are not in its key: filter by the key "+
			"only, or filter in a query", c.Name, s.PublicationName)
	case toFull != nil:
		p.warn(strings.Join(toFull, "\n"), refuses+"the row filter of publication %s reads columns that are not in its "+
			"replica identity: its owner has to change the identity", c.Name, s.PublicationName)
	}
}

// notes returns what Postgres will refuse, or send, once tables are followed. Nothing has to be done about it now.
func (s *snapshot) notes(tables []*class) []source.Problem {
	p := &problems{}
	if i := slices.IndexFunc(tables, func(c *class) bool { return c.key() != nil && c.Identity != byWholeRow }); i >= 0 {
		p.warn("", "Postgres refuses to update or delete the rows of a published table while it has no key: a migration "+
			"that drops a key, changes rows and adds the key again has to begin with ALTER TABLE %[1]s REPLICA IDENTITY "+
			"FULL, and can end with ALTER TABLE %[1]s REPLICA IDENTITY DEFAULT (likewise for other tables, and for each "+
			"partition)", tables[i].Name)
	}
	if len(tables) > 0 {
		p.warn("", "Postgres refuses to drop a database while a source reads it, so pause the source before dropdb or "+
			"pg_restore --create; a dump contains the publication, so restore it with --clean --if-exists, or with "+
			"--no-publications")
	}
	for _, c := range tables {
		p.table = c.Name
		if c.isRestricted() {
			p.warn("", "Postgres refuses to drop a column of %s or to change its type if the column list or the row filter "+
				"of publication %s names it, and a list also rules out the replica identity FULL: such a migration has to "+
				"begin with ALTER PUBLICATION %[2]s DROP TABLE %[1]s, and end by adding the table again", c.Name,
				s.PublicationName)
		}
		if sent := c.columnNames(func(a attribute) bool { return a.omitted && s.isStreamed(a) }); sent != nil {
			p.warn("", "the source does not copy or store the columns (%s) of %s, but Postgres sends them with each change: "+
				"to prevent that, name a publication with a column list, which needs version 15 or later",
				c.columnList(sent), c.Name)
		}
	}
	return p.all
}
