package postgres

// Insert-only tables are in a second publication, see publications.Publication.
//
// Before Postgres 18, streaming fails if a subscribed publication is newer than a change that is being decoded. So if
// the slot is older than the second publication, the source cannot subscribe to it at once. The first copy of an
// insert-only table waits for all open transactions, and then writes its logical message. When that message arrives,
// the source reconnects and subscribes to both publications.

// lacksInserts reports whether t belongs to the publication for insert-only tables, but the replication stream does not
// subscribe to that publication yet.
func (cp *copier) lacksInserts(t *table) bool {
	return t.seen.InsertOnly && cp.progress.position.Origin.Inserts != cp.publications.Inserts().OID
}

// addInserts subscribes to the publication for insert-only tables. It stores the position just after the copy's logical
// message, and makes the source reconnect.
func (cp *copier) addInserts() error {
	both := *cp.progress.position.Origin
	both.Inserts = cp.publications.Inserts().OID
	cp.progress.position.Origin, cp.progress.position.Changes = &both, cp.tx.changes
	return cp.progress.reconnect()
}
