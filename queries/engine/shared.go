package engine

import (
	"context"
	"log/slog"
	"slices"

	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/feeds"
)

// maxMinReaders is the number of readers that share chunks even if there are more processors: see feeds.Partition.
const maxMinReaders = 4

// readShared fills a batch from a chunk that is shared with other queries. It returns false if the job has to read by
// itself.
func (r *partitionReader) readShared(ctx context.Context, b *recordBatch, rows, bytes int) bool {
	if r.feed == nil {
		return false
	}
	if r.chunk == nil {
		if r.backlog() < r.sharesFrom {
			r.feed.SetPosition(r.next)
			return false
		}
		if r.chunk = r.feed.Acquire(ctx, r.next); r.chunk == nil {
			return false
		}
		r.cursor = log.Cursor{}
		r.noteMisfits(r.chunk.Misfits())
	}
	b.reset()
	c := r.chunk
	from, _ := slices.BinarySearch(c.Offsets, r.next)
	to, bound := from, r.bound()
	if n := len(c.Values); from == 0 && n <= rows && c.ValueBytes <= bytes && c.Offsets[n-1] < bound {
		to, b.bytes = n, c.ValueBytes // most batches are whole chunks
	}
	for ; to < len(c.Values) && to-from < rows && c.Offsets[to] < bound; to++ {
		if to > from && b.bytes+len(c.Values[to]) > bytes {
			break
		}
		b.bytes += len(c.Values[to])
	}
	if to == from {
		r.skipTo(bound)
		return true
	}
	b.values, b.offsets, b.times, b.shared = c.Values[from:to], c.Offsets[from:to], c.Times[from:to], true
	if r.headers {
		b.headers = c.Headers[from:to]
	}
	if r.keys {
		b.keys = c.Keys[from:to]
	}
	r.feed.Decoded(ctx, c, from, to, &b.batch)
	return true
}

// isShared reports whether other queries need the same records. Then it is better to decode them once for all.
func (r *partitionReader) isShared() bool { return r.feed != nil && r.feed.Shared() }

// usesFeed reports whether the reader holds a shared chunk, or other queries need the same records.
func (r *partitionReader) usesFeed() bool { return r.chunk != nil || r.isShared() }

// reportPosition tells the feed, if there is one, how far the job has come without it.
func (r *partitionReader) reportPosition() {
	if r.feed != nil {
		r.feed.SetPosition(r.next)
	}
}

// inSlot calls process. If the current batch is from a shared chunk, it first waits for a slot, see package feeds.
func (r *partitionReader) inSlot(ctx context.Context, process func() error) error {
	if r.chunk != nil {
		r.feed.AcquireSlot(ctx, r.chunk)
		defer r.feed.ReleaseSlot() // also after a panic: other queries need the slot
	}
	return process()
}

// releaseReadChunk releases the chunk once the reader needs no more of its records.
func (r *partitionReader) releaseReadChunk() {
	if c := r.chunk; c != nil && (r.finished() || r.next > c.Offsets[len(c.Offsets)-1]) {
		r.releaseChunk()
	}
}

func (r *partitionReader) releaseChunk() {
	if r.chunk != nil {
		r.feed.Release(r.chunk, r.next)
		r.chunk = nil
	}
}

// sharing says how readers share decoded records with other queries.
type sharing struct {
	feeds      *feeds.Cache // nil if nothing is shared
	minBacklog int          // a partition is shared only while it has at least this many unread records
	readBytes  int
	workers    int
	logger     *slog.Logger
}

// join lets the readers share chunks with other queries.
func (s *sources) join(topics Topics, saved *checkpoint.Checkpoint, o sharing) {
	if o.feeds == nil {
		return
	}
	readers := s.readers
	for i := range saved.Sources {
		of := &saved.Sources[i]
		for _, r := range readers[:len(of.Partitions)] {
			if r.source.Writer != nil { // the job changes the decoded columns, see operators.ResultKeys
				continue
			}
			if r.source.DecodesRecords() {
				continue
			}
			r.sharesFrom = o.minBacklog
			r.feed = o.feeds.Join(feeds.Partition{
				Log: topics, Source: r.source, TopicID: of.TopicID, Number: r.partition, Next: r.next,
				ReadBytes: o.readBytes, MinReaders: max(2, min(o.workers, maxMinReaders)),
				Slots: o.workers, Logger: o.logger,
			})
		}
		readers = readers[len(of.Partitions):]
	}
}

// leave ends the sharing. The readers must not be used again.
func (s *sources) leave() {
	if s == nil {
		return
	}
	for _, r := range s.readers {
		if r.feed == nil {
			continue
		}
		r.releaseChunk()
		r.feed.Leave()
		r.feed = nil
	}
}
