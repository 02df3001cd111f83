package raftlog

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

const (
	// maxRecordPayload bytes end a record of entries, so that reading a single entry reads little more than that.
	maxRecordPayload = 128 << 10
	// maxKeptBuffer is the largest buffer that is kept for reuse.
	maxKeptBuffer = 4 << 20
)

// batch is a sequence of records that are written together: after a crash either all of them are there or none. It is
// encoded first and sealed once its place in the log is known. The zero batch is empty, and so is one after reset.
type batch struct {
	buf     []byte
	headers []header
	offsets []int
	linked  bool         // a record refers to payload files
	pieces  *payloadSync // makes the pieces of its records durable; nil if they are already

	confirms bool // it only shows that the batch before it was synced, see DB.confirm
}

func (b *batch) reset() {
	if cap(b.buf) > maxKeptBuffer {
		b.buf = nil
	}
	*b = batch{buf: b.buf[:0], headers: b.headers[:0], offsets: b.offsets[:0]}
}

func (b *batch) empty() bool { return len(b.headers) == 0 }

// begin appends space for the header of the next record; the caller appends the payload to buf.
func (b *batch) begin() (start int) {
	start = len(b.buf)
	b.buf = slices.Grow(b.buf, headerSize)[:start+headerSize]
	clear(b.buf[start:])
	return start
}

// finish completes the record that begins at start.
func (b *batch) finish(start int, h header) error {
	length := len(b.buf) - start - headerSize
	if uint64(length) > math.MaxUint32-2*recordAlign {
		return fmt.Errorf("record of %d bytes is larger than the format allows", length)
	}
	h.length = uint32(length)
	if length > 0 {
		h.c = uint64(checksum(0, b.buf[start+headerSize:]))
		end, size := len(b.buf), start+int(h.size())
		b.buf = slices.Grow(b.buf, size-end)[:size]
		clear(b.buf[end:])
		binary.LittleEndian.PutUint32(b.buf[size-4:], endMark)
	}
	h.put(b.buf[start:])
	b.linked = b.linked || h.flags&flagLinked != 0 || h.kind == typePieces
	b.headers = append(b.headers, h)
	b.offsets = append(b.offsets, start)
	return nil
}

// add appends one whole record.
func (b *batch) add(h header, payload []byte) error {
	start := b.begin()
	b.buf = append(b.buf, payload...)
	return b.finish(start, h)
}

func (b *batch) addState(shard, replica uint64, s pb.State) error {
	return b.add(header{kind: typeState, shard: shard, replica: replica, a: s.Term, b: s.Vote, c: s.Commit}, nil)
}

func (b *batch) addSnapshot(shard, replica uint64, ss pb.Snapshot, flags uint8) error {
	payload, err := ss.Marshal()
	if err != nil {
		return fmt.Errorf("encode snapshot metadata: %w", err)
	}
	h := header{kind: typeSnapshot, flags: flags, shard: shard, replica: replica, a: ss.Index, b: ss.Term}
	return b.add(h, payload)
}

func (b *batch) addBootstrap(shard, replica uint64, info pb.Bootstrap) error {
	payload, err := info.Marshal()
	if err != nil {
		return fmt.Errorf("encode bootstrap: %w", err)
	}
	return b.add(header{kind: typeBootstrap, shard: shard, replica: replica}, payload)
}

// addEntries appends the entries in as many records as they need: a record ends when it is large enough or when an
// index is missing.
func (b *batch) addEntries(shard, replica uint64, entries []pb.Entry, flags uint8) error {
	total := 0
	for i := range entries {
		total += len(entries[i].Cmd) + maxEntryOverhead
	}
	b.buf = slices.Grow(b.buf, total+2*recordAlign)
	for len(entries) > 0 {
		start, n := b.begin(), 0
		for n < len(entries) && len(b.buf)-start < maxRecordPayload &&
			entries[n].Index == entries[0].Index+uint64(n) {
			b.buf = appendEntry(b.buf, &entries[n])
			n++
		}
		h := header{
			kind: typeEntries, flags: flags, shard: shard, replica: replica,
			a: entries[0].Index, b: entries[n-1].Index,
		}
		if err := b.finish(start, h); err != nil {
			return err
		}
		entries = entries[n:]
	}
	return nil
}

// seal completes the records for the position where the batch is going to be written.
func (b *batch) seal(durable uint64, fileSeed uint32, pos int64) {
	last := len(b.offsets) - 1
	for i, at := range b.offsets {
		seal(b.buf[at:], i < last, durable, fileSeed, pos+int64(at))
	}
}

// maxEntryOverhead bounds the bytes of an entry besides its command.
const maxEntryOverhead = 6*binary.MaxVarintLen64 + 1

func appendEntry(p []byte, e *pb.Entry) []byte {
	p = binary.AppendUvarint(p, e.Term)
	p = append(p, byte(e.Type))
	p = binary.AppendUvarint(p, e.Key)
	p = binary.AppendUvarint(p, e.ClientID)
	p = binary.AppendUvarint(p, e.SeriesID)
	p = binary.AppendUvarint(p, e.RespondedTo)
	p = binary.AppendUvarint(p, uint64(len(e.Cmd)))
	return append(p, e.Cmd...)
}

// readEntry decodes the entry at the start of p and returns its length, 0 if there is no valid entry. The command of
// the entry is a view of p.
func readEntry(p []byte) (e pb.Entry, used int) {
	var length uint64
	at := 0
	field := func(v *uint64) bool {
		x, n := binary.Uvarint(p[at:])
		if n <= 0 {
			return false
		}
		*v = x
		at += n
		return true
	}
	if !field(&e.Term) || at >= len(p) {
		return pb.Entry{}, 0
	}
	e.Type = pb.EntryType(p[at])
	at++
	if !field(&e.Key) || !field(&e.ClientID) || !field(&e.SeriesID) || !field(&e.RespondedTo) || !field(&length) {
		return pb.Entry{}, 0
	}
	if length > uint64(len(p)-at) {
		return pb.Entry{}, 0
	}
	if length > 0 {
		e.Cmd = p[at : at+int(length) : at+int(length)]
	}
	return e, at + int(length)
}
