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
// Therefore the run reconnects once the stream has passed such a migration. Until then no suspicion is settled and no
// copy begins, so it is the next run that compares or copies the partitions.

// attachVersion is the first version of Postgres whose stream follows ATTACH and DETACH PARTITION.
const attachVersion = 15

// partitionSets has the partitions of some tables, by the OIDs of the tables.
type partitionSets map[uint32]map[uint32]introspect.File

// partitionCache detects when that cache of Postgres is stale, and then makes the run reconnect.
type partitionCache struct {
	partitionCacheEnv
	// valid has the partitions for which the cache is known to be correct. The next run inherits it.
	valid partitionSets
	stale bool
	// The run reconnects when the stream has passed until, which is 0 before its logical message is written. After
	// that, the cache is correct for the partitions in passed.
	until  lsn
	passed partitionSets
}

// partitionCacheEnv is what the partitionCache uses of the rest of the run.
type partitionCacheEnv struct {
	serverVersion int

	progress *progress
	tables   *tableSet

	emit func(content string) (lsn, error)
}

// reviewAttachments marks the cache as stale if partitions of t have been attached or removed. Creating a partition is
// harmless.
func (c *partitionCache) reviewAttachments(t *table) {
	o := t.seen
	if c.serverVersion >= attachVersion || !o.Partitioned {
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

// reviewPartitionOf marks the cache as stale if a change of root comes from a table that is no longer one of its
// partitions. part is the stream's description of that table, or nil.
func (c *partitionCache) reviewPartitionOf(t *table, root, part *relation) {
	_, belongs := t.seen.Versions.Files[root.partition]
	if c.serverVersion >= attachVersion || root.partition == 0 || belongs {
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

// reconnectIfStale returns errReconnect if the stream has passed the migrations that need a new connection. It is
// called between two transactions.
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
	case c.progress.position.Last.LSN < c.until: // the next stream repeats the last transaction
		return nil
	}
	maps.Copy(c.valid, c.passed)
	return c.progress.reconnect()
}
