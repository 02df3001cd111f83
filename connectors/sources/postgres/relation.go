package postgres

import (
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/replication"
	"leat/queries/source/store"
)

// relation is a table as a Relation message has described it, for the changes that follow. Postgres sends that message
// before the first change of a table on a connection, and again after anything that may have altered the table.
type relation struct {
	*pglogrepl.RelationMessage
	// partition is the OID of the partition whose change caused the message, or 0.
	partition   uint32
	redescribed bool   // it replaces an earlier description of the table
	epoch       uint64 // tableSet.epoch when the field table was set; 0 before the first change
	table       *table // where its changes are stored; nil if they are ignored

	sent []*pglogrepl.RelationMessageColumn // Columns before hideOmitted; nil before the first change
}

// matcher finds the table for each relation in the stream, and checks that the relation has the expected columns.
type matcher struct {
	tx             *transaction
	tables         *tableSet
	partitionCache *partitionCache
	migrator       *migrator
	reviewer       *reviewer

	relations map[uint32]*relation // by OID
}

func (ma *matcher) describeRelation(m *pglogrepl.RelationMessage) {
	rel, described := &relation{RelationMessage: m, redescribed: ma.relations[m.RelationID] != nil}, &ma.tx.described
	ma.relations[m.RelationID], described[0], described[1] = rel, described[1], rel
	if ma.tx.descriptions == nil {
		ma.tx.descriptions = map[uint32]int{}
	}
	ma.tx.descriptions[m.RelationID]++
}

// tableFor returns the table that stores the changes of the relation oid, or nil if they are ignored.
func (ma *matcher) tableFor(oid uint32) (*table, error) {
	rel := ma.relations[oid]
	if rel == nil {
		return nil, replication.ErrMalformed
	}
	if rel.epoch != ma.tables.epoch {
		t, err := ma.match(rel)
		if err != nil {
			return nil, err
		}
		rel.table, rel.epoch = t, ma.tables.epoch
	}
	return rel.table, nil
}

// match returns the table that stores the changes of rel, or nil. If rel differs from that table's stored definition,
// match takes the table out of the cut until it has been copied again.
func (ma *matcher) match(rel *relation) (*table, error) {
	if rel.epoch == 0 && rel.partition != 0 {
		ma.recopyFormerPartition(rel)
	}
	t := ma.findTable(rel)
	if t == nil {
		return nil, nil
	}
	if t.state == store.Stopped || t.state == store.Waiting && t.writer.Next() == 0 {
		ma.partitionCache.reviewPartitionOf(t, rel, ma.relations[rel.partition])
		return nil, nil
	}
	// A Relation message does not show every alteration, such as a rewrite that keeps the columns. So read the
	// catalogs.
	if rel.epoch == 0 && !t.seen.Snapshot.Sees(ma.tx.xid) {
		if err := ma.migrator.awaitAlteration(t, rel); err != nil {
			return nil, err
		}
		if err := ma.reviewer.observeTable(t); err != nil || t.state == store.Stopped {
			return nil, err
		}
	}
	ma.partitionCache.reviewPartitionOf(t, rel, ma.relations[rel.partition])
	if !ma.hideOmitted(rel, t) {
		return nil, nil
	}
	s := t.detail.Shape
	if t.state != store.Waiting {
		switch {
		case rel.RelationID != s.OID:
			ma.tables.recopy(t, replaced)
		case rel.epoch == 0 && !ma.migrator.migrateTo(t, rel) || !rel.fits(t.detail.Shape):
			ma.tables.recopy(t, columnsChanged)
		case rel.epoch == 0 && !ma.hadKey(rel, t.detail.Shape):
			ma.tables.recopy(t, keyReplaced)
		case rel.epoch == 0 && s.Partitioned && rel.partition != 0:
			ma.noteFirstChange(t, rel.partition)
		}
	}
	if rel.fits(t.detail.Shape) {
		return t, nil
	}
	if now := shapeOf(t.seen); rel.fits(now) {
		ma.tables.reshape(t, now)
		t.describe(nil)
		return t, nil
	}
	return nil, nil
}

