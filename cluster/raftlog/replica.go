package raftlog

import (
	"slices"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// mergeBytes bounds the size of a span that covers several small records: reading a single entry reads all of it.
const mergeBytes = 32 << 10

// span is the place of entries of one replica whose indexes follow each other. The bytes from pos to pos+size may hold
// records of other replicas between those of this one. The first record may begin before the entry first, and the last
// one end after last, but each index from first to last is there once.
type span struct {
	first, last uint64
	pos, size   int64
	seg         *segment
	closed      bool    // takes no more records
	pieces      []piece // of a linked record, which is alone in its span; never changed
}

// bytes returns the size of the entries, including what is in payload files.
func (s *span) bytes() int64 { return s.size + pieceBytes(s.pieces) }

// metadata is everything that is known of a replica except its entries.
type metadata struct {
	state        pb.State
	snapshot     []byte // encoded raftpb.Snapshot, nil for none
	snapIndex    uint64
	snapTerm     uint64
	bootstrap    []byte // encoded raftpb.Bootstrap, if bootstrapped is true
	bootstrapped bool
	compacted    uint64 // entries up to here are removed
}

// replica is what the log holds of one replica. It is guarded by index.mu.
type replica struct {
	id raftio.NodeInfo
	metadata
	durable     uint64 // entries up to here are synced
	durableTerm uint64 // the last term that is synced
	spans       []span // by index, disjoint, gaps possible
}

// lastIndex is the last index among entries, snapshot and compacted entries.
func (r *replica) lastIndex() uint64 {
	last := max(r.snapIndex, r.compacted)
	if n := len(r.spans); n > 0 {
		last = max(last, r.spans[n-1].last)
	}
	return last
}

// add adds the entries of a record. They replace every entry from their first one on.
func (r *replica) add(s span) {
	r.dropFrom(s.first)
	s.closed = s.pieces != nil
	if n := len(r.spans); n > 0 && !s.closed {
		tail := &r.spans[n-1]
		if !tail.closed && tail.seg == s.seg && tail.last+1 == s.first && s.pos+s.size-tail.pos <= mergeBytes {
			tail.last, tail.size = s.last, s.pos+s.size-tail.pos
			return
		}
	}
	r.spans = append(r.spans, s)
	s.seg.spans++
}

// dropFrom removes the entries from first on.
func (r *replica) dropFrom(first uint64) {
	n := len(r.spans)
	if n == 0 || r.spans[n-1].last < first {
		return
	}
	for n > 0 && r.spans[n-1].first >= first {
		n--
		r.spans[n].seg.spans--
	}
	clear(r.spans[n:])
	r.spans = r.spans[:n]
	if n > 0 {
		tail := &r.spans[n-1]
		tail.last = min(tail.last, first-1)
		tail.closed = true
	}
	r.durable = min(r.durable, first-1)
}

// move replaces the place of entries that have been copied to a record.
func (r *replica) move(to span) {
	first, last := to.first, to.last
	out := make([]span, 0, len(r.spans)+2)
	for _, s := range r.spans {
		if s.last < first || s.first > last {
			out = append(out, s)
			continue
		}
		s.seg.spans--
		if s.first < first && first-1 > r.compacted {
			left := s
			left.last, left.closed = first-1, true
			left.seg.spans++
			out = append(out, left)
		}
		if s.last > last {
			right := s
			right.first = last + 1
			right.seg.spans++
			out = append(out, right)
		}
	}
	at, _ := slices.BinarySearchFunc(out, first, func(s span, i uint64) int {
		if s.first < i {
			return -1
		}
		return 1
	})
	to.closed = true
	r.spans = slices.Insert(out, at, to)
	to.seg.spans++
}

// dropTo removes the entries up to index.
func (r *replica) dropTo(index uint64) {
	if index <= r.compacted {
		return
	}
	r.compacted = index
	n := 0
	for n < len(r.spans) && r.spans[n].last <= index {
		r.spans[n].seg.spans--
		n++
	}
	if n > 0 {
		r.spans = slices.Delete(r.spans, 0, n)
	}
}

// dropAll removes every entry.
func (r *replica) dropAll() {
	for i := range r.spans {
		r.spans[i].seg.spans--
	}
	r.spans = nil
}

// find returns which span holds index, -1 for none.
func (r *replica) find(index uint64) int {
	at, found := slices.BinarySearchFunc(r.spans, index, func(s span, i uint64) int {
		switch {
		case s.last < i:
			return -1
		case s.first > i:
			return 1
		}
		return 0
	})
	if !found || index <= r.compacted {
		return -1
	}
	return at
}

// denseEnd returns the last of the entries that follow each other without a gap from index on, index-1 if the entry
// index is missing.
func (r *replica) denseEnd(index uint64) uint64 {
	at := r.find(index)
	if at < 0 {
		return index - 1
	}
	last := r.spans[at].last
	for _, s := range r.spans[at+1:] {
		if s.first != last+1 {
			break
		}
		last = s.last
	}
	return last
}

// covering appends the spans with the entries from low to high-1 that are there without a gap.
func (r *replica) covering(out []span, low, high uint64) []span {
	at := r.find(low)
	if at < 0 {
		return out
	}
	next := r.spans[at].first
	for _, s := range r.spans[at:] {
		if s.first != next || s.first >= high {
			break
		}
		out = append(out, s)
		next = s.last + 1
	}
	return out
}

// addMetadata appends the records with the metadata of the replica.
func (r *replica) addMetadata(b *batch) error {
	id := r.id
	if r.bootstrapped {
		h := header{kind: typeBootstrap, shard: id.ShardID, replica: id.ReplicaID}
		if err := b.add(h, r.bootstrap); err != nil {
			return err
		}
	}
	if !pb.IsEmptyState(r.state) {
		if err := b.addState(id.ShardID, id.ReplicaID, r.state); err != nil {
			return err
		}
	}
	if r.snapshot != nil {
		h := header{kind: typeSnapshot, shard: id.ShardID, replica: id.ReplicaID, a: r.snapIndex, b: r.snapTerm}
		if err := b.add(h, r.snapshot); err != nil {
			return err
		}
	}
	if r.compacted > 0 {
		h := header{kind: typeCompacted, shard: id.ShardID, replica: id.ReplicaID, a: r.compacted}
		return b.add(h, nil)
	}
	return nil
}
