package log

import (
	"leat/internal/fault"
	"leat/internal/iolock"
)

// LargestTimestamp makes SearchTimestamp look for the largest timestamp of the partition.
const LargestTimestamp = -1

// Timestamped is the result of SearchTimestamp.
type Timestamped struct {
	Offset      Offset // -1 if there is no such record
	TimestampMs int64  // -1 likewise
	Pending     bool   // the search has not finished, and the other fields have no meaning
}

// spanShare is the size of a span, in multiples of Options.IndexBytes: 1 MiB by default.
const spanShare = 64

// span is an entry of the timestamp index. It covers the offsets from the end of the span before it.
type span struct {
	end Offset
	// maxMs is at least the timestamp of each of its records, noTime if it has none. It is too high if the record with
	// that timestamp has since been trimmed or compacted.
	maxMs int64
	// What searches have seen through each kind of Filter. This is not saved.
	committed, uncommitted scanned
}

// scanned is the largest timestamp among the visible records of a span that are before an offset.
type scanned struct {
	end   Offset
	maxMs int64
}

// timestampIndex has the largest timestamp in each span of a partition. Producers choose these timestamps, so they can
// be in any order. Searches build the index as far as they need it; appends do not touch it.
//
// Spans are ranges of offsets and not of files, so they stay valid when segments are rewritten or removed.
type timestampIndex struct {
	mu        iolock.Mutex // held during a search
	loaded    bool
	cuts      int    // layout.cuts when it was loaded
	spans     []span // ascending
	lastBytes int    // size of the last span, which grows until it is full
	savedEnd  Offset // of the last span in the file
}

// timestampSearch is one call of SearchTimestamp.
type timestampSearch struct {
	*timestampIndex
	p           *Partition
	filter      Filter
	first, next Offset // of the partition when the call began; next is at most the end of the filter
	spanBytes   int
	budget      int // bytes that the call may still read
	buf         []byte
}

// SearchTimestamp returns the first record that a filter shows whose Record.TimestampMs is ms or later. With
// LargestTimestamp it returns the first of the records with the largest one.
//
// A search reads the records that no search has read before, and about one span. So that the first search of a large
// partition can be abandoned, a call reads little more than Options.SegmentBytes. If that is not enough, the result is
// Pending, and the next call continues.
func (p *Partition) SearchTimestamp(filter Filter, ms int64) (Timestamped, error) {
	p.timestamps.mu.Lock()
	defer p.timestamps.mu.Unlock()
	s := timestampSearch{timestampIndex: &p.timestamps, p: p, spanBytes: spanShare * p.options.IndexBytes}
	s.filter, s.budget = filter, int(p.options.SegmentBytes)
	if err := s.begin(); err != nil {
		return Timestamped{}, err
	}
	search := s.largest
	if ms != LargestTimestamp {
		search = func() (Timestamped, error) { return s.atOrAfter(ms) }
	}
	found, err := search()
	if fault.KindOf(err) == fault.OutOfRange { // records were trimmed meanwhile
		return Timestamped{Pending: true}, nil
	}
	s.save()
	return found, err
}

// begin loads the index if necessary, and drops the spans that have been trimmed.
func (s *timestampSearch) begin() error {
	l := &s.p.layout
	l.mu.Lock()
	s.first, s.next = l.first, min(l.next, s.filter.End)
	cuts, closed := l.cuts, l.closed
	l.mu.Unlock()
	if closed {
		return l.errClosed()
	}
	if !s.loaded || s.cuts != cuts {
		s.loaded, s.cuts = true, cuts
		s.load()
	}
	for len(s.spans) > 0 && s.spans[0].end <= s.first {
		s.spans = s.spans[1:]
	}
	return nil
}

// start returns the first offset of span i that can be read. With len(spans), that is the first one not yet indexed.
func (s *timestampSearch) start(i int) Offset {
	if i == 0 {
		return s.first
	}
	return s.spans[i-1].end
}

// scanned returns what earlier searches with this kind of filter have seen of span i.
func (s *timestampSearch) scanned(i int) *scanned {
	if s.filter.Uncommitted {
		return &s.spans[i].uncommitted
	}
	return &s.spans[i].committed
}

