package tables

import (
	"bytes"
	"fmt"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// Seeder fills a Table with the rows of a table in another version of the query, which has the same topic and key. The
// rows become changes that have not been emitted, so the operators after the table compute their state from them.
//
// The caller calls Clear until it is done, replays the logs of the other table's state, and calls Rekey until it is
// done. The table must neither process records nor emit meanwhile. The state may be saved and evicted between any two
// calls, and the methods panic as those of package keyed do.
type Seeder struct {
	table *Table
	from  []int // for each decoded column, its index in the cells of the other table
	loose bool

	walk      keyed.Walk
	cleared   bool // Clear has walked the rows
	misplaced bool // a row may have another key than it had in the other table
}

// Indexes in the result of Table.Spaces.
const rowsSpace, summarySpace, carryoversSpace = 0, 1, 6

// NewSeeder returns a Seeder for t. from has the index of each decoded column in the rows of the other table.
// loose says that these rows may have loose aliases, see loosealiases.go.
func (t *Table) NewSeeder(from []int, loose bool) *Seeder {
	t.truncations, t.omissions, t.looseBefore = nil, nil, 0
	return &Seeder{table: t, from: from, loose: loose}
}

// Clear deletes some of what an interrupted Seeder has left, and reports whether that was all.
func (s *Seeder) Clear() (done bool, _ error) {
	t := s.table
	if !s.cleared {
		s.cleared = t.rows.Walk(&s.walk, maxEntries, func(e keyed.Entry) { s.drop(e.Key) })
		return false, nil
	}
	remove := func(e keyed.Entry) { t.carryovers.set(string(e.Key), nil) }
	return t.carryovers.byName.Walk(&s.walk, maxEntries, remove), nil
}

// drop replaces the row of a key by a tombstone that is older than any record. It cannot be removed at once, because
// the queue of changes refers to it.
func (s *Seeder) drop(key []byte) {
	if old, known := s.table.lookup(key); known {
		s.table.put(key, &old, version{})
	}
}

// AddKeyed applies an entry of a space of the other table. The indexes and the queue follow from the rows.
func (s *Seeder) AddKeyed(space int, key, value []byte, deleted bool) error {
	switch {
	case space == rowsSpace && deleted:
		s.drop(key)
	case space == rowsSpace:
		var v version
		v.read(key, value)
		return s.addRow(key, v)
	case space == summarySpace:
		s.addSummary(string(key), value)
	case space == carryoversSpace:
		return s.addCarryover(key, value)
	}
	return nil
}

func (s *Seeder) addSummary(key string, value []byte) {
	t := s.table
	if key != countsKey {
		t.readSummary(key, value)
		return
	}
	r := entry.Reader{Src: value}
	for _, count := range t.counts(nil) {
		n := r.Uvarint()
		if count == &t.passes { // the others follow from the rows
			t.passes = n
		}
	}
}

func (s *Seeder) addRow(key []byte, v version) (err error) {
	t := s.table
	if len(v.cells) > 0 {
		if v.cells, err = s.convert(v.cells); err != nil {
			return err
		}
		s.misplaced = s.misplaced || !bytes.Equal(t.key, key)
	}
	if t.ByRecord && !t.OfSource {
		if text, _, err := codecs.DecodeKey(key); err == nil && text.Kind == codecs.String {
			written := []byte(text.Str)
			if err := t.reader.keys.Prepare(t.reader.stopped, [][]byte{written}); err != nil {
				return err
			}
			v.alias = t.aliasFor(&record{key: t.reader.withDigits(t.reader.keys.Read(written))})
		}
	}
	if s.loose && len(v.alias) > 0 {
		t.looseBefore = max(t.looseBefore, v.place.t+1)
	}
	old, _ := t.lookup(key)
	t.put(key, &old, v)
	return nil
}

// addCarryover sets a carryover, or removes it if the value is empty.
func (s *Seeder) addCarryover(name, value []byte) (err error) {
	var h *carryover
	if len(value) > 0 {
		var ok bool
		if h, ok = readCarryover(value); !ok {
			return entry.ErrDamaged
		}
		if h.cells != nil {
			h.cells, err = s.convert(h.cells)
		}
	}
	if err == nil {
		s.table.carryovers.set(string(name), h)
	}
	return err
}

// convert returns the cells of a row of the other table with the columns of this one. It sets the table's key as
// computeKey does. Computed columns are not copied, because the other version may have computed other values.
func (s *Seeder) convert(cells []byte) ([]byte, error) {
	t, stored := s.table, valuesOf(cells)
	defer clear(t.values)
	for column, from := range s.from {
		if from >= len(stored) {
			return nil, entry.ErrDamaged
		}
		t.values[column] = stored[from]
	}
	s.computeKey()
	return t.appendCells(nil, t.values), nil
}

func (s *Seeder) computeKey() (reason string) {
	return s.table.computeKey(&record{Batch: &s.table.patched}, true)
}

// Rekey moves some of the rows whose keys are now computed differently, and reports whether those were all. That has to
// wait for the end of the logs, because a deletion there has only the former key.
func (s *Seeder) Rekey() (done bool, err error) {
	t := s.table
	defer clear(t.values)
	done = !s.misplaced || t.rows.Walk(&s.walk, maxEntries, func(e keyed.Entry) {
		v, _ := t.lookup(e.Key)
		if !t.exists(&v) {
			return
		}
		copy(t.values, valuesOf(v.cells))
		if reason := s.computeKey(); reason != "" {
			err = fmt.Errorf("a row of topic %q has no key: %s", t.Topic, reason)
		} else if !bytes.Equal(t.key, e.Key) {
			s.drop(e.Key)
			t.newest(t.key, v)
		}
	})
	return done, err
}
