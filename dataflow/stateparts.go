package dataflow

import "leat/log"

// Parts calls write for each part of an operator's state, possibly at the same time. rows is roughly the number of
// entries, see Workers.Each. Each call has a writer of its own, on which it may call Put and Delete. The entries of a
// part keep their order, but those of different parts may be mixed, so no two parts may write the same key.
func (w *StateWriter) Parts(workers Workers, parts, rows int, write func(part int, w *StateWriter)) {
	if parts == 1 || w.muted {
		for part := range parts {
			write(part, w)
		}
		return
	}
	if len(w.parts) < parts {
		w.parts = append(w.parts, make([][]byte, parts-len(w.parts))...)
	}
	turn := make(chan struct{}, 1) // not a mutex: its holder may wait for a commit, also under testing/synctest
	take := func(chunk log.Block) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		w.addChunk(&chunk)
		return w.err
	}
	_ = workers.Each(parts, rows, func(part int) error { // errors are in w.err
		own := StateWriter{Full: w.Full, ChunkBytes: min(w.ChunkBytes, partChunkBytes),
			Ahead: take, Memory: w.parts[part], node: w.node}
		write(part, &own)
		if len(own.Chunks) > 0 {
			w.parts[part] = own.Chunks[0].Bytes
			return take(own.Chunks[0])
		}
		return nil
	})
}

// partChunkBytes is how much a part collects before it takes the lock of the common writer.
const partChunkBytes = 16 << 10

// addChunk appends the entries of a part.
func (w *StateWriter) addChunk(entries *log.Block) {
	if chunk := w.openChunk(); chunk != nil {
		chunk.Append(entries)
		w.bytes += int64(len(entries.Bytes))
	}
}
