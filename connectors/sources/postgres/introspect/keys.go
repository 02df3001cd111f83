package introspect

import (
	"fmt"
	"slices"
	"strings"
)

// key returns the index that identifies the rows in the stream, or nil if there is none.
func (c *class) key() *index {
	if c.isKeyless() {
		return nil
	}
	return c.candidateKey()
}

// candidateKey returns the index of the replica identity, or else the primary key, or nil. It may be unusable.
func (c *class) candidateKey() *index {
	if i := c.index(func(i index) bool { return i.Identity }); i != nil && c.Identity == byIndex {
		return i
	}
	return c.primaryKey()
}

func (c *class) primaryKey() *index { return c.index(func(i index) bool { return i.Primary }) }

func (c *class) index(is func(index) bool) *index {
	if i := slices.IndexFunc(c.Indexes, is); i >= 0 {
		return &c.Indexes[i]
	}
	return nil
}

// logs reports whether the WAL has some columns of the old row when a row is deleted or these columns change.
func (c *class) logs(columns []string) bool {
	key := c.candidateKey()
	return c.Identity == byWholeRow || key != nil && key.Immediate && key.has(columns) &&
		(c.Identity == byPrimaryKey || c.Identity == byIndex && key.Identity)
}

func (i *index) has(columns []string) bool {
	return !slices.ContainsFunc(columns, func(name string) bool { return !slices.Contains(i.Columns, name) })
}

func identitySQL(c *class, identity string) string {
	return fmt.Sprintf("ALTER TABLE %s REPLICA IDENTITY %s;", c.Name, identity)
}

// checkKey makes sure that every change says which row it is about. That also protects the database, which refuses to
// update the rows of a published table without a replica identity.
func (s *snapshot) checkKey(p *problems, c *class) {
	key, primary := c.key(), c.primaryKey()
	if c.isKeyless() {
		checkKeyless(p, c)
		return
	}
	if key == nil {
		s.refuseKeyless(p, c)
		return
	}
	if i := slices.IndexFunc(key.Columns, func(name string) bool { return !s.isStreamed(c.column(name)) }); i >= 0 {
		a := c.column(key.Columns[i])
		if a.Generated == "s" && s.version >= generatedVersion {
			p.add(s.publishGeneratedSQL(), "the key of %s has the generated column %s, which publication %s omits: "+
				"its owner has to add generated columns", c.Name, a.Quoted, s.PublicationName)
		} else {
			p.add(s.newKeySQL(c), "the key of %s has the generated column %s, which Postgres does not publish: its "+
				"owner has to make another unique index its replica identity", c.Name, a.Quoted)
		}
		return
	}
	if !key.Immediate {
		p.add(fmt.Sprintf("ALTER TABLE %s DROP CONSTRAINT %s, ADD CONSTRAINT %[2]s PRIMARY KEY (%s);", c.Name, key.Name,
			c.columnList(key.Columns)),
			"the primary key of %s is deferrable, so two rows can have the same key during a transaction: its owner has "+
				"to make it immediate", c.Name)
	}
	if c.Identity != byPrimaryKey && !c.logs(key.Columns) {
		p.add(identitySQL(c, "DEFAULT"), "the replica identity of %s is NOTHING or an index that has been dropped, so "+
			"its changes do not identify their rows: its owner has to change the identity", c.Name)
	}
	if primary != nil && !(primary.has(key.Columns) && key.has(primary.Columns)) {
		sql := ""
		if primary.Immediate && c.Kind != partitioned &&
			!slices.ContainsFunc(primary.Columns, func(name string) bool { return !s.isStreamed(c.column(name)) }) {
			sql = identitySQL(c, "DEFAULT")
		}
		p.warn(sql, "the key of the records will be (%s) and not the primary key, because index %s is the replica "+
			"identity of %s", c.columnList(key.Columns), key.Name, c.Name)
	}
	if key.Immediate {
		checkPartitionKeys(p, c, key)
	}
}

// checkPartitionKeys checks the replica identities of the partitions. They decide which columns of an old row are in
// the WAL, whereas that of the root decides whether the stream calls it a whole row.
func checkPartitionKeys(p *problems, root *class, key *index) {
	for _, c := range root.partitions() {
		switch {
		case c.Kind != ordinary || c.Identity == byWholeRow:
		case root.Identity == byWholeRow:
			p.add(identitySQL(c, "FULL"), "%s has the replica identity FULL, but its partition %s does not: the owner "+
				"has to give them the same identity", root.Name, c.Name)
		case !c.logs(key.Columns):
			identity := "FULL"
			same := c.index(func(i index) bool { return i.Immediate && slices.Equal(i.Columns, key.Columns) })
			if i := c.primaryKey(); i != nil && i.Immediate && i.has(key.Columns) {
				identity = "DEFAULT"
			} else if same != nil {
				identity = "USING INDEX " + same.Name
			}
			p.add(identitySQL(c, identity), "the replica identity of partition %s does not have the key of %s (%s): its "+
				"owner has to change the identity", c.Name, root.Name, root.columnList(key.Columns))
		}
	}
}

// spareIndex returns a unique index that could be the key of a table, or nil.
func (s *snapshot) spareIndex(c *class) *index {
	return c.index(func(i index) bool {
		return i.Immediate && !slices.ContainsFunc(i.Columns, func(name string) bool {
			return !c.column(name).NotNull || !s.isStreamed(c.column(name))
		})
	})
}

// newKeySQL returns statements that give a table a key which the stream has. They use a unique index if there is a
// suitable one, and otherwise add a column. The result is "" for a table that is partitioned by an expression, which
// cannot have a unique index.
func (s *snapshot) newKeySQL(c *class) string {
	switch spare := s.spareIndex(c); {
	case spare != nil && c.Kind == partitioned && c.primaryKey() == nil:
		return fmt.Sprintf("ALTER TABLE %s ADD PRIMARY KEY (%s);", c.Name, c.columnList(spare.Columns))
	case spare != nil:
		return identitySQL(c, "USING INDEX "+spare.Name)
	case c.IsPartition: // it cannot have columns of its own
		return ""
	}
	column := "row_id"
	for n := 2; c.column(column).Name != ""; n++ {
		column = fmt.Sprint("row_id", n)
	}
	columns := []string{column}
	for _, t := range append(c.partitions(), c) {
		for _, name := range t.PartitionBy {
			if name == "" {
				return ""
			}
			if quoted := c.column(name).Quoted; !slices.Contains(columns, quoted) {
				columns = append(columns, quoted)
			}
		}
	}
	add := fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s uuid NOT NULL DEFAULT gen_random_uuid(), ADD ", c.Name, column)
	if c.primaryKey() == nil {
		return fmt.Sprintf("%sPRIMARY KEY (%s);", add, strings.Join(columns, ", "))
	}
	name := fmt.Sprintf("%s_%d_key", column, c.OID)
	return fmt.Sprintf("%sCONSTRAINT %s UNIQUE (%s);\n%s", add, name, strings.Join(columns, ", "),
		identitySQL(c, "USING INDEX "+name))
}
