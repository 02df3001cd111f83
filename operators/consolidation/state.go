package consolidation

import (
	"bytes"
	"encoding/binary"

	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The state of a Consolidator is in two Maps, which are empty unless an epoch has ended while changes were waiting.
// Numbers are uvarints, and a text follows its size. A row is the number of its columns and their cells, as package
// entry writes them; it is empty for none.
//
// The first Map has the changes, and the second one their order:
//
//	change   key    the canonical keys of the columns that tell rows apart
//	         value  row before, a text | row after
//	chunk    key    number of the chunk
//	         value  number of keys | the keys of some changes, each a text
//	progress key    empty
//	         value  number of the first chunk | that of the next one | keys of the first that have been emitted

// chunkBytes is the size of its keys at which a chunk ends, unless it has maxChanges of them before that.
const chunkBytes = 16 << 10

func chunkKey(number uint64) []byte { return binary.AppendUvarint(nil, number) }

// Spaces implements dataflow.Keyed.
func (n *Consolidator) Spaces() []*keyed.Space {
	return []*keyed.Space{&n.queue.stored.Space, &n.queue.chunks.Space}
}

// Cached implements dataflow.Cacher.
func (n *Consolidator) Cached() (memory, unflushed int64) { return n.queue.memory(), n.queue.memory() }

// Release implements dataflow.Cacher.
func (n *Consolidator) Release() {
	if len(n.queue.order) == 0 {
		n.queue.release()
	}
}

// Flush implements dataflow.Cacher.
func (n *Consolidator) Flush() {
	q := &n.queue
	q.flushRecent()
	if !q.hasStored() {
		q.chunks.Delete(nil)
		return
	}
	q.value = binary.AppendUvarint(binary.AppendUvarint(q.value[:0], q.firstChunk), q.nextChunk)
	q.chunks.Put(nil, binary.AppendUvarint(q.value, uint64(q.skipped)))
}

// Open implements dataflow.Opener.
func (n *Consolidator) Open() error {
	q := &n.queue
	value, found := q.chunks.Get(nil)
	if !found {
		return nil
	}
	r := entry.Reader{Src: value}
	q.firstChunk, q.nextChunk, q.skipped, n.retracts = r.Uvarint(), r.Uvarint(), int(r.Uvarint()), true
	if r.Bad || len(r.Src) > 0 || q.skipped < 0 || q.nextChunk-q.firstChunk != uint64(q.chunks.Len()-1) {
		return entry.ErrDamaged
	}
	return nil
}

// flushRecent moves the changes that are only in memory to the spaces, except for those that change nothing.
func (q *queue) flushRecent() {
	if len(q.order) == 0 {
		return
	}
	_ = q.workers.Each(len(q.parts), len(q.order)-q.head, func(owner int) error { // Insert never reads the disk
		p := &q.parts[owner]
		for _, c := range p.recent[p.head:] {
			if before, after := p.at(c.before), p.at(c.after); !bytes.Equal(before, after) {
				q.stored.Insert(p.at(c.key), p.valueOf(before, after))
			}
		}
		return nil
	})
	var keys []byte
	count := 0
	endChunk := func() {
		q.chunks.Insert(chunkKey(q.nextChunk), append(binary.AppendUvarint(q.value[:0], uint64(count)), keys...))
		q.nextChunk++
		keys, count = keys[:0], 0
	}
	for c := range q.eachRecent {
		if bytes.Equal(c.before, c.after) {
			continue
		}
		keys = entry.AppendSized(keys, c.key)
		if count++; count == maxChanges || len(keys) >= chunkBytes {
			endChunk()
		}
	}
	if count > 0 {
		endChunk()
	}
	q.clearRecent()
}

func (p *part) valueOf(before, after []byte) []byte {
	p.value = append(entry.AppendSized(p.value[:0], before), after...)
	return p.value
}

// load sets the rows of a change from its entry in the space, if there is one.
func (q *queue) load(c *change) (found bool) {
	value, found := q.stored.Get(c.key)
	r := entry.Reader{Src: value}
	c.before = r.Sized()
	c.after = r.Src
	return found
}

// updateStored sets the current row of a key, if its change is in the space.
func (q *queue) updateStored(p *part, key, after []byte) (found bool) {
	c := change{key: key}
	if found = q.load(&c); found {
		q.stored.Put(key, p.valueOf(c.before, after))
	}
	return found
}

// oldestChunk returns the number of keys in the first chunk, and a reader of them.
func (q *queue) oldestChunk() (keys int, r entry.Reader) {
	r.Src, _ = q.chunks.Get(chunkKey(q.firstChunk))
	if keys = int(r.Uvarint()); keys <= q.skipped {
		panic("consolidation: a chunk of the queue is missing")
	}
	return keys, r
}

// firstStored is like first for the changes in the spaces.
func (q *queue) firstStored(list []change) []change {
	keys, r := q.oldestChunk()
	for i := range keys {
		key := r.Sized()
		if i >= q.skipped {
			list = append(list, change{key: key, owner: q.ownerOf(key)})
		}
	}
	inMemory := q.stored.InMemory() // otherwise no more may be read than a batch holds
	if inMemory {
		_ = q.eachOwner(len(list), func(owner int) error {
			for i := range list {
				if list[i].owner == owner {
					q.load(&list[i])
				}
			}
			return nil
		})
	}
	for i, size := 0, 0; i < len(list); i++ {
		if !inMemory {
			q.load(&list[i])
		}
		if size += len(list[i].before) + len(list[i].after); size >= maxBytes {
			return list[:i+1]
		}
	}
	return list
}

// removeStored is like remove for the changes in the spaces.
func (q *queue) removeStored(list []change) error {
	err := q.eachOwner(len(list), func(owner int) error {
		for i := range list {
			if list[i].owner == owner {
				q.stored.Delete(list[i].key)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	keys, _ := q.oldestChunk()
	if q.skipped += len(list); q.skipped == keys {
		q.chunks.Delete(chunkKey(q.firstChunk))
		q.firstChunk, q.skipped = q.firstChunk+1, 0
	}
	return nil
}
