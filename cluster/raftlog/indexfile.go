package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/raftio"

	"leat/internal/iolock"
	"leat/log"
)

// The index file is the index in memory as it was at one position of the log. With it a start reads only what was
// written after that position. It is replaced by rename.
//
//	file    := header record…    one batch of records as in a segment, see format.go
//	header     as of a segment, with "LEATRIDX", the sequence and the base LSN of the segment with the position, and a
//	           salt of zeros
//	record  := position, then for every replica its metadata (records 3–6), its spans and their pieces
//
//	type        a         b         c             payload
//	8 position  replicas  position  segment seed  –     Everything before this position of the segment has been synced
//	                                                    and is covered by the index. The seed starts the checksums of
//	                                                    that segment.
//	9 spans     number    –         (CRC)         span, back to back, in the order of their indexes
//	10 pieces   index     –         (CRC)         the pieces of a linked entry, as they begin its record. A file with
//	                                                    such a record has version 2.
//
//	span    := uvarint first index less the last of the previous span (or 0), number of entries less 1, sequence of
//	           the segment, position / 64, size / 64
//
// The file only saves time, and proves that the log had reached the position: if it is missing or any checksum in it
// is wrong, a start reads the segments from their beginning.
const (
	indexID   = "LEATRIDX"
	indexName = "index"
)

// encode appends the records of the index file for the index at the end of the log.
func (x *index) encode(b *batch, end position) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	h := header{kind: typePosition, a: uint64(len(x.replicas)), b: uint64(end.pos), c: uint64(end.seed)}
	if err := b.add(h, nil); err != nil {
		return err
	}
	for _, id := range x.sortedIDs() {
		r := x.replicas[id]
		if err := r.addMetadata(b); err != nil {
			return err
		}
		var payload []byte
		last := uint64(0)
		for i := range r.spans {
			s := &r.spans[i]
			payload = binary.AppendUvarint(payload, s.first-last)
			payload = binary.AppendUvarint(payload, s.last-s.first)
			payload = binary.AppendUvarint(payload, s.seg.sequence)
			payload = binary.AppendUvarint(payload, uint64(s.pos)/recordAlign)
			payload = binary.AppendUvarint(payload, uint64(s.size)/recordAlign)
			last = s.last
		}
		h := header{kind: typeSpans, shard: id.ShardID, replica: id.ReplicaID, a: uint64(len(r.spans))}
		if err := b.add(h, payload); err != nil {
			return err
		}
		for i := range r.spans {
			if s := &r.spans[i]; s.pieces != nil {
				h := header{kind: typePieces, shard: id.ShardID, replica: id.ReplicaID, a: s.first}
				if err := b.add(h, appendPieces(nil, s.pieces)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// indexFile reads and replaces the index file.
type indexFile struct {
	dir string
	fs  log.FS

	bytes atomic.Int64 // of the file, if this process has saved it

	mu        iolock.Mutex
	end       uint64 // LSN that the file reaches, 0 for none
	discarded bool   // the log is damaged: the next start has to read all of it
}

// reached returns the LSN that the file reaches.
func (f *indexFile) reached() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.end
}

// save replaces the file with the records in b, which describe the log up to end.
func (f *indexFile) save(b *batch, end position) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.discarded {
		return nil
	}
	fh := fileHeader{sequence: end.sequence, base: end.base, linked: b.linked}
	data := make([]byte, headerSize, headerSize+len(b.buf))
	fh.put(data, indexID)
	b.seal(end.lsn(), fh.seed(), headerSize)
	data = append(data, b.buf...)
	name := filepath.Join(f.dir, indexName)
	file, err := f.fs.Create(name + tempSuffix)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(data, 0); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := f.fs.Rename(name+tempSuffix, name); err != nil {
		return err
	}
	f.end = end.lsn()
	f.bytes.Store(int64(len(data)))
	return nil
}

// discard removes the file and saves none any more, so that the next start reads and verifies the whole log.
func (f *indexFile) discard() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.discarded = true
	if err := removeFile(f.fs, filepath.Join(f.dir, indexName)); err != nil {
		return err
	}
	return f.fs.SyncDir(f.dir)
}

// savedIndex is the content of an index file whose checksums are right. Without a file its position is the zero value.
type savedIndex struct {
	end     position
	records []record
}

// record is a record as read from a file.
type record struct {
	header
	pos  int64
	body []byte // the payload, if it is needed after the scan
}

// load reads the file.
func (f *indexFile) load() (savedIndex, error) {
	name := filepath.Join(f.dir, indexName)
	file, err := f.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return savedIndex{}, nil
	}
	if err != nil {
		return savedIndex{}, fmt.Errorf("open the index of the raft log: %w", err)
	}
	size, err := file.Size()
	data := make([]byte, max(size, 0))
	if err == nil {
		err = readFull(file, data, 0)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return savedIndex{}, fmt.Errorf("read the index of the raft log: %w", err)
	}
	var fh fileHeader
	if version := fh.parse(data, indexID); version > formatVersion {
		return savedIndex{}, unknownVersion(name, version)
	} else if version == 0 {
		return savedIndex{}, nil
	}
	return parseIndex(data, &fh), nil
}

