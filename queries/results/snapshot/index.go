package snapshot

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/log"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/spec/sqltable"
)

// A table with a key is a topic, in which only a scan finds the newest record of a key. So the first statement makes an
// index in memory, and each later one adds the records since. The operator of tables knows many ways to replace and
// delete a row. An index knows only those of sources and of INSERT, UPDATE and DELETE. If a topic has another record,
// its index is given up, and the table is scanned.

const (
	// indexedKeyBytes is roughly the memory for one key.
	indexedKeyBytes = 48
	// minIndexKeys is what an index counts as at least, which limits their number.
	minIndexKeys = 1000
)

// indexes has the indexes of a node.
type indexes struct {
	most int // keys of all indexes together

	mu  sync.Mutex
	all []*index // the one that was used last comes last
}

// index has the place of the newest record of each key of a table.
type index struct {
	name string    // of the topic and of all that determines the keys
	size int       // guarded by indexes.mu
	used time.Time // likewise
	seed maphash.Seed
	// keptChanges is the number of changes that each undoLog keeps at least.
	keptChanges int

	lock      *semaphore.Weighted // guards the fields below
	places    map[uint64]place    // by the hash of a key; nil if the index has been given up
	present   []offsetSet         // by partition: the offsets in places, except those of deletions
	next      []log.Offset        // by partition: the records before it have been added
	undo      []undoLog           // by partition
	keys      keyReader
	buf       []byte
	checkSeed maphash.Seed
}

type place struct {
	offset    log.Offset
	check     uint32 // a second hash, which detects keys with the same first one
	partition uint16
	deleted   bool
}

