package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/node/localstore"
)

// IndexPrefix begins the name of the local store of a Writer, and the name of its source follows. The Writer deletes
// the store when it is closed, but a crash leaves it behind.
const IndexPrefix = "source-"

const (
	// recentBytes limits the memory for the records that the index does not have yet.
	recentBytes = 16 << 20
	// recentOverhead is about what an entry of a map takes besides its key and row.
	recentOverhead = 96
	readBytes      = 1 << 20
)

// index has the offset of the newest record of each key that is not deleted. It is on disk, and it is brought up to
// date from the topic of a table only when that table needs it. Most tables never do.
//
// A key of the store is the number of the table, in four bytes, followed by the key of the record.
type index struct {
	store       localstore.Store // nil until it is needed
	recentBytes int              // of TableWriter.recent in all tables
	key, buf    []byte

	multisetBytes int // of TableWriter.multiset in all tables
}

// Previous is the newest record of a key.
type Previous struct {
	Offset log.Offset
	Row    []byte // empty if the key is deleted or has never had a record
}

// Previous returns the newest record of a key, including those that are not stored yet. Its row is valid until the next
// call of a method of the Writer or its tables. The first call for a table reads its whole topic.
func (t *TableWriter) Previous(key []byte) (Previous, error) {
	if t.recent == nil {
		if err := t.updateIndex(); err != nil {
			return Previous{}, err
		}
		t.recent = map[string]Previous{}
		records := t.unmarked.Records(t.indexed, 0)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			t.recent[string(r.Key)] = Previous{r.Offset, bytes.Clone(r.Value)}
		}
	}
	if p, ok := t.recent[string(key)]; ok {
		return p, nil
	}
	x := &t.w.index
	var room [8]byte
	value, found, err := x.store.Get(room[:0], t.indexKey(key))
	if err != nil || !found {
		return Previous{}, err
	}
	return t.recordAt(log.Offset(binary.BigEndian.Uint64(value)))
}

// recordAt returns the record at an offset that the index has, or the zero value if its key has been deleted since.
func (t *TableWriter) recordAt(offset log.Offset) (Previous, error) {
	x := &t.w.index
	frames, err := t.w.config.Topics.Read(t.table.Topic, 0, offset, 1, x.buf)
	if err != nil {
		return Previous{}, fmt.Errorf("read %s at offset %d: %w", t.table.Topic, offset, err)
	}
	x.buf = frames.Bytes()
	records := frames.Records(offset)
	// If the record is gone, compaction has removed it together with a deletion that the index has never seen.
	if r, ok := records.Next(); ok && r.Offset == offset {
		return Previous{offset, r.Value}, nil
	}
	return Previous{}, records.Err()
}

// remember adds a record to t.recent. If that takes too much memory, all tables stop collecting their records.
func (t *TableWriter) remember(key, row []byte, offset log.Offset) {
	t.recent[string(key)] = Previous{offset, bytes.Clone(row)}
	x := &t.w.index
	if x.recentBytes += len(key) + len(row) + recentOverhead; x.recentBytes > recentBytes {
		for _, other := range t.w.tables {
			other.recent = nil
		}
		x.recentBytes = 0
	}
}

// DeleteBefore deletes the keys whose newest record is before an offset. It marks the changes so far and its own
// deletions with position, which has to be one from which the caller would delete them again after a failure. The last
// deletions are left for the caller's next mark.
func (t *TableWriter) DeleteBefore(before log.Offset, headers log.Headers, position any) error {
	if before == 0 {
		return nil
	}
	if err := t.w.Mark(position); err != nil {
		return err
	}
	t.recent = nil
	if err := t.updateIndex(); err != nil {
		return err
	}
	from := binary.BigEndian.AppendUint32(nil, uint32(t.number))
	keys, err := t.w.index.store.NewCursor(from, binary.BigEndian.AppendUint32(nil, uint32(t.number+1)))
	if err != nil {
		return err
	}
	for ok := keys.First(); ok; ok = keys.Next() {
		if log.Offset(binary.BigEndian.Uint64(keys.Value())) >= before {
			continue
		}
		t.Put(headers, keys.Key()[len(from):], nil)
		if t.w.unmarked < batchBytes/4 {
			continue
		}
		if err := t.w.Mark(position); err != nil {
			_ = keys.Close() // the first error counts
			return err
		}
	}
	return keys.Close()
}

// indexKey returns the key of the store for the key of a record. It is valid until the next call.
func (t *TableWriter) indexKey(key []byte) []byte {
	x := &t.w.index
	x.key = append(binary.BigEndian.AppendUint32(x.key[:0], uint32(t.number)), key...)
	return x.key
}

// updateIndex adds the records up to the last mark to the index.
func (t *TableWriter) updateIndex() error {
	_, err := t.extendIndex(math.MaxInt)
	return err
}

// extendIndex is like updateIndex, but stops after some reads of the topic. It reports whether it has reached the mark.
func (t *TableWriter) extendIndex(reads int) (complete bool, err error) {
	w, x := t.w, &t.w.index
	if err := w.openIndex(); err != nil {
		return false, err
	}
	if err := w.Flush(); err != nil {
		return false, err
	}
	changes, end := x.store.NewBatch(), t.next-log.Offset(t.unmarked.Count)
	for ; t.indexed < end && reads > 0; reads-- {
		frames, err := t.readFrames(t.indexed, readBytes)
		if err != nil {
			return false, err
		}
		records := frames.Records(t.indexed)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			if len(r.Value) == 0 {
				changes.Delete(t.indexKey(r.Key))
			} else {
				var room [8]byte
				changes.Put(t.indexKey(r.Key), binary.BigEndian.AppendUint64(room[:0], uint64(r.Offset)))
			}
		}
		if err := records.Err(); err != nil {
			return false, fmt.Errorf("read %s from offset %d: %w", t.table.Topic, t.indexed, err)
		}
		if err := changes.Commit(w.ctx, []byte{0}); err != nil {
			return false, err
		}
		t.indexed = frames.Next()
	}
	return t.indexed >= end, nil
}

// readFrames reads from an offset that has been stored. The result is valid until the next read of any table.
func (t *TableWriter) readFrames(from log.Offset, maxBytes int) (log.Frames, error) {
	x, topic := &t.w.index, t.table.Topic
	frames, err := t.w.config.Topics.Read(topic, 0, from, maxBytes, x.buf)
	if err != nil {
		return frames, fmt.Errorf("read %s from offset %d: %w", topic, from, err)
	}
	x.buf = frames.Bytes()
	if frames.Next() <= from {
		return frames, fault.New(fault.Unavailable, "not_ready", "this node lacks the records of %s from offset %d on",
			topic, from)
	}
	return frames, nil
}

// openIndex creates an empty store, unless the Writer has one.
func (w *Writer) openIndex() (err error) {
	if w.index.store != nil {
		return nil
	}
	name := IndexPrefix + w.config.Source
	if err := w.config.Folder.Delete(name); err != nil {
		return err
	}
	w.index.store, err = w.config.Folder.Open(name, localstore.Options{Format: "source.1", FewAbsent: true})
	return err
}

func (w *Writer) closeIndex() {
	if w.index.store != nil {
		w.index.store.Close()
		_ = w.config.Folder.Delete(IndexPrefix + w.config.Source) // the next Writer tries again
	}
}
