package statements

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"

	"leat/codecs"
	"leat/codecs/exact"
	"leat/internal/usertext"
	"leat/queries/results/snapshot"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// A write in a transaction that has a moment must not overwrite another client's change. So each attempt compares the
// newest rows of its keys with those that the transaction expects: what it has last written itself, or else the rows at
// its first moment. The newest rows are read through the attempt, so they still hold at the commit.

// maxOwnRows limits the written rows that a transaction remembers, to about 5 MiB.
const maxOwnRows = 100_000

// digest is a hash of a key, a row or a list of columns. That of a missing row is 0.
type digest uint64

func digestOf(data []byte) digest {
	h := fnv.New64a()
	h.Write(data)
	return digest(h.Sum64() | 1)
}

// rowID identifies a row among all tables.
type rowID struct {
	topic uint64
	key   digest
}

// ownRow is a row as its transaction has written it. It can only be compared with rows of the same columns.
type ownRow struct{ columns, row digest }

// overwrites has the rows that an attempt has to check. It is zero if there is no check.
type overwrites struct {
	keys keySet
	// sought has the keys that an UPDATE or a DELETE has looked up among the newest rows. They may have been deleted.
	sought  map[string]bool
	written map[string]digest
	// unchecked says why a part of the check is missing; "" if none is.
	unchecked string
}

func newOverwrites() overwrites {
	return overwrites{keys: keySet{keys: map[string]bool{}}, sought: map[string]bool{}, written: map[string]digest{}}
}

// errConflict stands for writer.conflict. It has no SQLSTATE, so that the statement does not run again.
var errConflict = errors.New("the transaction has to begin again")

// errUnchecked means that a moment is lost, and that the write continues without it.
var errUnchecked = errors.New("the moment of the transaction is lost")

// checksOverwrites is false for a table that the client cannot have read.
func (w *writer) checksOverwrites() bool {
	return w.Transaction != nil && w.table.Key != nil && w.Transaction.first.IsChosen() &&
		w.Guard.Allows(Read, w.table.Name) && w.Guard.Allows(Read, w.table.Topic)
}

// watch adds the key of an encoded row to those that are checked.
func (w *writer) watch(key []byte, cells []codecs.Value) {
	if set := &w.overwrites.keys; set.keys != nil {
		set.keys[string(key)] = true
		set.ambiguous = set.ambiguous || !snapshot.HasOneKey(w.table, cells)
	}
}

// noteWritten notes a record of the attempt. value is nil for a deletion, which a row with the same key overrides.
func (w *writer) noteWritten(key, value []byte) error {
	written := w.overwrites.written
	if _, known := written[string(key)]; written == nil || known && value == nil {
		return nil
	}
	written[string(key)] = 0
	if value != nil {
		row, err := w.decode(value)
		if err != nil {
			return err
		}
		written[string(key)] = w.rowDigest(row)
	}
	return w.held.add(2 * keyBytes(string(key)))
}

func (w *writer) rowDigest(row []codecs.Value) digest {
	var text []byte
	for i, c := range w.table.Columns {
		if v := row[i]; !v.IsNull() {
			if c.Type.Base == sqltype.JSONB { // see upsert.conflictRow
				v = exact.Numbers(v)
			}
			text = codecs.AppendJSONString(text, c.Type.Format(v))
		}
		text = append(text, ',')
	}
	return digestOf(text)
}

func (w *writer) columnsDigest() digest {
	return digestOf(fmt.Append(nil, columnNames(w.table.Columns), typesOf(w.table.Columns)))
}

// readChanged is like read for the SELECT of an UPDATE or a DELETE. It finds the rows that a SELECT of the transaction
// would.
func (w *writer) readChanged(ctx context.Context, q bound, take func([]codecs.Value) error) error {
	o := &w.overwrites
	if o.written == nil || w.truncates {
		return w.read(ctx, q, take)
	}
	if kept := w.Transaction.current(); kept.IsChosen() {
		if err := w.readAt(ctx, kept, q, take); !errors.Is(err, errUnchecked) {
			return err
		}
	}
	for _, t := range q.tables() {
		if keys, ok := t.NeededKeys(); ok && t.Name == w.table.Name {
			for _, key := range keys {
				o.keys.keys[string(key)], o.sought[string(key)] = true, true
			}
		}
	}
	return w.read(ctx, q, take)
}

