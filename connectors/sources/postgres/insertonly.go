package postgres

// Postgres refuses to update or delete the rows of a table without a replica identity if a publication has these
// operations for it. So a source puts such tables into a second publication, which has only inserts and truncations.
//
// Before version 18, a stream fails if it names a publication that is newer than a change which it decodes. If the slot
// is older than the second publication, the first copy that needs it therefore waits for all open transactions before
// it writes its message. When that has arrived, the run connects again and names both.

// lacksInserts reports whether a table is in the second publication, and the stream does not name that.
func (cp *copier) lacksInserts(t *table) bool {
	return t.seen.InsertOnly && cp.progress.position.Origin.Inserts != cp.publications.Inserts().OID
}

// addInserts ends the run at the message of a copy, so that the next one also reads the second publication.
func (cp *copier) addInserts() error {
	both := *cp.progress.position.Origin
	both.Inserts = cp.publications.Inserts().OID
	cp.progress.position.Origin, cp.progress.position.Changes = &both, cp.tx.changes
	return cp.progress.reconnect()
}
