package tables

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
)

// A record may change a row without telling how. A query that reads what it hides does not go on with a guess.

// unmatchedDeletion is the reason for refusing a deletion that is evidently meant for a row, but not for which.
const unmatchedDeletion = `the deletion matches no row, because the key of its record does not tell which one`

// refuseDeletion returns the error for such a deletion, or nil if the query wants it as a dead letter.
func (r *Records) refuseDeletion(b *dataflow.Batch, row int) error {
	if r.SkipsDeletions {
		return nil
	}
	return fault.New(fault.Unprocessable, "row_failed", `topic %q, offset %d: %s. Make "key" the fields of that key, or `+
		`go on without such deletions: add "on_error": {"topic": "rejected"}, or give a table in SQL bad_records = 'skip'`,
		r.Topic, b.Offsets[row], unmatchedDeletion)
}

// beginChecked is begin, and fails if one row may have several record keys that do not match. byRecord is as in Config.
func (r *reader) beginChecked(b *dataflow.Batch, byRecord bool) error {
	switch err := r.begin(b); {
	case err != nil:
		return err
	case byRecord && r.keys.MixesFields():
		return fault.New(fault.Unprocessable, "row_failed", `topic %q: the versions of its key schema have different `+
			`fields, so a record would not replace the row of another version. Name the fields that identify a row, as `+
			`in "table": {"key": "id"} or in the PRIMARY KEY of a table in SQL`, r.Topic)
	case r.keys.Outdated():
		return fault.New(fault.Unprocessable, "row_failed", `topic %q: its key schemas were registered for it only after `+
			`the query was created, so the keys of different schemas would not match. Rebuild the query`, r.Topic)
	}
	return nil
}

// UnknownValue returns the error for a column that Debezium has left out of a record, and whose value no later record
// can supply.
func UnknownValue(topic string, column codecs.Path) error {
	return fault.New(fault.Unprocessable, "row_failed", unknownValue+`. Take a new snapshot of the table, and read only `+
		`the records from there on. REPLICA IDENTITY FULL prevents this`, topic, column)
}

const unknownValue = `topic %q: Debezium left out the unchanged value of %s, and the query has no earlier record with it`

// Lacks implements dataflow.Lacker, for the rows as they were at the last Flush.
func (t *Table) Lacks() error {
	if t.unknown == nil {
		return nil
	}
	return fault.New(fault.Unavailable, "not_ready", unknownValue+`. It continues after a new snapshot of the table. `+
		`REPLICA IDENTITY FULL prevents this`, t.Topic, t.unknown[0])
}