// readAt runs a SELECT at a moment of the transaction. Another attempt cannot bring back a moment that is lost, so the
// transaction has to begin again. If that would repeat earlier writes, the error is errUnchecked instead.
func (w *writer) readAt(ctx context.Context, kept *snapshot.Kept, q bound, take func([]codecs.Value) error) error {
	w.readsAt = kept
	defer func() { w.readsAt = nil }()
	taken := false
	_, err := w.rows(ctx, q, func(row []codecs.Value) error {
		taken = true
		return take(row)
	})
	switch {
	case !hasState(err, sqlstate.SerializationFailure):
		return err
	case !w.Transaction.wrote || taken:
		return w.failTransaction(*sqlstate.As(err))
	}
	w.overwrites.unchecked = sqlstate.As(err).Message
	return errUnchecked
}

// digestsAt returns those of the rows with some keys at a moment, or of the newest rows if kept is nil.
func (w *writer) digestsAt(ctx context.Context, kept *snapshot.Kept, of keySet) (map[string]digest, error) {
	digests := map[string]digest{}
	err := w.eachPresentAt(ctx, kept, of, columnNames(w.table.Columns), func(key string, row []codecs.Value) error {
		digests[key] = w.rowDigest(row)
		return nil
	})
	return digests, err
}

// checkOverwrites returns errConflict if another client has changed a row of the attempt.
func (w *writer) checkOverwrites(ctx context.Context) error {
	t, o := w.Transaction, &w.overwrites
	if len(o.keys.keys) == 0 || w.truncates {
		return nil
	}
	newest, err := w.digestsAt(ctx, nil, o.keys)
	if err != nil {
		return err
	}
	maps.DeleteFunc(o.keys.keys, func(key string, _ bool) bool { // a new row overwrites nothing
		return newest[key] == 0 && !w.seen[key] && !o.sought[key]
	})
	if t.later.IsChosen() {
		if err := w.compareAt(ctx, &t.later, o.keys, newest); err != nil {
			return err
		}
	}
	columns := w.columnsDigest()
	for key := range o.keys.keys {
		if own, ok := t.written[rowID{w.topic.ID, digestOf([]byte(key))}]; ok {
			if own.columns == columns && own.row != newest[key] {
				return w.failConcurrent(key, newest[key])
			}
			delete(o.keys.keys, key)
		}
	}
	if t.dropped[w.table.Name] {
		return nil
	}
	return w.compareAt(ctx, &t.first, o.keys, newest)
}

func (w *writer) compareAt(ctx context.Context, kept *snapshot.Kept, of keySet, newest map[string]digest) error {
	expected, err := w.digestsAt(ctx, kept, of)
	if errors.Is(err, errUnchecked) {
		return nil
	}
	if err != nil {
		return err
	}
	for key := range of.keys {
		if expected[key] != newest[key] {
			return w.failConcurrent(key, newest[key])
		}
	}
	return nil
}

func (w *writer) failConcurrent(key string, newest digest) error {
	change := "update"
	if newest == 0 {
		change = "delete"
	}
	return w.failTransaction(*sqlstate.Errorf(sqlstate.SerializationFailure,
		"could not serialize access due to concurrent %s of the row %s in %q", change, shownKey(key), w.table.Name).
		WithHint("Begin the transaction again."))
}

func (w *writer) failTransaction(e sqlstate.Error) error {
	if w.Transaction.wrote { // many drivers show nothing but the message
		e.Message += "; the earlier writes of the transaction have been stored, and are not rolled back"
		e.Hint = "Repeating the whole transaction would repeat those writes."
	}
	w.conflict = &e
	return errConflict
}

// rememberWritten follows the commit.
func (w *writer) rememberWritten() {
	t, written := w.Transaction, w.overwrites.written
	if len(written) == 0 {
		return
	}
	if why := w.overwrites.unchecked; why != "" {
		w.warn("the write may have overwritten a concurrent change: " + why)
	}
	if len(t.written)+len(written) > maxOwnRows {
		t.releaseAll()
		w.warn(fmt.Sprintf("the transaction has written more than %s rows, so its further writes are only checked "+
			"against changes that follow its next SELECT", usertext.Thousands(maxOwnRows)))
		return
	}
	if t.written == nil {
		t.written = map[rowID]ownRow{}
	}
	columns := w.columnsDigest()
	for key, row := range written {
		t.written[rowID{w.topic.ID, digestOf([]byte(key))}] = ownRow{columns, row}
	}
}
