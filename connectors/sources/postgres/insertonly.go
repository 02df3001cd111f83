package postgres

// Insert-only tables are in a second publication, see publications.Publication.
//
// Before Postgres 18, a stream fails if it subscribes to a publication that is newer than a change that it decodes. So
// if the slot is older than the second publication, the first copy that needs it waits for all open transactions before
// it writes its logical message. When that message arrives, the run reconnects and subscribes to both.

// lacksInserts reports whether t is in the second publication, and the stream does not subscribe to that yet.
func (cp *copier) lacksInserts(t *table) bool {
	return t.seen.InsertOnly && cp.progress.position.Origin.Inserts != cp.publications.Inserts().OID
}

// addInserts stores the position of the copy's logical message and reconnects, with both publications.
func (cp *copier) addInserts() error {
	both := *cp.progress.position.Origin
	both.Inserts = cp.publications.Inserts().OID
	cp.progress.position.Origin, cp.progress.position.Changes = &both, cp.tx.changes
	return cp.progress.reconnect()
}
