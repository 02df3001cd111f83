// Package raftlog keeps the raft logs of all shards of a node in one checksummed write-ahead log. Each call of
// dragonboat is one write and at most one fdatasync, whatever the number of shards in it, and calls at the same time
// share a sync. It implements dragonboat's raftio.ILogDB.
//
// The journal writes batches of records to segment files, syncs and removes them. The index knows in memory where the
// entries of each replica are. A start recovers both from the files. The DB is what dragonboat calls.
//
// # Segment file, "%020d.wal", little endian
//
//	file    := header batch…  zeros
//	batch   := record…          all but the last one carry the flag "more"
//	           the first batch of a file is its checkpoint (see below)
//
//	header, 64 bytes
//	 0          8           12      16           24           32        48    56     60
//	┌──────────┬───────────┬───────┬────────────┬────────────┬─────────┬─────┬──────┬──────┐
//	│"LEATRLOG"│version u32│ zeros │sequence u64│base LSN u64│salt [16]│zeros│CRC32C│"LRL1"│
//	└──────────┴───────────┴───────┴────────────┴────────────┴─────────┴─────┴──────┴──────┘
//	 CRC32C covers bytes 0..55.
//
//	record, a multiple of 64 bytes at a multiple of 64: so its header lies in one disk sector
//	 0      4          8         16          24    32    40    48              56      57       58    60
//	┌──────┬──────────┬─────────┬───────────┬─────┬─────┬─────┬───────────────┬───────┬────────┬─────┬──────┐
//	│CRC32C│length u32│shard u64│replica u64│a u64│b u64│c u64│durable LSN u64│type u8│flags u8│zeros│"LRL1"│
//	├──────┴──────────┴─────────┴───────────┴─────┴─────┴─────┴───────────────┴──┬────┴────────┴─────┴──────┤
//	│payload, length bytes                                                       │zeros   end mark A5 5A A5 5A│
//	└────────────────────────────────────────────────────────────────────────────┴──────────────────────────┘
//	 A record of length 0 is its header alone, 64 bytes. Otherwise c is the CRC32C of the payload, and the record is
//	 the smallest multiple of 64 that holds header, payload and end mark.
//	 The header's CRC32C covers bytes 4..63 and starts from
//	   CRC32C(salt ‖ sequence) xor (position/64 × 0x9E3779B1)
//	 so a record is valid at one position of one file only: bytes that a client sends are never taken for a record.
//	 durable LSN: everything below it was synced before this record was written.
//	 An LSN (log sequence number) is the base LSN of a file plus a position in it. The base of the next file is the
//	 LSN after the last record of this one.
//
//	type          a            b           c          payload
//	1 checkpoint  replicas     –           –          –   begins the first batch of a file; the rest of the batch
//	                                                      repeats the metadata (records 3–6) of every replica
//	2 entries     first index  last index  (CRC)      entries, back to back; flag 2 "copied": from an older file,
//	                                                      replaces no later entries; flag 8 "linked": see below
//	3 state       term         vote        commit     –
//	4 snapshot    index        term        (CRC)      raftpb.Snapshot (protobuf); flag 4 "installed": received from
//	                                                      another node, replaces the entries above a
//	5 compacted   index        –           –          –   entries up to a are removed
//	6 bootstrap   –            –           (CRC)      raftpb.Bootstrap (protobuf), or none when empty
//	7 removal     –            –           –          –   everything about the replica is removed
//	8 to 10       only in the index file, see indexfile.go
//
//	entry := uvarint term, u8 type, uvarint key, uvarint client, uvarint series,
//	         uvarint responded, uvarint length, command bytes
//	         The first entry has index a, the last one b.
//
// # Linked records
//
// The large blocks of an entry may be in payload files, "%016x.payload", which the state machine can use instead of
// writing the same bytes again. Such an entry has a record of its own, and only a segment of version 2 has one. All
// numbers are uvarints.
//
//	linked := number of pieces, piece…, number of cutouts, cutout…, entry whose command lacks the cutouts
//	piece  := stream (two numbers), number of the file, offset, length, CRC32C
//	cutout := bytes of the command since the cutout before, length, index of the piece whose next bytes it is,
//	          number of zeros at its end
package raftlog

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

const (
	plainVersion  = 1
	formatVersion = 2 // of the segments from the first one with a linked record on, and of an index file with pieces

	recordAlign = 64  // records start and end at multiples of it
	sectorSize  = 512 // the smallest unit that a disk writes
	headerSize  = recordAlign

	recordMagic = 0x314c524c // "LRL1"
	endMark     = 0x5aa55aa5
	segmentID   = "LEATRLOG"

	positionMix = 0x9E3779B1 // odd, so distinct positions give distinct seeds
)

type recordType uint8

const (
	typeCheckpoint recordType = 1 + iota
	typeEntries
	typeState
	typeSnapshot
	typeCompacted
	typeBootstrap
	typeRemoval
	typePosition
	typeSpans
	typePieces
)

