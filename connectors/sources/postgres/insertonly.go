package postgres

// Postgres refuses to update or delete the rows of a table without a replica identity if a publication has these
// operations for it. So a source puts such tables into a second publication, which has only inserts and truncations.
//
// Before version 18, a stream fails if it names a publication that is newer than a change which it decodes. If the slot
// is older than the second publication, the first copy that needs it therefore waits for all open transactions before
// it writes its message. When that has arrived, the run connects again and names both.

// streamed returns the publications that the stream has to name at r.position.
func (r *run) streamed() []string {
	if r.position.Origin.Inserts == 0 {
		return []string{r.publications.Name()}
	}
	return []string{r.publications.Name(), r.publications.Inserts().Name}
}

// lacksInserts reports whether a table is in the second publication, and the stream does not name that.
func (r *run) lacksInserts(t *table) bool {
	return t.seen.InsertOnly && r.position.Origin.Inserts != r.publications.Inserts().OID
}

// addInserts ends the run at the message of a copy, so that the next one also reads the second publication.
func (r *run) addInserts() error {
	both := *r.position.Origin
	both.Inserts = r.publications.Inserts().OID
	r.position.Origin, r.position.Changes = &both, r.transaction.changes
	return r.reconnect()
}

// reviewModifications copies an insert-only table again if rows have been updated or deleted since its copy began.
// It is not called during a copy, because frequent updates would keep that from ending.
func (r *run) reviewModifications(t *table) {
	switch was, now := &t.detail.Shape.Modifications, t.seen.Modifications; {
	case now < *was: // the statistics have been reset, or a partition is gone
		*was = now
		t.describe(nil)
	case now > *was:
		r.copyAgain(t, t.modified())
	}
}

// modified returns the reason for a copy of an insert-only table whose rows have changed.
func (t *table) modified() string {
	return `rows have been updated or deleted although the table is declared "insert_only". To follow such changes ` +
		"without a copy, remove that declaration after its owner has set the replica identity FULL on it and on any " +
		"partitions: ALTER TABLE " + t.seen.Name + " REPLICA IDENTITY FULL;"
}
