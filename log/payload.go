package log

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
)

// A payload file has the records of large batches of one partition, without any headers. The raft log writes it, see
// package raftlog, and segments refer to it, see links.go. Each of them has a hard link to the file, so the file system
// frees it when the last one no longer needs it. Bytes that something refers to never change, except that the
// raft log restores them if they are damaged.

const payloadSuffix = ".payload"

// Payload is a range of a payload file. The bytes are durable.
type Payload struct {
	File          uint64 // the number in its name, which no other payload file has ever had
	Offset, Bytes int64
	Checksum      uint32 // CRC-32C of the bytes
}

// PayloadName returns the name of a payload file in a directory.
func PayloadName(dir string, file uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x", file)+payloadSuffix)
}

// ParsePayloadName returns the number in the base name of a payload file.
func ParsePayloadName(name string) (file uint64, ok bool) {
	digits, ok := strings.CutSuffix(name, payloadSuffix)
	file, err := strconv.ParseUint(digits, 16, 64)
	return file, ok && len(digits) == 16 && err == nil
}

// Matches reports whether data are the bytes that belong in the range.
func (p *Payload) Matches(data []byte) bool { return p.equals([]Block{{Bytes: data}}) }

// equals reports whether the range has exactly the bytes of the blocks.
func (p *Payload) equals(blocks []Block) bool {
	size, crc := int64(0), uint32(0)
	for i := range blocks {
		size += int64(len(blocks[i].Bytes))
	}
	if size != p.Bytes {
		return false
	}
	for i := range blocks {
		crc = checksum(crc, blocks[i].Bytes)
	}
	return crc == p.Checksum
}