const (
	flagMore      = 1
	flagCopied    = 2
	flagInstalled = 4
	flagLinked    = 8
	flagsKnown    = flagMore | flagCopied | flagInstalled | flagLinked
)

// header is a record's header without its checksum.
type header struct {
	shard, replica uint64
	a, b, c        uint64
	durable        uint64
	length         uint32
	kind           recordType
	flags          uint8
}

func checksum(seed uint32, p []byte) uint32 {
	return crc32.Update(seed, crc32.MakeTable(crc32.Castagnoli), p)
}

func roundUp(n int64) int64 { return (n + recordAlign - 1) &^ (recordAlign - 1) }

// size is the length of the whole record in the file.
func (h *header) size() int64 {
	if h.length == 0 {
		return headerSize
	}
	return roundUp(headerSize + int64(h.length) + 4)
}

// put encodes everything except what seal adds.
func (h *header) put(p []byte) {
	_ = p[headerSize-1]
	le := binary.LittleEndian
	le.PutUint32(p[4:], h.length)
	le.PutUint64(p[8:], h.shard)
	le.PutUint64(p[16:], h.replica)
	le.PutUint64(p[24:], h.a)
	le.PutUint64(p[32:], h.b)
	le.PutUint64(p[40:], h.c)
	p[56] = byte(h.kind)
	p[57] = h.flags
	p[58], p[59] = 0, 0
	le.PutUint32(p[60:], recordMagic)
}

func headerSeed(fileSeed uint32, pos int64) uint32 {
	return fileSeed ^ uint32(uint64(pos)/recordAlign)*positionMix
}

// seal completes an encoded header for the position where it is going to be written.
func seal(p []byte, more bool, durable uint64, fileSeed uint32, pos int64) {
	if more {
		p[57] |= flagMore
	}
	binary.LittleEndian.PutUint64(p[48:], durable)
	binary.LittleEndian.PutUint32(p, checksum(headerSeed(fileSeed, pos), p[4:headerSize]))
}

// parseHeader decodes the header at pos. It returns false if there is no valid one.
func parseHeader(p []byte, fileSeed uint32, pos int64) (header, bool) {
	le := binary.LittleEndian
	if len(p) < headerSize || le.Uint32(p[60:]) != recordMagic {
		return header{}, false
	}
	if le.Uint32(p) != checksum(headerSeed(fileSeed, pos), p[4:headerSize]) {
		return header{}, false
	}
	return header{
		length:  le.Uint32(p[4:]),
		shard:   le.Uint64(p[8:]),
		replica: le.Uint64(p[16:]),
		a:       le.Uint64(p[24:]),
		b:       le.Uint64(p[32:]),
		c:       le.Uint64(p[40:]),
		durable: le.Uint64(p[48:]),
		kind:    recordType(p[56]),
		flags:   p[57],
	}, true
}

// payload returns the payload of the record that p begins with, false if it is damaged or incomplete.
func (h *header) payload(p []byte) ([]byte, bool) {
	size := h.size()
	if int64(len(p)) < size {
		return nil, false
	}
	if h.length == 0 {
		return nil, true
	}
	end := headerSize + int64(h.length)
	if binary.LittleEndian.Uint32(p[size-4:]) != endMark || !allZero(p[end:size-4]) {
		return nil, false
	}
	body := p[headerSize:end]
	return body, uint64(checksum(0, body)) == h.c
}

// fileHeader is the header of a segment file and of the index.
type fileHeader struct {
	sequence uint64
	base     uint64
	salt     [16]byte
	linked   bool // the version is formatVersion, not plainVersion
}

func (h *fileHeader) put(p []byte, id string) {
	clear(p[:headerSize])
	le := binary.LittleEndian
	copy(p, id)
	le.PutUint32(p[8:], plainVersion)
	if h.linked {
		le.PutUint32(p[8:], formatVersion)
	}
	le.PutUint64(p[16:], h.sequence)
	le.PutUint64(p[24:], h.base)
	copy(p[32:48], h.salt[:])
	le.PutUint32(p[56:], checksum(0, p[:56]))
	le.PutUint32(p[60:], recordMagic)
}

// parse decodes a file header. It returns version 0 if the checksum is wrong.
func (h *fileHeader) parse(p []byte, id string) (version uint32) {
	le := binary.LittleEndian
	if len(p) < headerSize || string(p[:8]) != id || le.Uint32(p[60:]) != recordMagic ||
		le.Uint32(p[56:]) != checksum(0, p[:56]) {
		return 0
	}
	h.sequence = le.Uint64(p[16:])
	h.base = le.Uint64(p[24:])
	copy(h.salt[:], p[32:48])
	return le.Uint32(p[8:])
}

// seed starts the checksums of the records of this file.
func (h *fileHeader) seed() uint32 {
	var p [24]byte
	copy(p[:], h.salt[:])
	binary.LittleEndian.PutUint64(p[16:], h.sequence)
	return checksum(0, p[:])
}

func allZero(p []byte) bool { return bytes.Count(p, []byte{0}) == len(p) }
