package raftlog

import (
	"fmt"
	"math"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// IterateEntries appends the entries from low to high-1 that the log has without a gap, and verifies their checksums.
// It stops after the entry whose upper size limit takes the sum above maxSize, or above Options.ReadBytes; 0 means no
// limit. The sum that it returns is above maxSize in both cases: that tells the caller that there are more entries.
// Damage in a segment is a fault Corrupt, raft_log_corrupt. An entry with a damaged payload is marked, see damage.go.
// During a replay, the entries that were applied before the start have no commands, see replay.go.
//
// Dragonboat asks for one entry with the limit 0 only to look up its term. That entry has only its index and its term.
func (db *DB) IterateEntries(entries []pb.Entry, size, shardID, replicaID, low, high, maxSize uint64) (
	[]pb.Entry, uint64, error,
) {
	limit := db.readBytes
	capped := maxSize != 0 && limit != 0 && maxSize > limit
	r := entryReader{
		id: raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}, next: low, end: high,
		entries: entries, size: size, maxSize: maxSize, payloads: db.journal.payloads,
	}
	if capped {
		r.maxSize = limit
	}
	if maxSize == 0 {
		r.maxSize = math.MaxUint64
	}
	read := db.readEntries
	if maxSize == 0 && high == low+1 {
		read = db.readTerm
	} else {
		r.omitUpTo = db.replays.advance(r.id, low)
		if db.beforeRead != nil {
			db.beforeRead(shardID, low)
		}
	}
	if err := read(&r); err != nil {
		return nil, 0, fmt.Errorf("read entries %d to %d of shard %d replica %d: %w",
			low, high-1, shardID, replicaID, err)
	}
	if r.omitUpTo != 0 && r.next > r.omitUpTo {
		db.replays.end(r.id)
	}
	if capped && r.size > limit {
		r.size = max(r.size, maxSize+1)
	}
	return r.entries, r.size, nil
}

// Entry returns one entry with its command, which is marked if its payload is damaged. ok is false if the log does not
// have the entry.
func (db *DB) Entry(shardID, replicaID, index uint64) (e pb.Entry, ok bool, err error) {
	r := entryReader{
		id: raftio.NodeInfo{ShardID: shardID, ReplicaID: replicaID}, next: index, end: index + 1,
		payloads: db.journal.payloads,
	}
	if err := db.readEntries(&r); err != nil {
		return e, false, fmt.Errorf("read entry %d of shard %d replica %d: %w", index, shardID, replicaID, err)
	}
	if len(r.entries) == 0 {
		return e, false, nil
	}
	return r.entries[0], true, nil
}

func (db *DB) readEntries(r *entryReader) error {
	r.payloads.reading.RLock()
	defer r.payloads.reading.RUnlock()
	var few [8]span
	spans, err := db.index.acquire(few[:0], r.id, r.next, r.end)
	if err != nil {
		return err
	}
	return db.readSpans(r, spans)
}

// readSpans reads from acquired spans, and releases them.
func (db *DB) readSpans(r *entryReader, spans []span) (err error) {
	for i := 0; i < len(spans) && err == nil && r.size <= r.maxSize; i++ {
		buf := db.buffers.read(spans[i].size)
		err = r.read(&spans[i], buf)
		db.buffers.putRead(buf)
	}
	for i := range spans {
		cerr := spans[i].seg.release()
		if err == nil {
			err = cerr
		}
	}
	return err
}

// entryReader collects entries of one replica.
type entryReader struct {
	id        raftio.NodeInfo
	next, end uint64 // indexes of the next entry to read and of the first one not to read
	entries   []pb.Entry
	size      uint64    // sum of the upper size limits of the entries
	maxSize   uint64    // reading stops once size is above it
	payloads  *payloads // if it is nil, linked entries get no commands
	omitUpTo  uint64    // proposals up to this index get no commands
}

// read appends the wanted entries of one span. buf has the size of the span.
func (r *entryReader) read(s *span, buf []byte) error {
	if err := readFull(s.seg.file, buf, s.pos); err != nil {
		return fmt.Errorf("read %s: %w", s.seg.name, err)
	}
	end := min(r.end, s.last+1)
	for at := int64(0); at < s.size && r.next < end && r.size <= r.maxSize; {
		h, ok := parseHeader(buf[at:], s.seg.seed, s.pos+at)
		if !ok {
			return corrupt(s.seg.name, s.pos+at, "the header of a record is damaged")
		}
		mine := h.kind == typeEntries && h.shard == r.id.ShardID && h.replica == r.id.ReplicaID
		if mine && h.a <= r.next && r.next <= h.b {
			body, ok := h.payload(buf[at:])
			if !ok {
				return corrupt(s.seg.name, s.pos+at, "the payload of a record is damaged")
			}
			if h.flags&flagLinked != 0 {
				return r.readLinked(s, body)
			}
			if index, ok := r.decode(body, h.a, min(h.b+1, end)); !ok {
				return corrupt(s.seg.name, s.pos+at, "entry %d cannot be decoded", index)
			}
		}
		at += h.size()
	}
	if r.next < end && r.size <= r.maxSize {
		return corrupt(s.seg.name, s.pos, "entry %d is missing here", r.next)
	}
	return nil
}

