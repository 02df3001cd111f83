package recent

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// queue has each key once, with the time of one of its rows. Further rows do not move the key. Instead it is added
// again if it has a later row when its time is up. So the queue grows with the number of keys, not of rows.
//
// Keys with similar times share a block, so that the queue costs few entries. The blocks are the members of the empty
// key of a Multimap:
//
//	member  the latest time in the block, i64 ^ 1<<63, then one of its keys, which makes the member unique
//	value   its other keys, each after its length
type queue struct {
	withinMs int64
	blocks   *keyed.Multimap
	earliest dataflow.Time // no block has an earlier time

	// The keys that are not in a block yet.
	added      []addedKey
	text       []byte
	firstAdded dataflow.Time // the earliest of their times

	member, value []byte // buffers
}

// addedKey is a key in queue.text.
type addedKey struct {
	t        dataflow.Time
	from, to int32
}

const (
	// The times in a block differ by at most withinMs / blocksPerSpan. An expired key is kept for at most that long.
	blocksPerSpan = 16
	blockBytes    = 4 << 10
	// stepBytes is the size of the keys that are added before they are put in blocks, and that one call takes.
	stepBytes = 64 << 10
)

func newQueue(withinMs int64) queue {
	return queue{withinMs: withinMs, blocks: keyed.NewMultimap(), earliest: dataflow.MinTime}
}

// add adds a key that the queue does not have.
func (q *queue) add(key []byte, t dataflow.Time) {
	if len(q.added) == 0 || t < q.firstAdded {
		q.firstAdded = t
	}
	from := len(q.text)
	q.text = append(q.text, key...)
	q.added = append(q.added, addedKey{t, int32(from), int32(len(q.text))})
	if len(q.text) >= stepBytes {
		q.flush()
	}
}

// flush puts the added keys in blocks.
func (q *queue) flush() {
	slices.SortFunc(q.added, func(a, b addedKey) int { return cmp.Compare(a.t, b.t) })
	for rest := q.added; len(rest) > 0; {
		first, n := rest[0], 1
		until := first.t.Plus(q.withinMs / blocksPerSpan)
		for q.value = q.value[:0]; n < len(rest) && rest[n].t <= until && len(q.value) < blockBytes; n++ {
			q.value = entry.AppendSized(q.value, q.text[rest[n].from:rest[n].to])
		}
		latest := rest[n-1].t
		q.member = append(entry.AppendTime(q.member[:0], latest), q.text[first.from:first.to]...)
		q.blocks.Insert(nil, q.member, q.value)
		q.earliest, rest = min(q.earliest, latest), rest[n:]
	}
	q.added, q.text = q.added[:0], q.text[:0]
}

func (q *queue) isDue(t, w dataflow.Time) bool {
	return t != dataflow.MaxTime && t.Plus(q.withinMs) <= w
}

// take removes some of the blocks whose time is up at w, and calls visit for their keys. visit may add the key again,
// with a time that is not up. done is false if more such blocks may be left.
func (q *queue) take(w dataflow.Time, visit func(key []byte)) (done bool) {
	if len(q.added) > 0 && q.isDue(q.firstAdded, w) {
		q.flush()
	}
	if !q.isDue(q.earliest, w) {
		return true
	}
	var due []keyed.Entry
	size, next := 0, dataflow.MaxTime
	for member, value := range q.blocks.Scan(nil, entry.AppendTime(nil, q.earliest)) {
		if t := entry.ReadTime(member); !q.isDue(t, w) || size >= stepBytes {
			next = t
			break
		}
		due, size = append(due, keyed.Entry{Member: member, Value: value}), size+len(member)+len(value)
	}
	q.earliest = next
	for _, block := range due {
		q.blocks.Delete(nil, block.Member)
		visit(block.Member[timeBytes:])
		for in := (entry.Reader{Src: block.Value}); len(in.Src) > 0 && !in.Bad; {
			visit(in.Sized())
		}
	}
	return !q.isDue(next, w)
}
