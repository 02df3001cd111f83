package introspect

// publication is a row of pg_publication.
type publication struct {
	OID                              uint32
	Version                          string // the transaction that has written the row
	Owner                            string
	Owned                            bool // the user has the owner's rights
	All                              bool // FOR ALL TABLES
	Insert, Update, Delete, Truncate bool
	ViaRoot, Generated               bool
}

// entry is a row of pg_publication_rel.
type entry struct {
	OID      uint32
	Filtered bool // it has a row filter
	// FilterReads has the numbers of the columns in the row filter, and List those in the column list or nil.
	FilterReads, List []int16
}

// membership says how a table is in the publication.
type membership struct {
	entries []uint32 // the OIDs of the rows that make it a member; 0 stands for FOR ALL TABLES
	as      *class   // the table under whose name its changes are published; nil if it is not a member
}

func (s *snapshot) membership(c *class) (m membership) {
	p := s.Publication
	if p == nil {
		return m
	}
	for above := c; above != nil; above = above.parent {
		switch {
		case p.All:
			m.entries = append(m.entries, 0)
		case above.SchemaEntry != 0:
			m.entries = append(m.entries, above.SchemaEntry)
		case above.Entry != nil:
			m.entries = append(m.entries, above.Entry.OID)
		default:
			continue
		}
		m.as = c
		if p.ViaRoot {
			m.as = above
		}
	}
	return m
}

// isPublished implements Relation.Published.
func (s *snapshot) isPublished(c *class) bool {
	p, m := s.Publication, s.membership(c)
	return m.as == c && p.hasOperationsFor(c) && (p.ViaRoot || c.Kind != partitioned)
}

// hasOperationsFor reports whether the publication has all operations that some tables need.
func (p *publication) hasOperationsFor(tables ...*class) bool {
	return p.Insert && p.Truncate && (p.Update && p.Delete || areInsertOnly(tables))
}

// isStreamed reports whether the stream has a column. A publication that does not exist yet will have the stored
// generated columns if the version allows that.
func (s *snapshot) isStreamed(a attribute) bool {
	return !a.unlisted && (a.Generated == "" || a.Generated == "s" && s.version >= generatedVersion &&
		(s.Publication == nil || s.Publication.Generated || a.listed))
}
