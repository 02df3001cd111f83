// Package recent remembers the last row of each key for a span of event time, in the keyed store.
package recent

import (
	"bytes"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/rows"
	"leat/operators/internal/entry"
)

// The state of Keys:
//
//	space 0  key    the canonical key of a row
//	         value  the event time of its last row, i64 ^ 1<<63, then the values of the operator
//	space 1  see queue

const timeBytes = 8

// Keys has the time and some values of the last row of each key. A row expires when the event time is withinMs after
// it. Rows have to come in the order of their times.
//
// The output may refuse a batch, which is then offered again. So the rows of a batch are staged, and reach the spaces
// with Commit.
//
// An operator that embeds Keys is a dataflow.Cacher, and a dataflow.Keyed once it has a method Restore.
type Keys struct {
	withinMs int64
	last     keyed.Map
	queue    queue

	staged []stagedRow
	index  rows.Index // has the positions in staged by the hash of their keys
	text   []byte     // their keys and values
	found  lookup     // the result of the last Get
}

// stagedRow is the last row of a key in the current batch.
type stagedRow struct {
	key, value []byte
	stored     bool // last has the key
}

type lookup struct {
	hash, at       uint32
	staged, stored bool
}

// New returns Keys without any.
func New(withinMs int64) *Keys { return &Keys{withinMs: withinMs, queue: newQueue(withinMs)} }

// Get returns the values of the last row of a key, unless that has expired at t. They are valid until the first Put
// after the next Commit or Undo.
func (k *Keys) Get(key []byte, t dataflow.Time) (values []byte, found bool) {
	f := lookup{hash: uint32(codecs.KeyHash(key))}
	f.at, f.staged = k.index.Find(f.hash, func(at uint32) bool { return bytes.Equal(k.staged[at].key, key) })
	var value []byte
	if f.staged {
		value = k.staged[f.at].value
	} else {
		value, f.stored = k.last.Get(key)
	}
	k.found = f
	if !f.staged && !f.stored || k.expired(entry.ReadTime(value), t) {
		return nil, false
	}
	return value[timeBytes:], true
}

func (k *Keys) expired(row, now dataflow.Time) bool { return row.Plus(k.withinMs) <= now }

// Put stages a row. It has to follow Get with the same key.
func (k *Keys) Put(key []byte, t dataflow.Time, values []byte) {
	from := len(k.text)
	k.text = append(entry.AppendTime(k.text, t), values...)
	value := k.text[from:]
	if k.found.staged {
		k.staged[k.found.at].value = value
		return
	}
	k.text = append(k.text, key...)
	k.index.Add(k.found.hash, uint32(len(k.staged)))
	k.staged = append(k.staged, stagedRow{key: k.text[from+len(value):], value: value, stored: k.found.stored})
}

// Commit stores the staged rows.
func (k *Keys) Commit() {
	for _, r := range k.staged {
		if r.stored {
			k.last.Put(r.key, r.value)
			continue
		}
		k.last.Insert(r.key, r.value)
		k.queue.add(r.key, entry.ReadTime(r.value))
	}
	k.Undo()
}

// Undo drops the staged rows.
func (k *Keys) Undo() {
	const keptBytes = 1 << 20
	clear(k.staged)
	k.index.Clear()
	k.staged, k.text = k.staged[:0], k.text[:0]
	if cap(k.text) > keptBytes {
		k.text = nil
	}
}

// Expire deletes some of the keys whose rows have expired at the watermark w. done is as in dataflow.WatermarkHandler.
func (k *Keys) Expire(w dataflow.Time, out dataflow.Emitter) (done bool) {
	done = k.queue.take(w, func(key []byte) {
		value, found := k.last.Get(key)
		switch {
		case !found: // the copy on disk is ahead of a job that has been fenced
		case k.expired(entry.ReadTime(value), w):
			k.last.Delete(key)
		default:
			k.queue.add(key, entry.ReadTime(value))
		}
	})
	if !done {
		dataflow.Worked(out)
	}
	return done
}

// Spaces implements dataflow.Keyed.
func (k *Keys) Spaces() []*keyed.Space { return []*keyed.Space{&k.last.Space, &k.queue.blocks.Space} }

// Flush implements dataflow.Cacher.
func (k *Keys) Flush() { k.queue.flush() }

// Release implements dataflow.Cacher.
func (k *Keys) Release() { k.staged, k.text, k.queue.added, k.queue.text = nil, nil, nil, nil }

// Cached implements dataflow.Cacher.
func (k *Keys) Cached() (memory, unflushed int64) {
	n := int64(len(k.queue.text))
	return n, n
}