// bound returns an upper bound for the timestamps of the visible records of span i.
func (s *timestampSearch) bound(i int) int64 {
	if s.start(i) >= s.next {
		return noTime
	}
	if known := s.scanned(i); known.end >= min(s.spans[i].end, s.next) {
		return known.maxMs
	}
	return s.spans[i].maxMs
}

func (s *timestampSearch) atOrAfter(ms int64) (Timestamped, error) {
	for i := 0; ; {
		switch {
		case i < len(s.spans) && s.bound(i) < ms:
			i++
		case i == len(s.spans) && s.start(i) >= s.next:
			return Timestamped{Offset: -1, TimestampMs: -1}, nil
		case s.budget <= 0:
			return Timestamped{Pending: true}, nil
		case i == len(s.spans):
			if err := s.extend(); err != nil {
				return Timestamped{}, err
			}
			i = len(s.spans) - 1
		default:
			if found, err := s.within(i, ms); err != nil || found.Offset >= 0 {
				return found, err
			}
		}
	}
}

func (s *timestampSearch) largest() (Timestamped, error) {
	for s.start(len(s.spans)) < s.next {
		if s.budget <= 0 {
			return Timestamped{Pending: true}, nil
		}
		if err := s.extend(); err != nil {
			return Timestamped{}, err
		}
	}
	for s.budget > 0 {
		best, ms := -1, noTime
		for i := range s.spans {
			if bound := s.bound(i); bound > ms {
				best, ms = i, bound
			}
		}
		if best < 0 {
			return Timestamped{Offset: -1, TimestampMs: -1}, nil
		}
		if found, err := s.within(best, ms); err != nil || found.Offset >= 0 {
			return found, err
		}
	}
	return Timestamped{Pending: true}, nil
}

// within returns the first record of span i with a timestamp of ms or later. If there is none, it lowers the span's
// bound to the true value.
func (s *timestampSearch) within(i int, ms int64) (Timestamped, error) {
	maxMs, end := noTime, min(s.spans[i].end, s.next)
	for from := s.filter.Skip(s.start(i)); from < end; {
		frames, err := s.read(s.filter, from)
		if err != nil {
			return Timestamped{}, err
		}
		records := frames.Records(from)
		for r, ok := records.Next(); ok && r.Offset < end; r, ok = records.Next() {
			if maxMs = max(maxMs, r.TimestampMs()); maxMs >= ms {
				return Timestamped{Offset: r.Offset, TimestampMs: maxMs}, nil
			}
		}
		if err := records.Err(); err != nil {
			return Timestamped{}, err
		}
		from = frames.Next()
		if frames.Empty() {
			break
		}
	}
	*s.scanned(i) = scanned{end, maxMs}
	return Timestamped{Offset: -1}, nil
}

// extend indexes the next records. Afterwards there is at least one span.
func (s *timestampSearch) extend() error {
	from := s.start(len(s.spans))
	frames, err := s.read(Unfiltered(), from)
	if err != nil {
		return err
	}
	maxMs, records := noTime, frames.Records(from)
	for r, ok := records.Next(); ok; r, ok = records.Next() {
		maxMs = max(maxMs, r.TimestampMs())
	}
	if err := records.Err(); err != nil {
		return err
	}
	size := frames.end - frames.start
	if len(s.spans) == 0 || s.lastBytes+size > s.spanBytes {
		s.spans, s.lastBytes = append(s.spans, span{maxMs: noTime}), 0
	}
	last := &s.spans[len(s.spans)-1]
	last.end, last.maxMs, s.lastBytes = frames.Next(), max(last.maxMs, maxMs), s.lastBytes+size
	if frames.Empty() { // the partition was cut meanwhile, and the next call loads the index again
		last.end = s.next
	}
	return nil
}

// read reads about one span and takes it from the budget.
func (s *timestampSearch) read(filter Filter, from Offset) (Frames, error) {
	frames, err := s.p.ReadFiltered(filter, from, s.spanBytes, s.buf, true)
	s.buf, s.budget = frames.Bytes(), s.budget-(frames.end-frames.start)
	return frames, err
}
