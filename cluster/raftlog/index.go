package raftlog

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/log"
)

// index keeps the metadata of each replica in memory, and the positions of its entries in the log.
//
// Only records that are written, or read at start, change it: journal.mu is held then, besides the mutex here.
type index struct {
	mu       sync.Mutex
	replicas map[raftio.NodeInfo]*replica
	closed   error // the reason why the segments can no longer be read
}

func newIndex() *index { return &index{replicas: make(map[raftio.NodeInfo]*replica)} }

// sortedIDs returns the replicas by shard and number. It needs mu.
func (x *index) sortedIDs() []raftio.NodeInfo {
	return slices.SortedFunc(maps.Keys(x.replicas), func(a, b raftio.NodeInfo) int {
		return cmp.Or(cmp.Compare(a.ShardID, b.ShardID), cmp.Compare(a.ReplicaID, b.ReplicaID))
	})
}

// replica returns a replica and adds it if it is new. It needs mu.
func (x *index) replica(id raftio.NodeInfo) *replica {
	r := x.replicas[id]
	if r == nil {
		r = &replica{id: id}
		x.replicas[id] = r
	}
	return r
}

// applyBatch applies the records of a batch that was written at the end of seg.
func (x *index) applyBatch(b *batch, seg *segment) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range b.headers {
		h, at := &b.headers[i], int64(b.offsets[i])
		x.apply(h, b.buf[at+headerSize:at+headerSize+int64(h.length)], seg, seg.end+at)
	}
}

// apply applies one record, which lies at pos of seg. It needs mu.
func (x *index) apply(h *header, body []byte, seg *segment, pos int64) {
	id := raftio.NodeInfo{ShardID: h.shard, ReplicaID: h.replica}
	if h.kind == typeCheckpoint {
		return
	}
	if h.kind == typeRemoval {
		if r := x.replicas[id]; r != nil {
			r.dropAll()
			delete(x.replicas, id)
		}
		return
	}
	r := x.replica(id)
	switch h.kind {
	case typeEntries:
		s := span{first: h.a, last: h.b, seg: seg, pos: pos, size: h.size()}
		if h.flags&flagLinked != 0 {
			s.pieces, _ = readPieces(body)
		}
		if h.flags&flagCopied != 0 {
			r.move(s)
		} else {
			r.add(s)
		}
	case typeState:
		r.state = pb.State{Term: h.a, Vote: h.b, Commit: h.c}
	case typeSnapshot:
		if h.a > r.snapIndex {
			r.snapshot, r.snapIndex, r.snapTerm = slices.Clone(body), h.a, h.b
			if h.flags&flagInstalled != 0 {
				r.dropFrom(h.a + 1)
			}
		}
	case typeCompacted:
		r.dropTo(h.a)
	case typeBootstrap:
		r.bootstrap, r.bootstrapped = slices.Clone(body), true
	}
}

// metadata returns what is known of a replica except its entries, the zero value if there is no such replica.
func (x *index) metadata(shardID, replicaID uint64) metadata {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]; r != nil {
		return r.metadata
	}
	return metadata{}
}

// entriesAfter returns how many entries follow index without a gap.
func (x *index) entriesAfter(shardID, replicaID, index uint64) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]; r != nil {
		return r.denseEnd(index+1) - index
	}
	return 0
}

// bootstrapped returns the replicas that have been started on this node, sorted.
func (x *index) bootstrapped() []raftio.NodeInfo {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.DeleteFunc(x.sortedIDs(), func(id raftio.NodeInfo) bool { return !x.replicas[id].bootstrapped })
}

// acquire appends the spans with the entries from low to high-1 that are there without a gap. The caller releases their
// segments.
func (x *index) acquire(out []span, id raftio.NodeInfo, low, high uint64) ([]span, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed != nil {
		return out, x.closed
	}
	if r := x.replicas[id]; r != nil && low < high {
		out = r.covering(out, low, high)
	}
	for i := range out {
		out[i].seg.acquire()
	}
	return out, nil
}

// close makes every later acquire fail with err.
func (x *index) close(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closed = err
}

// durable returns the last index of a replica that is synced, 0 if there is none.
func (x *index) durable(shardID, replicaID uint64) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]; r != nil {
		return r.durable
	}
	return 0
}

// durableTerm returns the last term of a replica that is synced, 0 if there is none.
func (x *index) durableTerm(shardID, replicaID uint64) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]; r != nil {
		return r.durableTerm
	}
	return 0
}

// markDurable raises the durable indexes and terms after the sync of the updates. One worker saves a replica, one call
// at a time: so the last entry of the updates is the last one that the replica has.
func (x *index) markDurable(updates []pb.Update) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range updates {
		u := &updates[i]
		r := x.replicas[raftio.NodeInfo{ShardID: u.ShardID, ReplicaID: u.ReplicaID}]
		if r == nil {
			continue
		}
		r.durableTerm = r.state.Term
		if len(u.EntriesToSave) > 0 || !pb.IsEmptySnapshot(u.Snapshot) {
			r.durable = max(r.durable, r.lastIndex())
		}
	}
}

