package state

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"leat/cluster/internal/wire"
	"leat/log"
)

// span is the offsets from one up to but not including another. It is never empty.
type span struct {
	from, to log.Offset
	marked   bool // the last offset is the marker of an aborted transaction
}

// spanSet is an immutable set of offsets, so readers and views need no lock to use it. Adjacent spans are merged unless
// a marker separates them. All but the newest spans are delta-encoded, and take about 5 bytes each.
//
// Versions of a set share the array of their chunks. Only the newest version may be added to.
type spanSet struct {
	chunks []spanChunk
	tail   []span // after the chunks; empty only if the set is
	spans  int    // in the chunks and the tail
	total  int64  // offsets in the set, plus those that have been trimmed from it
}

// spanChunk has up to chunkSpans spans. Where chunks begin differs between replicas, so no result may depend on it.
type spanChunk struct {
	encoded []byte     // see appendSpans
	to      log.Offset // of the last span
	total   int64      // spanSet.total up to and including this chunk
}

const chunkSpans = 64

// appendSpans encodes each span as its distance from the previous one, and twice its length plus 1 if it is marked.
func appendSpans(dst []byte, spans []span) []byte {
	dst = wire.AppendUint(dst, len(spans))
	var last log.Offset
	for _, s := range spans {
		length := (s.to - s.from) << 1
		if s.marked {
			length++
		}
		dst, last = wire.AppendUint(wire.AppendUint(dst, s.from-last), length), s.to
	}
	return dst
}

// readSpans decodes what appendSpans has encoded, and appends it to dst.
func readSpans(dst []span, r *wire.Reader) []span {
	var last log.Offset
	for range r.Count() {
		from, length := last+log.Offset(r.Uint()), log.Offset(r.Uint())
		last = from + length>>1
		dst = append(dst, span{from, last, length&1 == 1})
	}
	return dst
}

func countOffsets(spans []span) (n int64) {
	for _, s := range spans {
		n += int64(s.to - s.from)
	}
	return n
}

// search returns the index of the first chunk that ends at or after an offset. The tail has the index len(s.chunks).
func (s *spanSet) search(offset log.Offset) int {
	return sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].to >= offset })
}

// decode appends the spans of a chunk or of the tail to dst.
func (s *spanSet) decode(dst []span, i int) []span {
	if i == len(s.chunks) {
		return append(dst, s.tail...)
	}
	return readSpans(dst, &wire.Reader{Rest: s.chunks[i].encoded})
}

// after iterates over the spans that end after an offset, in order.
func (s spanSet) after(offset log.Offset) iter.Seq[span] {
	return func(yield func(span) bool) {
		var buf [chunkSpans]span
		for i := s.search(offset); i <= len(s.chunks); i++ {
			for _, next := range s.decode(buf[:0], i) {
				if next.to > offset && !yield(next) {
					return
				}
			}
		}
	}
}

// rank returns the number of offsets below the given one, including those that have been trimmed.
func (s *spanSet) rank(offset log.Offset) int64 {
	var buf [chunkSpans]span
	i, n := s.search(offset), s.total
	if i < len(s.chunks) {
		n = s.chunks[i].total
	}
	for _, next := range s.decode(buf[:0], i) {
		n -= int64(max(0, next.to-max(next.from, offset)))
	}
	return n
}

// with returns the union with sorted spans. It encodes only the chunks again that these spans touch.
func (s spanSet) with(added []span) spanSet {
	if len(added) == 0 {
		return s
	}
	first, next := s.search(added[0].from), s
	if first < len(s.chunks) { // older versions still use the array
		next.chunks = append(make([]spanChunk, 0, len(s.chunks)+chunkSpans), s.chunks[:first]...)
	}
	run := make([]span, 0, len(s.tail)+len(added)) // the spans that follow next.chunks
	for i := first; i < len(s.chunks); i++ {
		c, n := s.chunks[i], 0
		for n < len(added) && added[n].from <= c.to {
			n++
		}
		if n == 0 && len(run) == 0 {
			c.total += next.total - s.total
			next.chunks = append(next.chunks, c)
			continue
		}
		run, added = next.merge(s.decode(run, i), added[:n]), added[n:]
		complete := len(run)
		if run[complete-1].to > c.to { // it may touch the first span of the next chunk
			complete--
		}
		if complete >= chunkSpans/2 {
			next.appendChunks(run[:complete], c.total+next.total-s.total-countOffsets(run))
			run = slices.Delete(run, 0, complete)
		}
	}
	run = next.merge(append(run, s.tail...), added)
	complete := (len(run) - 1) / chunkSpans * chunkSpans
	next.appendChunks(run[:complete], next.total-countOffsets(run))
	next.tail = run[complete:]
	if cap(run) > 2*chunkSpans {
		next.tail = slices.Clone(next.tail)
	}
	return next
}

// merge returns the union of some spans of the set with added ones, and updates the counts of the set.
func (s *spanSet) merge(own, added []span) []span {
	s.spans, s.total = s.spans-len(own), s.total-countOffsets(own)
	own = mergeSpans(append(own, added...))
	s.spans, s.total = s.spans+len(own), s.total+countOffsets(own)
	return own
}

// appendChunks divides spans evenly among as few chunks as possible. total is the number of offsets before them.
func (s *spanSet) appendChunks(spans []span, total int64) {
	for left := (len(spans) + chunkSpans - 1) / chunkSpans; left > 0; left-- {
		var buf [8 * chunkSpans]byte
		some := spans[:len(spans)/left]
		spans, total = spans[len(some):], total+countOffsets(some)
		s.chunks = append(s.chunks, spanChunk{slices.Clone(appendSpans(buf[:0], some)), some[len(some)-1].to, total})
	}
}

// mergeSpans sorts and merges spans in place. They overlap only if an import is repeated.
func mergeSpans(all []span) []span {
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	merged := all[:1]
	for _, next := range all[1:] {
		switch last := &merged[len(merged)-1]; {
		case next.from > last.to || next.from == last.to && last.marked:
			merged = append(merged, next)
		case next.to > last.to:
			last.to, last.marked = next.to, next.marked
		}
	}
	return merged
}

// trimmed returns the set without the spans that end before an offset. A span that reaches it stays whole, and absorbs
// the adjacent ones before it. So a reader that stood at their beginning can tell that it has lost no record.
func (s spanSet) trimmed(first log.Offset) spanSet {
	at, before := s.search(first), s.spans
	var kept []span
	var run span // of the last dropped spans that are adjacent
	for i := 0; i <= at; i++ {
		kept = s.decode(kept[:0], i)
		s.spans -= len(kept)
		for ; len(kept) > 0 && kept[0].to < first; kept = kept[1:] {
			if kept[0].from != run.to {
				run.from = kept[0].from
			}
			run.to = kept[0].to
		}
	}
	if len(kept) > 0 && kept[0].from == run.to {
		kept[0].from = run.from
	}
	switch s.spans += len(kept); {
	case s.spans == before:
	case at == len(s.chunks):
		s.chunks, s.tail = nil, kept
	default:
		s.chunks = slices.Clone(s.chunks[at:])
		s.chunks[0].encoded = appendSpans(nil, kept)
	}
	return s
}

// image encodes the set as operations with a fixed number of spans each.
func (s spanSet) image(w *imageWriter, op func([]span) Op) {
	const opSpans = 1024
	var some []span
	left := s.spans
	for next := range s.after(0) {
		if some, left = append(some, next), left-1; len(some) < opSpans && left > 0 {
			continue
		}
		w.piece, some = op(some).Append(w.piece), some[:0]
		if !w.full() {
			return
		}
	}
}
