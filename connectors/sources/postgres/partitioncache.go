package postgres

import (
	"maps"

	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// At the first change of a table on a connection, Postgres 14 decides whether its changes are sent, and as those of
// which partitioned table. ATTACH and DETACH PARTITION do not make it decide again. So the stream lacks the changes of
// a table that was loaded and then attached, and it goes on sending those of a detached one.
//
// Therefore the run ends once the stream has passed such a migration, and the next one has a new connection. Until then
// no suspicion is settled and no copy begins, so it is the next run that compares the partitions or copies them.

// attachVersion is the first version of Postgres whose stream follows ATTACH and DETACH PARTITION.
const attachVersion = 15

// partitionSets has the partitions of some tables, by the OIDs of the tables.
type partitionSets map[uint32]map[uint32]introspect.File

// partitionCache is what a run knows about the decisions that Postgres has cached.
type partitionCache struct {
	partitionCacheEnv
	// valid has partitions for which the decisions are right. It is passed on to the next run.
	valid partitionSets
	stale bool
	// The stream has to pass until, which is 0 before a message has been written. passed is right from there on.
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

// reviewAttachments notes whether partitions of a table have been attached or removed. Creating one does no harm.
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

// reviewPartitionOf notes whether a change comes from a table that is no partition any more, or was one only briefly.
// part is the stream's description of root.partition, or nil.
func (c *partitionCache) reviewPartitionOf(t *table, root, part *relation) {
	_, belongs := t.seen.Versions.Files[root.partition]
	if c.serverVersion >= attachVersion || root.partition == 0 || belongs {
		return
	}
	c.stale = true
	// DETACH makes Postgres describe the table again. Its rows can then be outside of the bounds that it had.
	if part != nil && part.redescribed && t.storesAll() {
		c.tables.recopy(t, partitionsChanged)
	}
}

// needsReconnect reports whether the run is going to reconnect.
func (c *partitionCache) needsReconnect() bool { return c.stale }

// awaitsReconnect reports whether the copy of a table has to wait for the next connection. A copy that an earlier run
// has begun does not, because the changes of a table in the state Copying can only be applied together with r.copy.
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
