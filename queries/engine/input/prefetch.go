package input

import "leat/log"

// Prefetcher reads a partition ahead of its reader, up to the end that the partition had when the prefetcher was made.
// Only one goroutine may use it at a time.
type Prefetcher struct{ reader Reader }

// Prefetch returns a Prefetcher that continues at the position of r, and takes over r's buffer. r.Read must not be
// called until Resume or FreeBuffers has been. The caller still calls r.Advance for each prefetched batch that it has
// processed.
func (r *Reader) Prefetch() *Prefetcher {
	p := &Prefetcher{Reader{
		Source: r.Source, Topic: r.Topic, Partition: r.Partition, Next: r.Next, Stop: min(r.End, r.Bound()), Limit: -1,
		cursor: r.cursor, buf: r.buf, headers: r.headers, keys: r.keys, feed: r.feed,
	}}
	r.cursor, r.buf = log.Cursor{}, nil
	return p
}

// Resume returns the buffer of p to r. Call it after r has advanced past all batches that p has read.
func (r *Reader) Resume(p *Prefetcher) { r.cursor, r.buf = p.reader.cursor, p.reader.buf }

// Read fills b with the next records, within the same limits as Reader.Read, and moves past them. Earlier batches still
// point into the current buffer, so Read gets another one from newBuffer before it reads from the log.
//
// It returns false at the end, after an error, and if other queries now share the records. No record is skipped when it
// returns false or panics.
func (p *Prefetcher) Read(
	b *Batch, topics Topics, readBytes, rows, bytes int, newBuffer func() []byte,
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

// Buffer returns the memory into which the last batch points.
func (p *Prefetcher) Buffer() []byte { return p.reader.buf }

// Finished reports whether all records have been read.
func (p *Prefetcher) Finished() bool { return p.reader.Finished() }
