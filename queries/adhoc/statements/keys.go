package statements

import (
	"context"
	"fmt"
	"maps"
	"slices"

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
// the values of some columns, which include those of the key.
func (w *writer) eachPresent(
	ctx context.Context, of keySet, columns []string, take func(key string, row []codecs.Value) error,
) error {
	return w.eachPresentAt(ctx, nil, of, columns, take)
}

// eachPresentAt is like eachPresent, but reads at a moment of the transaction unless kept is nil.
func (w *writer) eachPresentAt(
	ctx context.Context, kept *snapshot.Kept, of keySet, columns []string, take func(string, []codecs.Value) error,
) error {
	if len(of.keys) == 0 {
		return nil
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
	if kept != nil {
		return w.readAt(ctx, kept, q, filter)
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

// noteRepeatedKeys is for a statement that only adds rows. It notes those that replace each other.
func (w *writer) noteRepeatedKeys() {
	if count, key := w.records.Repeated(); count > 0 {
		w.replaced = fmt.Sprintf("%s by later rows of the statement with the same key, such as %s; "+
			"check the PRIMARY KEY of %q", rowsReplaced(count), shownKey(string(key)), w.table.Name)
	}
}

// noteReplacedRows notes the rows that an UPDATE does not change, but whose keys it gives to others.
func (w *writer) noteReplacedRows(ctx context.Context, given keySet) error {
	maps.DeleteFunc(given.keys, func(key string, _ bool) bool { return w.seen[key] })
	var replaced []string
	err := w.eachPresent(ctx, given, w.table.Key, func(key string, _ []codecs.Value) error {
		replaced = append(replaced, key)
		return nil
	})
	if replaced != nil {
		w.warns = true
		w.replaced = fmt.Sprintf("%s by updated rows that got the same key, such as %s",
			rowsReplaced(len(replaced)), shownKey(slices.Min(replaced)))
	}
	return err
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
