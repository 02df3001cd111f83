package fsm

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"leat/cluster/state"
	"leat/log"
)

// Digest is a checksum of the contents of a replica at a raft index. It covers the state, the end of each partition,
// and the records appended since the last comparison. Replicas with the same digest are equal.
type Digest struct{ Index, Sum uint64 }

// digestsKept is how many digests of a shard a node keeps, because other replicas may be behind.
const digestsKept = 8

// digests are the digests of one Machine. The sum of the appended records is only known if the Machine has appended all
// of them since it was opened. Otherwise it skips the next comparison.
type digests struct {
	appendedSum uint64 // sum of the records since the last comparison; used only by Update
	complete    bool   // appendedSum covers all records since then; used only by Update

	computing sync.Mutex // held by compute

	mu      sync.Mutex
	pending []*pendingDigest // ascending by raft index
	last    []Digest         // ascending
}

// pendingDigest has the data from which a digest will be computed.
type pendingDigest struct {
	index    uint64
	appended uint64
	view     *state.View
	ends     []partitionEnd
}

type partitionEnd struct {
	id   state.PartitionID
	next log.Offset
}

func (p *pendingDigest) compute() Digest {
	image := xxhash.New()
	_ = p.view.Image(imagePiece, func(piece []byte) error {
		_, err := image.Write(piece)
		return err
	})
	sum := mix(p.appended, image.Sum64())
	for _, end := range p.ends {
		sum = mix(sum, end.id.Topic, uint64(end.id.Partition), uint64(end.next))
	}
	return Digest{p.index, sum}
}

// mix returns a hash of a sum and numbers.
func mix(sum uint64, numbers ...uint64) uint64 {
	var buf [8 * 8]byte
	b := binary.LittleEndian.AppendUint64(buf[:0], sum)
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return xxhash.Sum64(b)
}

// appended adds the records that an entry appends to a partition to the sum.
func (d *digests) appended(f *openFrame) {
	if f.replay {
		d.complete = false
		return
	}
	for i := range f.batch.Blocks {
		b := &f.batch.Blocks[i]
		d.appendedSum = mix(d.appendedSum,
			f.id.Topic, uint64(f.id.Partition), uint64(f.base), uint64(b.Count), xxhash.Sum64(b.Bytes))
	}
}

// reset discards all digests, because the state is replaced by a snapshot.
func (d *digests) reset() {
	d.complete = false
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending, d.last = nil, nil
}

func (d *digests) add(p *pendingDigest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = append(d.pending, p)
}

// compute computes the pending digests. It does not hold mu meanwhile.
func (d *digests) compute(s *Store) {
	d.computing.Lock()
	defer d.computing.Unlock()
	for {
		d.mu.Lock()
		if len(d.pending) == 0 {
			d.mu.Unlock()
			return
		}
		first := d.pending[0]
		d.mu.Unlock()
		digest := first.compute()
		s.releaseView(&first.view)
		d.mu.Lock()
		if len(d.pending) > 0 && d.pending[0] == first { // otherwise reset was called meanwhile
			d.pending = d.pending[1:]
			d.last = append(d.last, digest)
			d.last = slices.Clone(d.last[max(0, len(d.last)-digestsKept):])
		}
		d.mu.Unlock()
	}
}

func (d *digests) all() []Digest {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.last)
}