// recopyFormerPartition handles a change that was streamed under the table root, but comes from a partition that the
// source replicates as a table of its own. That table has missed the change, so it is queued for a copy. It may have
// been detached from root since.
func (ma *matcher) recopyFormerPartition(root *relation) {
	for _, t := range ma.tables.all {
		if t.detail.Shape.OID == root.partition && t.storesAll() {
			ma.tables.recopy(t, membershipChanged)
		}
	}
}

// hadKey reports whether the key columns of s were already unique when Postgres sent rel. It covers the cases that
// relation.fits and a comparison of Versions.Key both miss.
func (ma *matcher) hadKey(rel *relation, s shape) bool {
	part := ma.relations[rel.partition]
	if !s.Partitioned || part == nil { // with REPLICA IDENTITY FULL, a plain unique index may be newer than rel
		return rel.ReplicaIdentity != 'f' || s.isKeyless() || s.Versions.Key != 0
	}
	inIdentity := func(c *pglogrepl.RelationMessageColumn) bool { return c.Flags&1 != 0 }
	if !slices.ContainsFunc(part.Columns, inIdentity) { // without a replica identity, only inserts were possible
		return true
	}
	return !slices.ContainsFunc(part.Columns, func(c *pglogrepl.RelationMessageColumn) bool {
		return !inIdentity(c) && slices.ContainsFunc(s.Key, func(i int) bool { return s.Columns[i].Name == c.Name })
	})
}

// findTable returns the source's table for rel, or nil. It matches by present or former OID first, and then by name.
func (ma *matcher) findTable(rel *relation) *table {
	unquoted := func(name string) string { return strings.ReplaceAll(name, `"`, "") }
	name := unquoted(rel.Namespace + "." + rel.RelationName)
	for _, is := range []func(*table) bool{
		// After tables have swapped names, one that is waiting for its copy may still have the OID of another.
		func(t *table) bool { return t.detail.Shape.OID == rel.RelationID && t.storesAll() },
		func(t *table) bool { return t.detail.Shape.OID == rel.RelationID && t.state != store.Stopped },
		func(t *table) bool { return t.seen.OID == rel.RelationID },
		func(t *table) bool { return unquoted(t.seen.Name) == name },
	} {
		if i := slices.IndexFunc(ma.tables.all, is); i >= 0 {
			return ma.tables.all[i]
		}
	}
	return nil
}

// fits reports whether rel has the columns and the key of s.
func (rel *relation) fits(s shape) bool {
	same := func(a *pglogrepl.RelationMessageColumn, b introspect.Column) bool {
		return a.Name == b.Name && a.DataType == b.TypeOID && a.TypeModifier == b.Modifier
	}
	if rel.RelationID != s.OID || !slices.EqualFunc(rel.Columns, s.Columns, same) {
		return false
	}
	if s.Partitioned || rel.ReplicaIdentity == 'f' { // partitions have their own replica identities; FULL fits any key
		return true
	}
	for i, c := range rel.Columns {
		if (c.Flags&1 != 0) != slices.Contains(s.Key, i) {
			return false
		}
	}
	return true
}

// noteFirstChange is called for a change that follows a Relation message for the partition oid. It records the change
// in FirstChanges if the partition is new or has just been truncated.
func (ma *matcher) noteFirstChange(t *table, oid uint32) {
	x, parts := ma.tx, &t.detail.Partitions
	m, changed := parts.FirstChanges[oid]
	switch _, known := t.detail.Shape.Versions.Files[oid]; {
	case changed && m.Xid == x.xid:
	case t.detail.Truncated == x.xid || !changed && !known:
		m = firstChange{Xid: x.xid, Offset: t.writer.Next()}
	default:
		return
	}
	m.DescribedTwice = x.descriptions[oid] > 1
	parts.note(oid, m)
	t.describe(nil)
	ma.tables.reviewVersions(t)
}
