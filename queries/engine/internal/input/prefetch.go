package input

import (
	"leat/log"
	"leat/log/bus"
)

// Prefetcher reads a partition ahead of a Reader. It stops at the end offset that was known when it was created. Only
// one goroutine may use it at a time.
type Prefetcher struct{ reader Reader }

// Prefetch returns a Prefetcher that continues at the position of r, and takes over r's buffer. The caller must call
// Resume or FreeBuffers before it calls r.Read again. It must still call r.Advance after processing each prefetched
// batch.
func (r *Reader) Prefetch() *Prefetcher {
	p := &Prefetcher{Reader{
		Source: r.Source, Topic: r.Topic, Partition: r.Partition, Next: r.Next, Stop: min(r.End, r.Bound()), Limit: -1,
		cursor: r.cursor, buf: r.buf, headers: r.headers, keys: r.keys, feed: r.feed,
	}}
	r.cursor, r.buf = log.Cursor{}, nil
	return p
}

// Resume hands the read buffer and cursor back from p to r. Call it after r has advanced past all prefetched batches.
func (r *Reader) Resume(p *Prefetcher) { r.cursor, r.buf = p.reader.cursor, p.reader.buf }

// Read fills b with the next records and advances p. The size limits work as in Reader.Read. Earlier batches still
// refer to the current buffer, so Read calls newBuffer before each read from the log.
//
// Read returns false if no records are left, if an error occurs, or if the partition is now read through a feed. If
// Read returns false or panics, it consumes no records.
func (p *Prefetcher) Read(
	b *Batch, topics bus.Topics, readBytes, rows, bytes int, newBuffer func() []byte,
) (ok bool) {
	r := &p.reader
	from := r.cursor
	defer func() {
		if !ok {
			r.cursor = from
		}
	}()
	b.Reset()
	if r.isShared() || r.fill(b, rows, bytes) != nil {
		return false
	}
	if len(b.Values) == 0 {
		from, r.buf = log.Cursor{}, newBuffer()
		if r.Read(b, topics, readBytes, rows, bytes) != nil || len(b.Values) == 0 {
			return false
		}
	}
	r.Next = b.Offsets[len(b.Offsets)-1] + 1
	return true
}

// Buffer returns the buffer that backs the last batch.
func (p *Prefetcher) Buffer() []byte { return p.reader.buf }

// Finished reports whether all records have been read.
func (p *Prefetcher) Finished() bool { return p.reader.Finished() }
