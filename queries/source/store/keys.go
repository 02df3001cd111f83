package store

import (
	"bytes"
	"encoding/binary"
	"errors"

	"leat/log"
)

// keysBytes is about the size of the keys that one call of the function of Keys gets.
const keysBytes = 128 << 10

// Keys passes the keys that are not deleted, and whose newest record is in a range of offsets, to visit. It does so in
// batches, until visit returns false. The caller has marked all of its changes. visit may call Put and Mark.
func (t *TableWriter) Keys(from, before log.Offset, visit func(keys [][]byte) (more bool, err error)) (err error) {
	if from >= before {
		return nil
	}
	t.recent = nil
	if err := t.updateIndex(); err != nil {
		return err
	}
	prefix := binary.BigEndian.AppendUint32(nil, uint32(t.number))
	cursor, err := t.w.index.store.NewCursor(prefix, binary.BigEndian.AppendUint32(nil, uint32(t.number+1)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cursor.Close()) }()
	var keys [][]byte
	for ok, size := cursor.First(), 0; ok; ok = cursor.Next() {
		if at := log.Offset(binary.BigEndian.Uint64(cursor.Value())); at < from || at >= before {
			continue
		}
		keys = append(keys, bytes.Clone(cursor.Key()[len(prefix):]))
		if size += len(cursor.Key()); size < keysBytes {
			continue
		}
		if more, err := visit(keys); !more || err != nil {
			return err
		}
		keys, size = keys[:0], 0
	}
	if len(keys) > 0 {
		_, err = visit(keys)
	}
	return err
}
