package keyedlog

import (
	"cmp"

	"leat/dataflow/keyed"
	"leat/log"
)

// Writer encodes the entries of an epoch. It implements keyed.Writer.
type Writer struct {
	// Block has the records that have not been passed to Ahead.
	Block log.Block
	// Ahead is called with Block before a record is added to it, if it has ChunkBytes or more. After an error nothing
	// more is written.
	Ahead      func(log.Block) error
	ChunkBytes int

	bytes int64
	err   error
	forks []*Writer
}

// Put writes an entry.
func (w *Writer) Put(key, value []byte) { w.add(key, liveByte, value) }

// Delete writes the deletion of an entry.
func (w *Writer) Delete(key []byte) { w.add(key, deletedByte, nil) }

func (w *Writer) add(key []byte, kind byte, value []byte) {
	if len(w.Block.Bytes) >= w.ChunkBytes {
		w.writeAhead()
	}
	if w.err == nil {
		before := len(w.Block.Bytes)
		w.Block.AddPieces(key, []byte{kind}, value)
		w.bytes += int64(len(w.Block.Bytes) - before)
	}
}

func (w *Writer) writeAhead() {
	if w.err == nil {
		w.err = w.Ahead(w.Block)
	}
	w.Block.Reset()
}

// Fork returns n writers that may be used at the same time. The first is w, and End adds the records of the others to
// it. Ahead is called by one of them at a time. Call Fork at most once, before anything is written.
func (w *Writer) Fork(n int) []keyed.Writer {
	turn := make(chan struct{}, 1) // not a mutex: its holder may wait for a commit, also under testing/synctest
	ahead, all := w.Ahead, []keyed.Writer{w}
	w.Ahead = func(chunk log.Block) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		return ahead(chunk)
	}
	for len(all) < n {
		fork := &Writer{Ahead: w.Ahead, ChunkBytes: w.ChunkBytes}
		all, w.forks = append(all, fork), append(w.forks, fork)
	}
	return all
}

// Bytes returns the size of the records so far.
func (w *Writer) Bytes() int64 {
	bytes := w.bytes
	for _, fork := range w.forks {
		bytes += fork.bytes
	}
	return bytes
}

// End adds the last record of the epoch to Block. e.Next is not used. The error is that of Ahead.
func (w *Writer) End(e End) error {
	for _, fork := range w.forks {
		w.err = cmp.Or(w.err, fork.err)
		if w.Block.Count > 0 && fork.Block.Count > 0 && len(w.Block.Bytes)+len(fork.Block.Bytes) > w.ChunkBytes {
			w.writeAhead()
		}
		w.Block.Append(&fork.Block)
	}
	before := len(w.Block.Bytes)
	w.Block.Add([]byte(endKey), e.encode())
	w.bytes += int64(len(w.Block.Bytes) - before)
	return w.err
}