// parseIndex decodes the records after the header of an index file.
func parseIndex(data []byte, fh *fileHeader) (saved savedIndex) {
	seed, more := fh.seed(), true
	for pos := int64(headerSize); more; {
		h, ok := parseHeader(data[min(pos, int64(len(data))):], seed, pos)
		if !ok {
			return savedIndex{}
		}
		body, ok := h.payload(data[pos:])
		if !ok || (h.kind == typePosition) != (pos == headerSize) {
			return savedIndex{}
		}
		if h.kind == typePosition {
			saved.end = position{sequence: fh.sequence, base: fh.base, seed: uint32(h.c), pos: int64(h.b)}
		}
		saved.records = append(saved.records, record{h, pos, body})
		pos += h.size()
		more = h.flags&flagMore != 0
	}
	return saved
}

// restoreIndex fills the index from the index file, after the segments up to its position have been opened. Spans in
// segments that were removed since get a closed one: the records after the position replace or remove them.
func (r *recovery) restoreIndex(saved *savedIndex) error {
	name := filepath.Join(r.journal.dir, indexName)
	for i := range saved.records {
		rec := &saved.records[i]
		switch rec.kind {
		case typePosition:
		case typeSpans:
			if !r.restoreSpans(rec) {
				return corrupt(name, rec.pos, "the places of entries are invalid")
			}
		case typePieces:
			if !r.restorePieces(rec) {
				return corrupt(name, rec.pos, "the pieces of an entry are invalid")
			}
		case typeState, typeSnapshot, typeCompacted, typeBootstrap:
			r.index.apply(&rec.header, rec.body, nil, 0)
		default:
			return corrupt(name, rec.pos, "a record of type %d is not allowed here", rec.kind)
		}
	}
	r.indexFile.end = saved.end.lsn()
	return nil
}

func (r *recovery) restoreSpans(rec *record) bool {
	rep := r.index.replica(raftio.NodeInfo{ShardID: rec.shard, ReplicaID: rec.replica})
	p, last := rec.body, uint64(0)
	for range rec.a {
		var v [5]uint64
		var ok bool
		if p, ok = readUvarints(p, v[:]); !ok {
			return false
		}
		s := span{seg: r.segmentOf(v[2]), pos: int64(v[3] * recordAlign), size: int64(v[4] * recordAlign), closed: true}
		s.first = last + v[0]
		s.last = s.first + v[1]
		if v[0] == 0 || s.last < s.first || s.seg == nil || s.seg.file != nil && s.pos+s.size > s.seg.end {
			return false
		}
		s.seg.spans++
		rep.spans, last = append(rep.spans, s), s.last
	}
	return len(p) == 0
}

func (r *recovery) restorePieces(rec *record) bool {
	rep := r.index.replica(raftio.NodeInfo{ShardID: rec.shard, ReplicaID: rec.replica})
	at := rep.find(rec.a)
	if at < 0 || rep.spans[at].first != rep.spans[at].last {
		return false
	}
	rep.spans[at].pieces, _ = readPieces(rec.body)
	return rep.spans[at].pieces != nil
}

// segmentOf returns the segment with a sequence number: without a file if it was removed, nil if it never
// existed.
func (r *recovery) segmentOf(sequence uint64) *segment {
	segments := r.journal.segments
	first := segments[0].sequence
	if sequence < first {
		return &segment{name: filepath.Join(r.journal.dir, segmentName(sequence)), sequence: sequence}
	}
	if sequence-first >= uint64(len(segments)) {
		return nil
	}
	return segments[sequence-first]
}