// readLinked appends the entry of a span with a linked record.
func (r *entryReader) readLinked(s *span, body []byte) error {
	e, l, ok := readLinked(body)
	if !ok {
		return corrupt(s.seg.name, s.pos, "entry %d cannot be decoded", r.next)
	}
	if r.omits(&e) {
		r.addWithoutCommand(e, len(e.Cmd)+int(pieceBytes(l.pieces)))
		return nil
	}
	intact := true
	if r.payloads == nil {
		e.Cmd = nil
	} else if e.Cmd, intact = l.assemble(r.payloads, e.Cmd); !intact {
		e.RespondedTo = damagedMark
	}
	r.add(e)
	return nil
}

// add appends the next entry.
func (r *entryReader) add(e pb.Entry) {
	e.Index = r.next
	r.entries = append(r.entries, e)
	r.size += uint64(e.SizeUpperLimit())
	r.next++
}

// omits reports whether the next entry, e, is read without its command. Raft itself decodes the commands of the other
// types of entries, such as membership changes.
func (r *entryReader) omits(e *pb.Entry) bool {
	return r.next <= r.omitUpTo && e.Type == pb.EncodedEntry
}

// addWithoutCommand appends the next entry without its command. The size of the command still counts, so that one read
// does not scan the whole log.
func (r *entryReader) addWithoutCommand(e pb.Entry, commandBytes int) {
	e.Cmd, e.RespondedTo = nil, damagedMark
	r.add(e)
	r.size += uint64(commandBytes)
}

// decode appends the wanted entries of a record, which begins with the entry first. It returns false with the index of
// an entry that is invalid.
func (r *entryReader) decode(body []byte, first, end uint64) (index uint64, ok bool) {
	for index = first; index < end && r.size <= r.maxSize; index++ {
		e, used := readEntry(body)
		if used == 0 {
			return index, false
		}
		body = body[used:]
		if index < r.next {
			continue
		}
		if r.omits(&e) {
			r.addWithoutCommand(e, len(e.Cmd))
			continue
		}
		if e.Cmd != nil {
			e.Cmd = append([]byte(nil), e.Cmd...)
		}
		r.add(e)
	}
	return 0, true
}

// ReadRaftState returns the last state and the number of entries that follow lastIndex without a gap. lastIndex is the
// index of the last snapshot.
func (db *DB) ReadRaftState(shardID, replicaID, lastIndex uint64) (raftio.RaftState, error) {
	state := raftio.RaftState{State: db.index.metadata(shardID, replicaID).state}
	if pb.IsEmptyState(state.State) {
		return raftio.RaftState{}, raftio.ErrNoSavedLog
	}
	if n := db.index.entriesAfter(shardID, replicaID, lastIndex); n > 0 {
		state.FirstIndex, state.EntryCount = lastIndex+1, n
	}
	return state, nil
}

// GetSnapshot returns the metadata of the newest snapshot, empty if there is none.
func (db *DB) GetSnapshot(shardID, replicaID uint64) (pb.Snapshot, error) {
	var ss pb.Snapshot
	if encoded := db.index.metadata(shardID, replicaID).snapshot; encoded != nil {
		if err := ss.Unmarshal(encoded); err != nil {
			return pb.Snapshot{}, fmt.Errorf("decode snapshot of shard %d replica %d: %w", shardID, replicaID, err)
		}
	}
	return ss, nil
}

// GetBootstrapInfo returns what the replica was started with, or raftio.ErrNoBootstrapInfo.
func (db *DB) GetBootstrapInfo(shardID, replicaID uint64) (pb.Bootstrap, error) {
	m := db.index.metadata(shardID, replicaID)
	if !m.bootstrapped {
		return pb.Bootstrap{}, raftio.ErrNoBootstrapInfo
	}
	var info pb.Bootstrap
	if err := info.Unmarshal(m.bootstrap); err != nil {
		return pb.Bootstrap{}, fmt.Errorf("decode bootstrap of shard %d replica %d: %w", shardID, replicaID, err)
	}
	return info, nil
}

// ListNodeInfo returns the replicas that have been started on this node, sorted.
func (db *DB) ListNodeInfo() ([]raftio.NodeInfo, error) { return db.index.bootstrapped(), nil }
