package statecopy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/queries/node/localstore"
)

// run collects changes in the order of the log, and writes the last one of each key in the order of the keys.
type run struct {
	// text has for each change the uvarint length of its key, that of its value plus 1 or 0 for a deletion, the key, and
	// the value.
	text    []byte
	groups  [256][]change // by the first byte of the key
	changes int
	sizes   localstore.Sizes
}

// change is the index entry of a change. Most comparisons need only its first two fields.
type change struct {
	high, low uint64 // the 16 bytes of the key after the first, padded with zeros
	at        int    // in text
}

const (
	changeBytes = 24
	// maxBatchBytes is the size up to which a run is written as a batch. It is then not worth a file and its syncs.
	maxBatchBytes = 64 << 10
)

func (r *run) bytes() int { return len(r.text) + r.changes*changeBytes }

// reserve makes room for a change whose key and value have so many bytes, in a run that ends at a limit. It returns
// false if the process has no memory for a larger buffer. The run has to be written first then.
func (r *run) reserve(bytes, limit int) bool {
	bytes += 2 * binary.MaxVarintLen64
	if bytes <= cap(r.text)-len(r.text) {
		return true
	}
	// The buffer is lost at each collection. If append grew it, that would leave four times its size as garbage.
	size := max(min(4*cap(r.text), limit), len(r.text)) + bytes
	if size < headroom.Step || r.changes == 0 {
		r.text = append(make([]byte, 0, size), r.text...)
		return true
	}
	text, err := headroom.TryMake[byte](size)
	if err == nil {
		r.text = append(text, r.text...)
	}
	return err == nil
}

func (r *run) add(key, value []byte, deleted bool) {
	var head [17]byte
	copy(head[:], key)
	r.groups[head[0]] = append(r.groups[head[0]],
		change{binary.BigEndian.Uint64(head[1:]), binary.BigEndian.Uint64(head[9:]), len(r.text)})
	r.changes++
	r.sizes.Add(key, value)
	length := uint64(len(value) + 1)
	if deleted {
		length, value = 0, nil
	}
	r.text = binary.AppendUvarint(binary.AppendUvarint(r.text, uint64(len(key))), length)
	r.text = append(append(r.text, key...), value...)
}

func (r *run) entry(c change) (key, value []byte, deleted bool) {
	keyBytes, n := binary.Uvarint(r.text[c.at:])
	length, m := binary.Uvarint(r.text[c.at+n:])
	rest := r.text[c.at+n+m:]
	return rest[:keyBytes], rest[keyBytes : keyBytes+max(length, 1)-1], length == 0
}

// compare sorts by key, and the changes of a key from the last to the first.
func (r *run) compare(x, y change) int {
	if x.high != y.high {
		return cmp.Compare(x.high, y.high)
	}
	if x.low != y.low {
		return cmp.Compare(x.low, y.low)
	}
	keyX, _, _ := r.entry(x)
	keyY, _, _ := r.entry(y)
	return cmp.Or(bytes.Compare(keyX, keyY), cmp.Compare(y.at, x.at))
}

func (r *run) writeTo(w keyed.Writer) {
	for _, group := range &r.groups {
		slices.SortFunc(group, r.compare)
		var previous []byte
		for i, c := range group {
			key, value, deleted := r.entry(c)
			switch {
			case i > 0 && bytes.Equal(key, previous):
			case deleted:
				w.Delete(key)
			default:
				w.Put(key, value)
			}
			previous = key
		}
	}
}

// write writes the changes and then a position to a store. If it is interrupted, the store may have some of the changes
// with its old position. They are then applied again, which does no harm.
func (r *run) write(ctx context.Context, store localstore.Store, at position) error {
	fill := func(w localstore.Writer) { r.writeTo(w) }
	switch {
	case len(r.text) <= maxBatchBytes:
		batch := store.NewBatch()
		r.writeTo(batch)
		return batch.Commit(ctx, at.encode())
	case r.sizes.PreferLoad():
		return store.Load(ctx, at.encode(), fill)
	default:
		return store.Ingest(ctx, at.encode(), fill)
	}
}

// reset removes the changes. It keeps their memory, except that of a group that had far more than its share.
func (r *run) reset() {
	for i, group := range &r.groups {
		r.groups[i] = group[:0]
		if len(group) > 64+r.changes/64 {
			r.groups[i] = nil
		}
	}
	r.text, r.changes, r.sizes = r.text[:0], 0, localstore.Sizes{}
}
