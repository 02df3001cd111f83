package engine

import "leat/log"

// prefetcher reads a partition ahead of its reader, up to the end that the partition had when the prefetcher was made.
// Only one goroutine may use it at a time.
type prefetcher struct{ reader partitionReader }

// prefetch returns a prefetcher that continues at the position of r, and takes over its buffer. r must not read until
// resume or freeBuffers is called, but it advances past the prefetched batches as they are processed.
func (r *partitionReader) prefetch() *prefetcher {
	p := &prefetcher{partitionReader{
		source: r.source, topic: r.topic, partition: r.partition, next: r.next, stop: min(r.end, r.bound()), limit: -1,
		cursor: r.cursor, buf: r.buf, headers: r.headers, keys: r.keys, feed: r.feed,
	}}
	r.cursor, r.buf = log.Cursor{}, nil
	return p
}

// resume takes back the buffer of a prefetcher, after r has advanced past all of its batches.
func (r *partitionReader) resume(p *prefetcher) { r.cursor, r.buf = p.reader.cursor, p.reader.buf }

// read fills b with the next records, within the limits of partitionReader.read, and moves past them. Earlier batches
// still point into the current buffer, so it calls newBuffer before it reads from the log.
//
// It returns false at the end, after an error, and if other queries now share the records. No record is skipped then,
// nor after a panic.
func (p *prefetcher) read(
	b *recordBatch, topics Topics, readBytes, rows, bytes int, newBuffer func() []byte,
) (ok bool) {
	r := &p.reader
	from := r.cursor
	defer func() {
		if !ok {
			r.cursor = from
		}
	}()
	b.reset()
	if r.isShared() || r.fill(b, rows, bytes) != nil {
		return false
	}
	if len(b.values) == 0 {
		from, r.buf = log.Cursor{}, newBuffer()
		if r.read(b, topics, readBytes, rows, bytes) != nil || len(b.values) == 0 {
			return false
		}
	}
	r.next = b.offsets[len(b.offsets)-1] + 1
	return true
}

// buffer returns the memory into which the last batch points.
func (p *prefetcher) buffer() []byte { return p.reader.buf }

// finished reports whether all records have been read.
func (p *prefetcher) finished() bool { return p.reader.finished() }
