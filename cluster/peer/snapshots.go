package peer

import (
	"bytes"
	"errors"
	"sync"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/fault"
)

// place receives the snapshots of a shard from one connection at a time. A newer connection replaces the current one.
type place struct {
	mu      sync.Mutex
	replica uint64   // the running replica of the shard; 0 = none
	from    *arrival // nil = no snapshot is being received
}

// arrival receives the chunks of one snapshot from a connection. One goroutine uses it.
type arrival struct {
	network *Network
	from    *Hello
	place   *place   // nil before the first chunk
	first   pb.Chunk // without its data
	next    uint64   // number of the next chunk
	bytes   int64    // of the chunks before it
}

// place returns the place of a shard, a new one for its first snapshot.
func (n *Network) place(shard uint64) *place {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.places[shard]
	if p == nil {
		p = new(place)
		n.places[shard] = p
	}
	return p
}

// AcceptSnapshots lets a replica receive snapshots. Call it after dragonboat has started the replica: that deletes the
// files of incomplete snapshots, and dragonboat panics if it cannot append a chunk. Leaders repeat refused snapshots.
func (n *Network) AcceptSnapshots(shard, replica uint64) {
	p := n.place(shard)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drop()
	p.replica = replica
}

// RefuseSnapshots undoes AcceptSnapshots, and drops an incomplete snapshot. Call it before the replica is removed.
func (n *Network) RefuseSnapshots(shard uint64) { n.AcceptSnapshots(shard, 0) }

// chunk passes a chunk to dragonboat.
func (s *arrival) chunk(body []byte) error {
	var chunk pb.Chunk
	if err := decode(&chunk, body); err != nil {
		return fault.New(fault.Invalid, codeMalformed, "decode a chunk: %w", err)
	}
	if err := s.checkChunk(&chunk); err != nil {
		return err
	}
	if chunk.ChunkId == 0 {
		s.bytes = 0
	}
	if intake := s.network.intake; intake != nil {
		next := Chunk{
			Shard: chunk.ShardID, Index: chunk.OnDiskIndex, Offset: s.bytes, Bytes: int64(len(chunk.Data)),
			Last: chunk.IsLastChunk(),
		}
		if err := intake.Snapshot(s.network.life, next); err != nil {
			return err
		}
	}
	s.bytes += int64(len(chunk.Data))
	if s.place == nil {
		s.place = s.network.place(chunk.ShardID)
	}
	s.place.mu.Lock()
	defer s.place.mu.Unlock()
	if chunk.ReplicaID != s.place.replica {
		return errors.New("a chunk for a replica that is not running")
	}
	if chunk.ChunkId == 0 {
		s.place.drop()
		s.place.from, s.first = s, chunk
		s.first.Data = nil
	}
	if s.place.from != s {
		return errors.New("a chunk without those before it")
	}
	s.next = chunk.ChunkId + 1
	if !s.network.chunks(chunk) {
		return errors.New("a chunk was not taken")
	}
	if chunk.IsLastChunk() {
		s.place.from = nil
	}
	return nil
}

// end drops the chunks of an incomplete snapshot.
func (s *arrival) end() {
	if s.place == nil {
		return
	}
	s.place.mu.Lock()
	defer s.place.mu.Unlock()
	if s.place.from == s {
		s.place.drop()
	}
}

// drop makes dragonboat remove the files of the current snapshot. It would keep them for a quarter of an hour:
// repeated interruptions would fill the disk, and after 128 of them it would receive no more snapshots.
// Dragonboat removes a snapshot that is invalid when its last chunk arrives, so this sends an invalid last
// chunk. If dragonboat does not check that one yet, drop sends a first chunk whose header has an impossible
// length, which removes the files too. It needs mu.
func (p *place) drop() {
	s := p.from
	if s == nil {
		return
	}
	p.from = nil
	last := s.first
	last.ChunkId, last.FileChunkId, last.ChunkCount, last.Data = s.next, s.next, pb.LastChunkCount,
		bytes.Repeat([]byte{0xff}, noHeader)
	_ = s.network.chunks(last)
	anew := s.first
	anew.Data = last.Data
	_ = s.network.chunks(anew)
}
