package statements

import (
	"context"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/queries/results/snapshot"
	"leat/queries/sql"
)

// keySet has record keys of the table that a statement changes. The zero value is empty.
type keySet struct {
	keys map[string]bool
	// ambiguous means that a key has several notations, so that only a scan is sure to find its row.
	ambiguous bool
}

// addKey adds the key of a row of SQL values to a set, and returns it.
func (w *writer) addKey(to *keySet, row []codecs.Value) (key string, _ error) {
	cells, err := w.encode.Convert(row)
	if err != nil {
		return "", err
	}
	if to.keys == nil {
		to.keys = map[string]bool{}
	}
	key = string(w.table.RecordKey(cells))
	to.keys[key], to.ambiguous = true, to.ambiguous || !snapshot.HasOneKey(w.table, cells)
	return key, nil
}

// eachPresent calls take for each row of the table that has a key of a set. The row is valid during the call. It has
// the values of some columns, which include those of the key. Conflicts are with the newest rows, so it reads these
// even in a transaction with a moment.
func (w *writer) eachPresent(
	ctx context.Context, of keySet, columns []string, take func(key string, row []codecs.Value) error,
) error {
	if len(of.keys) == 0 {
		return nil
	}
	if w.keptMoment() != nil {
		if err := w.noteKeptBasis(ctx); err != nil {
			return err
		}
		w.readsNewest = true
		defer func() { w.readsNewest = false }()
	}
	q, err := w.bind(ctx, sql.TableRows(w.name, columns), nil)
	if err != nil {
		return err
	}
	if !of.ambiguous {
		for key := range of.keys {
			q.keys = append(q.keys, []byte(key))
		}
	}
	selected := w.byName(columns)
	filter := func(values []codecs.Value) error {
		cells, err := w.encode.Convert(selected.set(values))
		if err != nil {
			return err
		}
		if key := string(w.table.RecordKey(cells)); of.keys[key] {
			return take(key, selected.row)
		}
		return nil
	}
	return w.read(ctx, q, filter)
}

// checkKey notes a key for the warning, among the rows that the statement changes or proposes. Any of them may collide
// with a stored one, as 'b' does with 'b ', so each counts. One that is ambiguous by itself is the better example.
func (w *writer) checkKey(cells []codecs.Value) {
	if w.checksKeys && (w.ambiguous == nil || w.table.HasAmbiguousKey(cells)) {
		w.ambiguous = w.table.RecordKey(cells)
	}
}

func (w *writer) warnOfAmbiguousKey() {
	if w.ambiguous != nil {
		w.warn(fmt.Sprintf("the key %q may be ambiguous in the records of %q, so a row may be lost at compaction or "+
			"stored twice; copy the rows to a new table with INSERT … SELECT",
			shownKey(string(w.ambiguous)), w.table.Name))
	}
}

// noteRepeatedKeys is for a COPY that may replace rows. It notes those of its own that replace each other.
func (w *writer) noteRepeatedKeys() {
	if count, example := w.records.Repeated(); count > 0 {
		w.replaced = fmt.Sprintf("%s by later rows of the statement with the same key, such as %s; "+
			"check the PRIMARY KEY of %q", rowsReplaced(count), shownKey(string(example.Key)), w.table.Name)
	}
}

func rowsReplaced(count int) string {
	if count == 1 {
		return "1 row was replaced"
	}
	return usertext.Thousands(int64(count)) + " rows were replaced"
}

// shownKey shortens a record key for a message.
func shownKey(key string) string {
	const maxBytes = 100
	return fault.Clip(key, maxBytes)
}

// keyBytes returns the memory for a key that is in two maps.
func keyBytes(key string) int {
	const entryBytes = 48
	return 2 * (len(key) + entryBytes)
}
