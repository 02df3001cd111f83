package recordbatch

import (
	"bytes"
	"encoding/binary"
)

// isPortable reports whether all clients can read compressed records. The decompressors of the node accept more. Above
// all they read a sequence of frames, whereas many clients fail after the first one, or silently drop the rest. The
// records must have been decompressed without an error, to size bytes.
func isPortable(records []byte, kind, size int) bool {
	switch kind {
	case gzipped:
		return isOneGzipMember(records, size)
	case snappy:
		return isPortableSnappy(records)
	case lz4:
		return isPortableLZ4(records)
	case zstandard:
		return isPortableZstandard(records)
	}
	return true
}

// isOneGzipMember uses the trailer of a member, which has the checksum and the size of its data. If the last member has
// all the data, any other one is empty, so its trailer consists of zeros.
func isOneGzipMember(src []byte, size int) bool {
	const afterEmptyMember = "\x00\x00\x00\x00\x00\x00\x00\x00\x1f\x8b"
	return len(src) >= 4 && int(binary.LittleEndian.Uint32(src[len(src)-4:])) == size &&
		!bytes.Contains(src, []byte(afterEmptyMember))
}

// isPortableLZ4 reports whether src is one frame of independent blocks. Java's client reads no others.
func isPortableLZ4(src []byte) bool {
	const (
		magic, shortHeader = "\x04\x22\x4d\x18", 7
		// Flags in the byte after the magic number.
		independent, blockChecksums, contentSize, contentChecksum = 0x20, 0x10, 0x08, 0x04
		notCompressed                                             = 1 << 31 // in the length of a block
	)
	if len(src) < shortHeader || !bytes.HasPrefix(src, []byte(magic)) || src[len(magic)]&independent == 0 {
		return false
	}
	optional := func(flag byte, size int) int {
		if src[len(magic)]&flag == 0 {
			return 0
		}
		return size
	}
	for at := shortHeader + optional(contentSize, 8); at+4 <= len(src); {
		length := binary.LittleEndian.Uint32(src[at:])
		if length == 0 {
			return at+4+optional(contentChecksum, 4) == len(src)
		}
		at += 4 + int(length&^notCompressed) + optional(blockChecksums, 4)
	}
	return false
}

// isPortableZstandard reports whether src is one frame with a window that libzstd accepts.
func isPortableZstandard(src []byte) bool {
	const (
		magic                      = "\x28\xb5\x2f\xfd"
		singleSegment, hasChecksum = 0x20, 0x04     // flags in the byte after the magic number
		widestWindow               = (27 - 10) << 3 // descriptor of 128 MiB
		blockHeader, checksum      = 3, 4           // bytes
		lastBlock, repeatedOne     = 1, 1           // the lowest bit of a block's header, and the type in the next two
	)
	src, ok := bytes.CutPrefix(src, []byte(magic))
	if !ok || len(src) < 2 || src[0]&singleSegment == 0 && src[1] > widestWindow {
		return false
	}
	// The flags are followed by the window, the ID of a dictionary and the size of the content. A single segment has no
	// window, and at least one byte for its size.
	flags, end := src[0], len(src)
	at := 1 + [...]int{0, 1, 2, 4}[flags&3] + [...]int{0, 2, 4, 8}[flags>>6]
	if flags&singleSegment == 0 || flags>>6 == 0 {
		at++
	}
	if flags&hasChecksum != 0 {
		end -= checksum
	}
	for at+blockHeader <= end {
		header := int(src[at]) | int(src[at+1])<<8 | int(src[at+2])<<16
		length := header >> 3
		if header>>1&3 == repeatedOne { // the block has one byte, which is repeated that often
			length = 1
		}
		at += blockHeader + length
		if header&lastBlock != 0 {
			return at == end
		}
	}
	return false
}

func isPortableSnappy(src []byte) bool {
	if !bytes.HasPrefix(src, xerialMagic) || len(src) < xerialHeader {
		return !usesS2(src)
	}
	if version := int32(binary.BigEndian.Uint32(src[len(xerialMagic):])); version < 1 { // Java's client refuses it
		return false
	}
	for rest := src[xerialHeader:]; len(rest) > 0; {
		end := 4 + int(binary.BigEndian.Uint32(rest))
		if usesS2(rest[4:end]) {
			return false
		}
		rest = rest[end:]
	}
	return true
}

// usesS2 reports whether a valid block has the extension that S2 adds to snappy: a short copy with the offset 0, which
// repeats the offset of the copy before it.
func usesS2(block []byte) bool {
	const (
		literal, copy1, copy2, copy4 = 0, 1, 2, 3 // the low bits of a tag
		longLiteral                  = 60         // from here on, the length is in the next 1 to 4 bytes
	)
	_, at := binary.Uvarint(block)
	for at < len(block) {
		switch tag := int(block[at]); tag & 3 {
		case literal:
			length := tag >> 2
			if length >= longLiteral {
				var field [4]byte
				at += copy(field[:length-longLiteral+1], block[at+1:])
				length = int(binary.LittleEndian.Uint32(field[:]))
			}
			at += 2 + length
		case copy1:
			if tag>>5 == 0 && block[at+1] == 0 {
				return true
			}
			at += 2
		case copy2:
			at += 3
		case copy4:
			at += 5
		}
	}
	return false
}
