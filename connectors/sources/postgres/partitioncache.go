package postgres

import (
	"maps"

	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// At the first change of a table on a connection, Postgres 14 decides whether to send its changes, and under which root
// table. It caches that decision, and ATTACH and DETACH PARTITION do not invalidate it. So the stream omits the changes
// of a table that was loaded and then attached, and keeps sending those of a detached one.
//
// Therefore the source reconnects once the replication stream has passed an ATTACH or DETACH. Until then no suspicion
// is settled and no copy begins, so the partitions are compared or copied only on the new connection.

// attachVersion is the first version of Postgres whose stream follows ATTACH and DETACH PARTITION.
const attachVersion = 15

// partitionSets maps the OID of a table to its partitions, by their OIDs.
type partitionSets map[uint32]map[uint32]introspect.File

// partitionCache detects when Postgres 14 streams changes based on outdated partition membership, and then makes the
// source reconnect.
type partitionCache struct {
	*session
	progress *progress
	tables   *tableSet

	// valid has the partitions for which Postgres's cache is known to be correct. It is kept across reconnects.
	valid partitionSets
	stale bool
	// until is the WAL position of a logical message, or 0 before that message is written. The source reconnects when
	// the message has arrived. Postgres's cache is then correct for the partitions in the field passed.
	until  lsn
	passed partitionSets
}

// reviewAttachments marks the cache as stale if partitions of t have been attached or removed. Creating a partition is
// harmless.
func (c *partitionCache) reviewAttachments(t *table) {
	o := t.seen
	if c.control.Version >= attachVersion || !o.Partitioned {
		return
	}
	was, known := c.valid[o.OID]
	if s := t.detail.Shape; !known && t.storesAll() && s.OID == o.OID && s.Versions != nil {
		was = s.Versions.Files
	}
	for oid, f := range was {
		c.stale = c.stale || !stayedAttached(f, o.Versions.Files[oid])
	}
	for oid := range o.Versions.Files {
		_, had := was[oid]
		c.stale = c.stale || !had && o.Storage[oid].Creator == 0
	}
	if !c.stale {
		c.valid[o.OID] = o.Versions.Files
	}
}

// reviewPartitionOf marks the cache as stale if a change that was streamed for the table root comes from a table that
// is no longer one of its partitions. part is the Relation message of that former partition, or nil.
func (c *partitionCache) reviewPartitionOf(t *table, root, part *relation) {
	_, belongs := t.seen.Versions.Files[root.partition]
	if c.control.Version >= attachVersion || root.partition == 0 || belongs {
		return
	}
	c.stale = true
	// DETACH causes another Relation message. After that, the rows of the table can be outside its former bounds.
	if part != nil && part.redescribed && t.storesAll() {
		c.tables.recopy(t, partitionsChanged)
	}
}

// needsReconnect reports whether the run is going to reconnect.
func (c *partitionCache) needsReconnect() bool { return c.stale }

// awaitsReconnect reports whether the copy of t has to wait for the next connection. A copy that an earlier run has
// begun never waits, because the changes of a table in the state Copying can only be applied while its copy is in
// progress.
func (c *partitionCache) awaitsReconnect(t *table) bool { return c.stale && t.state != store.Copying }

// reconnectIfStale returns errReconnect once the replication stream has passed the ATTACH or DETACH that made the cache
// stale. It is called between two transactions.
func (c *partitionCache) reconnectIfStale() (err error) {
	switch {
	case !c.stale:
		return nil
	case c.until == 0:
		c.passed = partitionSets{}
		for _, t := range c.tables.all {
			c.passed[t.seen.OID] = t.seen.Versions.Files
		}
		c.until, err = c.emit("")
		return err
	case c.progress.position.Last.LSN < c.until: // not reached: a new stream restarts at the last transaction
		return nil
	}
	maps.Copy(c.valid, c.passed)
	return c.progress.reconnect()
}
