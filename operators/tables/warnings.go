package tables

import (
	"fmt"
	"slices"

	"leat/codecs"
)

// The warnings about records of a table. Each takes the name of the topic.
const (
	unmatchedDeletion = `topic %q: a deletion matches no row, and may be meant for a row that stays, because the key of ` +
		`its record does not tell which one; give a deletion the same key as the records of its row, and each row its own, ` +
		`or make "key" the primary key`
	sharedRecordKey = `topic %q: records with the same key have different values of "key", so they count as different ` +
		`rows; if a record replaces the one before of its key, name the fields of that key in "key"`
	keylessWithdrawal = `topic %q: records with "withdrawn": true count as rows; if another query writes them, give its ` +
		`sink a "key", or leave them out here with "filter": "!(withdrawn ?? false)"`
	outdatedValue = `topic %q: Debezium left out the unchanged value of %s, and compaction has removed records that the ` +
		`query had not read, so a row may have kept an outdated value; take a new snapshot of the table, and set its ` +
		`REPLICA IDENTITY to FULL to get such values every time`
	storedPlaceholder = `topic %q: an earlier release has stored Debezium's placeholder for unchanged values in some rows; ` +
		`take a new snapshot of the table to get their values`
	unknownBeforeJoin = `topic %q: Debezium left out the unchanged value of %s, so it is null for "on" and for the ` +
		`"filter" and "event_time" of this source; test it in the "filter" of the join, which has the earlier value, or set ` +
		`the table's REPLICA IDENTITY to FULL`
	outdatedKeys = `topic %q: its key schemas were registered for other topics first, and for this one only after the ` +
		`query was created, so keys of different schemas may be matched wrongly; rebuild the query`
	mixedKeyFields = `topic %q: the versions of its key schema have different fields, so a record does not replace the ` +
		`row of an equal key in another version; name the fields that identify a row in the "key" of "table"`
	untimedDeletion = `topic %q: a deletion has no event time, so it counts from its append time on, and rows with ` +
		`earlier event times are still joined to the deleted row; a producer can give the record an earlier timestamp`
)

// UnknownValue returns the warning about a column for which Debezium has sent a placeholder, and whose value is
// unknown.
func UnknownValue(topic string, column codecs.Path) string {
	return fmt.Sprintf(`topic %q: Debezium left out the unchanged value of %s, and the query has no earlier row with it, `+
		`so it is null; take a new snapshot of the table, and set its REPLICA IDENTITY to FULL to get such values every time`,
		topic, column)
}

// warnings is a short list of different warnings.
type warnings []string

// maxWarnings leaves room for the other warnings of the query.
const maxWarnings = 6

func (w *warnings) add(text string) {
	if len(*w) < maxWarnings && !slices.Contains(*w, text) {
		*w = append(*w, text)
	}
}

func (w *warnings) addUnknown(topic string, columns []codecs.Path) {
	for _, column := range columns {
		w.add(UnknownValue(topic, column))
	}
}

// Warnings implements dataflow.Warner. The pending ones are those that held at the last Flush.
func (t *Table) Warnings() (lasting, pending []string) {
	if t.outdated.Load() {
		t.warnings.add(fmt.Sprintf(outdatedKeys, t.Topic))
	}
	if t.mixedKeys.Load() {
		t.warnings.add(fmt.Sprintf(mixedKeyFields, t.Topic))
	}
	return t.warnings, t.unknown
}

// noteOutdated is called by any worker whose reader has begun a batch.
func (t *Table) noteOutdated(r *reader) {
	if r.keys.Outdated() {
		t.outdated.Store(true)
	}
	if t.ByRecord && r.keys.MixesFields() {
		t.mixedKeys.Store(true)
	}
}