// addCheckpoint appends the batch that a segment begins with: the metadata of every replica, so that no older segment
// is needed for it.
func (x *index) addCheckpoint(b *batch) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if err := b.add(header{kind: typeCheckpoint, a: uint64(len(x.replicas))}, nil); err != nil {
		return err
	}
	for _, id := range x.sortedIDs() {
		if err := x.replicas[id].addMetadata(b); err != nil {
			return err
		}
	}
	return nil
}

// uses reports whether there are live entries in a segment.
func (x *index) uses(seg *segment) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return seg.spans > 0
}

func (x *index) liveBytes(seg *segment) (n int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range x.replicas {
		for i := range r.spans {
			if r.spans[i].seg == seg {
				n += r.spans[i].size
			}
		}
	}
	return n
}

// liveSpans returns the spans in a segment, without the entries that were compacted.
func (x *index) liveSpans(seg *segment) (out []liveSpan) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, id := range x.sortedIDs() {
		r := x.replicas[id]
		for _, s := range r.spans {
			if s.seg == seg {
				s.first = max(s.first, r.compacted+1)
				out = append(out, liveSpan{id, s})
			}
		}
	}
	return out
}

// payload implements DB.Payload.
func (x *index) payload(id raftio.NodeInfo, index uint64, stream Stream) *log.Payload {
	x.mu.Lock()
	defer x.mu.Unlock()
	r := x.replicas[id]
	if r == nil || index > r.durable {
		return nil
	}
	if at := r.find(index); at >= 0 {
		for _, c := range r.spans[at].pieces {
			if c.stream == stream {
				return new(c.Payload)
			}
		}
	}
	return nil
}

// payloadFiles returns the numbers of the payload files that live entries refer to.
func (x *index) payloadFiles() map[uint64]bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	used := map[uint64]bool{}
	for _, r := range x.replicas {
		for i := range r.spans {
			for _, c := range r.spans[i].pieces {
				used[c.File] = true
			}
		}
	}
	return used
}

// lastWasteful implements DB.LastWasteful. limit is the size of obsolete pieces that is tolerated.
func (x *index) lastWasteful(shardID, replicaID uint64, limit int64) (last uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]
	if r == nil {
		return 0
	}
	obsolete, total := map[uint64]int64{}, int64(0) // by file, the bytes before its first live piece
	for i := range r.spans {
		for _, c := range r.spans[i].pieces {
			if _, known := obsolete[c.File]; !known {
				obsolete[c.File] = c.Offset
				total += c.Offset
			}
			if obsolete[c.File] > 0 {
				last = r.spans[i].last
			}
		}
	}
	if total <= limit {
		return 0
	}
	return last
}

// pieces returns the pieces of a replica's entries from first to last, in their order.
func (x *index) pieces(id raftio.NodeInfo, first, last uint64) (all []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	r := x.replicas[id]
	if r == nil {
		return nil
	}
	from := sort.Search(len(r.spans), func(i int) bool { return r.spans[i].last >= first })
	for i := from; i < len(r.spans) && r.spans[i].first <= last; i++ {
		for _, c := range r.spans[i].pieces {
			all = append(all, Piece{Index: r.spans[i].first, Stream: c.stream, Payload: c.Payload})
		}
	}
	return all
}

// entriesWithin returns how many of the newest entries of a replica take at most so many bytes together.
func (x *index) entriesWithin(shardID, replicaID uint64, bytes int64) (n uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]; r != nil {
		for _, s := range slices.Backward(r.spans) {
			if bytes -= s.bytes(); bytes < 0 {
				break
			}
			n += s.last - s.first + 1
		}
	}
	return n
}

// exceedsUpTo implements DB.ExceedsUpTo.
func (x *index) exceedsUpTo(shardID, replicaID, index uint64, bytes int64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]; r != nil {
		for i := 0; i < len(r.spans) && r.spans[i].last <= index && bytes >= 0; i++ {
			bytes -= r.spans[i].bytes()
		}
	}
	return bytes < 0
}

// bytesAfter implements DB.BytesAfter. It leaves out mergeBytes, because a span of small records may also cover that
// much of earlier entries and of other replicas.
func (x *index) bytesAfter(shardID, replicaID, index uint64) (n int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}]; r != nil {
		for _, s := range slices.Backward(r.spans) {
			if s.last <= max(index, r.snapIndex) {
				break
			}
			n += s.bytes()
		}
	}
	return max(0, n-mergeBytes)
}

// bytesAfterSnapshots returns the size of all entries after the last snapshots.
func (x *index) bytesAfterSnapshots() (n int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range x.replicas {
		for i := range r.spans {
			if r.spans[i].last > r.snapIndex {
				n += r.spans[i].bytes()
			}
		}
	}
	return n
}
