package dataflow

import (
	"encoding/binary"
	"errors"
	"math"

	"leat/log"
)

// A record of a query's state log:
//
//	key    +------+-------+-----------------+
//	       | node | group | operator's key  |
//	       | u8   | u8    |                 |
//	       +------+-------+-----------------+
//	value  +------+------------------+
//	       | live | operator's value |
//	       | u8   |                  |
//	       +------+------------------+
//
// node is the operator's number in the graph. group is the key group, by which state can be divided: codecs.KeyHash of
// the group key modulo 256, 0 for an entry that belongs to no key. live is 1 for a value, 0 for a deletion, which has
// no value.
//
// A number of 256 or more is written as the byte wideNode and a big-endian u16.

const (
	stateDeleted = 0
	stateLive    = 1
	wideNode     = 251
)

// NarrowNumbers is how many operators NumberConsecutively numbers within one byte. The other values of that byte are
// reserved for wideNode, for FixNumber, and for the records that mark epochs.
const NarrowNumbers = 250

// MaxStateful is the most operators with state that a graph may have. Their numbers have to fit in a keyed.ID.
const MaxStateful = 1000

// KeyGroups is the number of key groups. It can never change, because entries in the state log
// have their group in one byte.
const KeyGroups = 256

// StateEntry is an entry of an operator's state, as Restore gets it. Key and Value are valid
// until Restore returns. A deleted entry has no Value.
type StateEntry struct {
	Group   byte
	Key     []byte
	Value   []byte
	Deleted bool
}

// StateWriter collects the entries of a snapshot in blocks of about ChunkBytes each. The zero
// value with ChunkBytes set is ready to use. It is not safe for concurrent use.
type StateWriter struct {
	Full       bool // all entries are wanted, not only the changed ones
	ChunkBytes int
	Chunks     []log.Block
	// Ahead, if set, is called with each full chunk instead of keeping it in Chunks. The chunk is valid only during the
	// call. After an error nothing more is written, and Snapshot of the graph returns the error.
	Ahead func(log.Block) error
	// Memory is an optional buffer that the first chunk reuses.
	Memory []byte

	node       int
	key, value []byte
	parts      [][]byte // buffers, see Parts
	bytes      int64
	err        error
	muted      bool  // entries are dropped
	steps      int64 // calls of More
	limit      int64 // of effort, see More
}

// Snapshot writes the changes of an operator or, if w.Full, a whole pass over its entries in their place.
func (w *StateWriter) Snapshot(of Stateful) {
	w.muted = w.Full
	of.Snapshot(w)
	w.muted = false
	if w.Full {
		w.limit = math.MaxInt64
		of.BeginRewrite()
		of.Rewrite(w)
	}
}

// Allow lets calls of Stateful.Rewrite write about so many more bytes.
func (w *StateWriter) Allow(bytes int64) { w.limit = w.effort() + bytes }

// Allowed returns how many bytes Stateful.Rewrite may still write. It is for an operator that divides them among Parts,
// whose writers have no allowance.
func (w *StateWriter) Allowed() int64 { return w.limit - w.effort() }

// stepBytes is what a step of a rewrite counts for besides what it writes, so that skipping entries is limited too.
const stepBytes = 4

func (w *StateWriter) effort() int64 { return w.bytes + stepBytes*w.steps }

// More reports whether Stateful.Rewrite may take another step, in which it writes or skips an entry.
func (w *StateWriter) More() bool {
	if w.err != nil || w.effort() >= w.limit {
		return false
	}
	w.steps++
	return true
}

// BeginRewrite starts a pass over the entries of all Stateful operators.
func (g *Graph) BeginRewrite() {
	for _, n := range g.nodes {
		if n.can.state != nil {
			n.can.state.BeginRewrite()
		}
	}
}

// Rewrite continues the pass with about so many bytes, and reports whether it is complete. It follows Snapshot. The
// error is that of w.Ahead.
func (g *Graph) Rewrite(w *StateWriter, bytes int64) (done bool, err error) {
	w.Allow(bytes)
	for _, n := range g.nodes {
		if n.can.state == nil {
			continue
		}
		w.node = n.number
		if !n.can.state.Rewrite(w) {
			return false, w.err
		}
	}
	return true, w.err
}

// Put writes an entry, which replaces an earlier one with the same group and key. key and value
// are copied; either may be empty.
func (w *StateWriter) Put(group byte, key, value []byte) { w.PutPieces(group, key, nil, value) }

// PutPieces is like Put for a value that is the concatenation of head and rest. It copies rest only once.
func (w *StateWriter) PutPieces(group byte, key, head, rest []byte) {
	if w.muted {
		return
	}
	w.setKey(group, key)
	w.value = append(append(w.value[:0], stateLive), head...)
	w.add(rest)
}

// Delete writes the deletion of an entry. key is copied.
func (w *StateWriter) Delete(group byte, key []byte) {
	if w.muted {
		return
	}
	w.setKey(group, key)
	w.value = append(w.value[:0], stateDeleted)
	w.add(nil)
}

func (w *StateWriter) setKey(group byte, key []byte) {
	if w.node <= math.MaxUint8 {
		w.key = append(append(w.key[:0], byte(w.node), group), key...)
		return
	}
	w.key = append(append(w.key[:0], wideNode, byte(w.node>>8), byte(w.node), group), key...)
}

// add writes the entry w.key, whose value is w.value and rest.
func (w *StateWriter) add(rest []byte) {
	if chunk := w.openChunk(); chunk != nil {
		before := len(chunk.Bytes)
		chunk.AddPieces(w.key, w.value, rest)
		w.bytes += int64(len(chunk.Bytes) - before)
	}
}

// openChunk returns a chunk that is not full, or nil after an error.
func (w *StateWriter) openChunk() *log.Block {
	if w.err != nil {
		return nil
	}
	last := len(w.Chunks) - 1
	switch {
	case last >= 0 && len(w.Chunks[last].Bytes) < w.ChunkBytes:
	case last >= 0 && w.Ahead != nil:
		if w.err = w.Ahead(w.Chunks[last]); w.err != nil {
			return nil
		}
		w.Chunks[last] = log.Block{Bytes: w.Chunks[last].Bytes[:0]}
	default:
		w.Chunks = append(w.Chunks, log.Block{Bytes: w.Memory[:0]})
		w.Memory = nil
		last++
	}
	return &w.Chunks[last]
}

// Bytes returns the size of the entries written.
func (w *StateWriter) Bytes() int64 { return w.bytes }

// DecodeState decodes a record of the state log. node is the number of its operator.
func DecodeState(key, value []byte) (e StateEntry, node int, err error) {
	if len(key) < 2 || len(value) < 1 || value[0] > stateLive {
		return StateEntry{}, 0, errors.New("damaged record in the state log")
	}
	node, key = int(key[0]), key[1:]
	if node == wideNode && len(key) > 2 {
		node, key = int(binary.BigEndian.Uint16(key)), key[2:]
	}
	return StateEntry{Group: key[0], Key: key[1:], Value: value[1:], Deleted: value[0] == stateDeleted}, node, nil
}
