package introspect

import (
	"slices"
	"strings"
)

// hasKey reports whether the changes of a table say by a key which row they are about.
func (c *class) hasKey() bool {
	key := c.candidateKey()
	return key != nil && key.Immediate && c.logs(key.Columns)
}

// isInsertOnly implements Relation.InsertOnly. The declaration has no effect on a table whose updates can be followed.
// A partitioned table without a key is never one of those, because a new partition does not inherit FULL.
func (c *class) isInsertOnly() bool {
	return c.declaredInsertOnly && !c.hasKey() && (c.Kind == partitioned || c.Identity != byWholeRow)
}

// isKeyless reports whether a table is followed without a key. A deferrable key does not tell rows apart during a
// transaction, so it counts as none.
func (c *class) isKeyless() bool {
	if key := c.candidateKey(); key != nil && key.Immediate {
		return c.isInsertOnly()
	}
	hasRows := func(p *class) bool { return p.Kind == ordinary }
	return c.isInsertOnly() || c.Identity == byWholeRow ||
		slices.ContainsFunc(c.partitions(), hasRows) && len(c.withoutFullIdentity()) == 0
}

// withoutFullIdentity returns those of a table and its partitions that store rows and do not log whole old rows.
func (c *class) withoutFullIdentity() []*class {
	return slices.DeleteFunc(append(c.partitions(), c), func(t *class) bool {
		return t.Kind != ordinary || t.Identity == byWholeRow
	})
}

// fullIdentitySQL returns statements that give a table and its partitions the replica identity FULL.
func (c *class) fullIdentitySQL() string {
	var statements []string
	if c.Kind == partitioned && c.Identity != byWholeRow {
		statements = append(statements, identitySQL(c, "FULL"))
	}
	for _, t := range c.withoutFullIdentity() {
		statements = append(statements, identitySQL(t, "FULL"))
	}
	return strings.Join(statements, "\n")
}

// checkKeyless is checkKey for a table that is followed without a key.
func checkKeyless(p *problems, c *class) {
	if lacking := c.withoutFullIdentity(); len(lacking) > 0 && !c.isInsertOnly() {
		p.add(c.fullIdentitySQL(), "%s has no key, and its partition %s does not have the replica identity FULL, so its "+
			"changes do not identify their rows: the owner has to change the identity", c.Name, lacking[0].Name)
	}
}

// refuseKeyless reports a table that has no key and cannot be followed without one. Its SQL changes the table as little
// as possible, and is for the remedy that the message names last.
func (s *snapshot) refuseKeyless(p *problems, c *class) {
	sql, remedy := c.fullIdentitySQL(), "add a primary key, or set REPLICA IDENTITY FULL on it"
	if c.Kind == partitioned {
		remedy += " and on each partition, including later ones"
	}
	switch keySQL := s.newKeySQL(c); {
	case s.spareIndex(c) != nil:
		sql, remedy = keySQL, "set REPLICA IDENTITY FULL on it, or make its unique index the key"
	case keySQL != "" && !s.allowsFullIdentity(c):
		sql, remedy = keySQL, "add a primary key; a new column for that rewrites the table, and locks it meanwhile"
	}
	p.add(sql, "%s has no primary key, so its changes do not identify their rows. If its rows are never updated or "+
		`deleted, list it as {"table":%s,"insert_only":true}. Otherwise its owner has to %s`,
		c.Name, jsonText(c.Name), remedy)
}

// allowsFullIdentity reports whether Postgres would update a published table with the replica identity FULL. See
// checkRestrictions and checkGenerated.
func (s *snapshot) allowsFullIdentity(c *class) bool {
	return s.restriction(c).Listed == nil &&
		(s.version < generatedVersion || !slices.ContainsFunc(c.Columns, func(a attribute) bool { return !s.isStreamed(a) }))
}

// areInsertOnly reports whether a publication of some tables needs neither updates nor deletions.
func areInsertOnly(tables []*class) bool {
	return !slices.ContainsFunc(tables, func(c *class) bool { return !c.isInsertOnly() })
}

// checkInsertOnly warns of the insert-only tables that a publication of the user makes read-only except for inserts.
func (s *snapshot) checkInsertOnly(tables []*class, all *problems) {
	if pub := s.Publication; pub == nil && areInsertOnly(tables) || pub != nil && !pub.Update && !pub.Delete {
		return
	}
	for _, c := range tables {
		if c.isInsertOnly() && len(c.withoutFullIdentity()) > 0 {
			p := &problems{table: c.Name}
			p.warn(c.fullIdentitySQL(), "%s has no replica identity, so Postgres refuses to update or delete its rows while "+
				"it is in publication %s: its owner can set the identity FULL, which does not slow inserts down", c.Name,
				s.PublicationName)
			all.addAll(p.all)
		}
	}
}