func (s *indexes) get(t Table, topic *frozenTopic) *index {
	name := fmt.Sprint(topic.ID, topic.Partitions, t.Kind, t.Option("time_zone"), t.Option("event_time_unit"))
	if t.HasLines() {
		name += fmt.Sprintf(" %q %q %q", t.Option("format"), t.Option("delimiter"), t.Stored().ColumnNames())
	}
	for _, column := range t.keyColumns() {
		name += fmt.Sprintf(" %d %q %s", column, t.Columns[column].Path(), t.Columns[column].Type)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := slices.IndexFunc(s.all, func(x *index) bool { return x.name == name }); at >= 0 {
		x := s.all[at]
		s.all = append(slices.Delete(s.all, at, at+1), x)
		return x
	}
	x := &index{
		name: name, seed: maphash.MakeSeed(), checkSeed: maphash.MakeSeed(), lock: semaphore.NewWeighted(1),
		places: map[uint64]place{}, next: make([]log.Offset, topic.Partitions), keys: newKeyReader(t),
		undo:        make([]undoLog, topic.Partitions),
		keptChanges: max(1, min(undoneChanges, s.most/16)/int(topic.Partitions)),
	}
	for range topic.Partitions {
		x.present = append(x.present, offsetSet{})
	}
	s.all = append(s.all, x)
	return x
}

// fit drops the indexes that have not been used for longest, so that one which has grown has room.
func (s *indexes) fit(grown *index) {
	if grown.weight() > s.most {
		grown.giveUp()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	grown.size, grown.used = max(grown.weight(), minIndexKeys), time.Now()
	total := 0
	for _, x := range s.all {
		total += x.size
	}
	s.all = slices.DeleteFunc(s.all, func(x *index) bool {
		drop := total > s.most && x != grown
		if drop {
			total -= x.size
		}
		return drop
	})
}

// lookup adds the records that some keys have at the ends of a topic. found is false if the index cannot tell.
func (s *indexes) lookup(
	ctx context.Context, from bus.TopicReader, t Table, topic *frozenTopic, keys [][]byte, to *Found,
) (found bool, err error) {
	err = s.use(ctx, from, t, topic, func(x *index) (err error) {
		from := topic.readThrough(from)
		found = x.reaches(topic)
		for i := 0; i < len(keys) && found && err == nil; i++ {
			found, err = x.addRow(to, from, topic, keys[i])
		}
		return err
	})
	return found, err
}

// readThrough returns topics whose reads notice a compaction that has removed records which the snapshot needs.
func (t *frozenTopic) readThrough(from bus.TopicReader) bus.TopicReader {
	return &topics{TopicReader: from, frozen: map[string]*frozenTopic{t.Name: t}}
}

// use advances the index of a table to the ends of a topic, and calls do while no other statement uses it.
func (s *indexes) use(
	ctx context.Context, from bus.TopicReader, t Table, topic *frozenTopic, do func(*index) error,
) (err error) {
	x := s.get(t, topic)
	if err := x.lock.Acquire(ctx, 1); err != nil {
		return err
	}
	defer x.lock.Release(1)
	defer s.fit(x)
	from = topic.readThrough(from)
	for p, at := range topic.partitions {
		if x.next[p] > 0 && x.next[p] < at.Deletions { // it has missed deletions
			x.forget()
		}
	}
	for p, at := range topic.partitions {
		for x.next[p] = max(x.next[p], at.First); x.next[p] < at.Next && x.places != nil && err == nil; s.fit(x) {
			if err = ctx.Err(); err == nil {
				err = x.advance(from, topic.Name, int32(p), at.Next)
			}
		}
	}
	if err == nil {
		err = do(x)
	}
	return explainDeleted(err)
}

// weight returns the memory of the index, in units of indexedKeyBytes. A word of present takes about half of that.
func (x *index) weight() int {
	words, changes := 0, 0
	for p, set := range x.present {
		words, changes = words+len(set), changes+len(x.undo[p].changes)
	}
	return len(x.places) + words/2 + changes
}

// forget makes the index begin again with the first records.
func (x *index) forget() {
	clear(x.places)
	clear(x.next)
	clear(x.undo)
	for _, set := range x.present {
		clear(set)
	}
}

// giveUp frees the memory of an index that cannot be used.
func (x *index) giveUp() { x.places, x.present, x.undo = nil, nil, nil }

func (x *index) hashes(key []byte) (hash uint64, check uint32) {
	return maphash.Bytes(x.seed, key), uint32(maphash.Bytes(x.checkSeed, key))
}

// advance adds the next records of a partition that are before end.
func (x *index) advance(from bus.TopicReader, topic string, p int32, end log.Offset) error {
	frames, err := from.Read(topic, p, x.next[p], output.ReadBytes, x.buf)
	if err != nil {
		return err
	}
	x.buf = frames.Bytes()
	records := frames.Records(x.next[p])
	for r, ok := records.Next(); ok && r.Offset < end; r, ok = records.Next() {
		key, regular := x.keys.of(&r)
		hash, check := x.hashes(key)
		now := place{r.Offset, check, uint16(p), len(r.Value) == 0}
		before, known := x.places[hash]
		if !regular || known && (before.check != check || before.partition != now.partition) ||
			!known && now.deleted && !x.keys.isCanonical(key) {
			x.giveUp()
			return nil
		}
		x.places[hash] = now
		x.undo[p].add(indexChange{hash, r.Offset, before, known}, x.keptChanges)
		if known && !before.deleted {
			x.present[p].remove(before.offset)
		}
		if !now.deleted {
			x.present[p].add(now.offset)
		}
		if now.deleted && !known {
			delete(x.places, hash)
		}
	}
	if err := records.Err(); err != nil {
		return err
	}
	x.next[p] = max(x.next[p], min(end, frames.Next()))
	return nil
}

// find returns the place of the row that a key has at the ends of a topic, which the index reaches.
func (x *index) find(key []byte, topic *frozenTopic) (_ place, exists bool) {
	hash, check := x.hashes(key)
	at, exists := x.placeAt(hash, topic)
	return at, exists && at.check == check && !at.deleted && at.offset >= topic.partitions[at.partition].First
}

// addRow adds the record of a key, if it has one. known is false if the index cannot tell.
func (x *index) addRow(to *Found, from bus.TopicReader, topic *frozenTopic, key []byte) (known bool, _ error) {
	at, exists := x.find(key, topic)
	if !exists {
		return true, nil
	}
	frames, err := from.Read(topic.Name, int32(at.partition), at.offset, 1, x.buf)
	if err != nil {
		return false, err
	}
	x.buf = frames.Bytes()
	records := frames.Records(at.offset)
	r, ok := records.Next()
	to.Add(r.Key, r.Value)
	to.positions = append(to.positions, position{int32(at.partition), at.offset})
	return ok && r.Offset == at.offset && len(to.Bytes) <= maxLookupBytes, records.Err()
}

// keyReader finds the keys of the records of a table.
type keyReader struct {
	table   *sqltable.Definition
	columns []int
	paths   []codecs.Path
	decoder codecs.Decoder // of paths, and then of the members that mark a deletion
	cells   codecs.Columns
	row     []codecs.Value
}

func newKeyReader(t Table) keyReader {
	k := keyReader{table: t.Definition, columns: t.keyColumns(), row: make([]codecs.Value, len(t.Columns))}
	for _, column := range k.columns {
		k.paths = append(k.paths, t.Columns[column].Path())
	}
	k.decoder = t.Decoder(append(slices.Clip(k.paths),
		codecs.MemberPath(debezium.DeletedMember), codecs.MemberPath(operators.WithdrawnMember)))
	return k
}

// of returns the key that Definition.RecordKey gives the row of a record. regular is false if the record has another
// key, or does anything but set or delete a whole row.
func (k *keyReader) of(r *log.Record) (key []byte, regular bool) {
	if len(r.Value) == 0 {
		return r.Key, true
	}
	key, regular = k.ofRow(r.Value)
	return key, regular && (r.Key == nil || bytes.Equal(key, r.Key)) &&
		(k.table.Kind == sqltable.Source || !debezium.MayHaveUnchanged(r.Value))
}

func (k *keyReader) ofRow(row []byte) (key []byte, ok bool) {
	k.decoder.Decode([][]byte{row}, &k.cells) // all cells of a record that cannot be decoded are null
	for i := range k.cells.Cols {
		v, inKey := k.cells.Cols[i].Value(0), i < len(k.columns)
		if v.IsNull() == inKey {
			return nil, false
		} else if inKey {
			k.row[k.columns[i]] = v
		}
	}
	return k.table.RecordKey(k.row), true
}

// isCanonical reports whether a key is spelled as Definition.RecordKey does, so that it stands for no other key.
func (k *keyReader) isCanonical(key []byte) bool {
	return slices.ContainsFunc(k.readings(key), func(own []byte) bool { return bytes.Equal(own, key) })
}

// readings returns the keys of the rows for which a record key may stand, the likeliest first.
func (k *keyReader) readings(key []byte) (keys [][]byte) {
	readings, _ := recordkey.Parse(string(key)).AppendReadings(nil, k.paths)
	for values := range slices.Chunk(readings, len(k.paths)) {
		row := []byte{'{'}
		for i, v := range values {
			row = append(codecs.AppendJSON(append(codecs.AppendJSONString(row, k.paths[i].Steps()[0].Member), ':'), v), ',')
		}
		row[len(row)-1] = '}'
		if own, ok := k.ofRow(row); ok {
			keys = append(keys, own)
		}
	}
	return keys
}
