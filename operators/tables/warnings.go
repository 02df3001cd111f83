package tables

import "slices"

// The warnings about records of a table. Each takes the name of the topic.
const (
	doubtfulDeletion = `topic %q: a deletion matches no row, and may be meant for a row whose record had no key or ` +
		`another one; give a deletion the same key as the records of its row`
	sharedRecordKey = `topic %q: records with the same key have different values of "key", so they count as different ` +
		`rows; if a record replaces the one before of its key, name the fields of that key in "key"`
	keylessWithdrawal = `topic %q: records with "withdrawn": true count as rows; if another query writes them, give its ` +
		`sink a "key", or leave them out here with "filter": "!(withdrawn ?? false)"`
	storedPlaceholder = `topic %q: an earlier release has stored Debezium's placeholder for unchanged values in some rows; ` +
		`take a new snapshot of the table to get their values`
	untimedDeletion = `topic %q: a deletion has no event time, so it counts from its append time on, and rows with ` +
		`earlier event times are still joined to the deleted row; a producer can give the record an earlier timestamp`
)

// warnings is a short list of different warnings.
type warnings []string

// maxWarnings leaves room for the other warnings of the query.
const maxWarnings = 6

func (w *warnings) add(text string) {
	if len(*w) < maxWarnings && !slices.Contains(*w, text) {
		*w = append(*w, text)
	}
}

// Warnings implements dataflow.Warner.
func (t *Table) Warnings() []string { return t.warnings }
