package container

import (
	"bytes"
	"compress/bzip2"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"leat/codecs/compression"
)

// Codec is the name of a compression method for the blocks of a file, as used in the file.
type Codec string

// The codecs for writing. Files with bzip2 can be read too.
const (
	Null      Codec = "null"
	Deflate   Codec = "deflate"
	Snappy    Codec = "snappy"
	Zstandard Codec = "zstandard"
)

const codecBzip2 = "bzip2"

// Codecs returns the codecs that are supported for writing.
func Codecs() []Codec { return []Codec{Null, Deflate, Snappy, Zstandard} }

// unpacker decompresses a block. It allocates at most MaxBlock+1 bytes. If the result would be longer than MaxBlock, it
// returns an error or a truncated result that is longer than MaxBlock.
type unpacker func(block []byte) ([]byte, error)

// unpackerOf returns the unpacker for a codec.
func unpackerOf(codec string) (unpacker, error) {
	switch codec {
	case "", string(Null):
		return func(block []byte) ([]byte, error) { return block, nil }, nil
	case string(Deflate):
		return streamed(func(r io.Reader) io.Reader { return flate.NewReader(r) }), nil
	case codecBzip2:
		return streamed(bzip2.NewReader), nil
	case string(Snappy):
		return unpackSnappy, nil
	case string(Zstandard):
		return unpackZstandard, nil
	}
	return nil, fmt.Errorf("the Avro container file is compressed with %q; the supported codecs are null, deflate, "+
		"snappy, zstandard and bzip2", codec)
}

func streamed(open func(io.Reader) io.Reader) unpacker {
	return func(block []byte) ([]byte, error) {
		return io.ReadAll(io.LimitReader(open(bytes.NewReader(block)), MaxBlock+1))
	}
}

// unpackSnappy decompresses a block in the snappy block format (without framing), which is followed by the CRC-32 of
// the uncompressed data, big endian.
func unpackSnappy(block []byte) ([]byte, error) {
	end := len(block) - crc32.Size
	if end < 0 {
		return nil, errors.New("it ends before its checksum")
	}
	plain, err := compression.UnpackSnappy(nil, block[:end], MaxBlock, nil)
	if err == nil && crc32.ChecksumIEEE(plain) != binary.BigEndian.Uint32(block[end:]) {
		err = errors.New("its checksum is wrong")
	}
	return plain, err
}

func unpackZstandard(block []byte) ([]byte, error) {
	d, err := compression.NewZstandard(bytes.NewReader(block), MaxBlock)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return io.ReadAll(io.LimitReader(d, MaxBlock+1))
}
