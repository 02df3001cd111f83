// Package container reads and writes Avro object container files. It reads them with the decoder of package avrocodec,
// which has limits for untrusted input, and writes them with hamba/avro.
package container

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"leat/codecs/avrocodec"
	"leat/codecs/compression"
	"leat/codecs/internal/varint"
)

// An object container file (Avro specification 1.12, "Object Container Files"):
//
//	"Obj" 01
//	map of bytes        "avro.schema": the schema's JSON; "avro.codec": how blocks are compressed
//	16 bytes            the sync marker
//	then blocks:
//	  long              how many records
//	  long              how many bytes they have, compressed
//	  the records
//	  16 bytes          the sync marker again
//
// Magic is the beginning of every container file.
const Magic = "Obj\x01"

const syncBytes = 16

// The limits for reading container files.
const (
	// MaxBlock is the maximum size of a block, both compressed and uncompressed.
	MaxBlock = 64 << 20
	// maxHeader is the maximum size of all metadata. maxBlockRecords is the maximum number of records in a block; it
	// limits records that have no bytes.
	maxHeader       = avrocodec.MaxSchemaBytes + 64<<10
	maxBlockRecords = 1 << 24
)

// Reader reads the records of a container file. The file may be untrusted: the Reader checks lengths before it
// allocates memory, and checks every record. Not safe for concurrent use.
type Reader struct {
	in     *bufio.Reader
	text   string
	schema *avrocodec.Schema
	cutter *avrocodec.Decoder
	unpack unpacker
	sync   [syncBytes]byte
	block  []byte // the unread part of the current block
	left   int64  // number of unread records in the current block
	number int64  // number of the record that Next returned last, from 1
}

// NewReader reads the header of a file and returns a Reader for its records.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{in: bufio.NewReader(in)}
	var magic [len(Magic)]byte
	if _, err := io.ReadFull(r.in, magic[:]); err != nil || string(magic[:]) != Magic {
		return nil, errors.New("not an Avro container file")
	}
	meta, err := r.metadata()
	if errors.Is(err, io.EOF) {
		err = errors.New("cut short")
	}
	if err != nil {
		return nil, fmt.Errorf("the header of the Avro container file: %w", err)
	}
	if r.unpack, err = unpackerOf(meta["avro.codec"]); err != nil {
		return nil, err
	}
	r.text = meta["avro.schema"]
	if r.schema, err = avrocodec.ParseSchema(r.text, nil); err != nil {
		return nil, fmt.Errorf("the schema of the Avro container file: %w", err)
	}
	r.cutter = avrocodec.NewDecoder(r.schema, nil)
	if _, err := io.ReadFull(r.in, r.sync[:]); err != nil {
		return nil, errors.New("the header of the Avro container file is truncated")
	}
	return r, nil
}

// Schema returns the schema with which the records were written.
func (r *Reader) Schema() *avrocodec.Schema { return r.schema }

// Text returns the JSON text of the schema, as stored in the file.
func (r *Reader) Text() string { return r.text }

// metadata reads a map of bytes.
func (r *Reader) metadata() (map[string]string, error) {
	meta := map[string]string{}
	left := int64(maxHeader)
	for {
		count, err := r.long()
		if err != nil || count == 0 {
			return meta, err
		}
		if count < 0 {
			if _, err := r.long(); err != nil { // the size of the block in bytes, which is only needed to skip it
				return nil, err
			}
			count = -count
		}
		for ; count != 0; count-- {
			key, err := r.bytes(&left)
			if err != nil {
				return nil, err
			}
			value, err := r.bytes(&left)
			if err != nil {
				return nil, err
			}
			meta[string(key)] = string(value)
		}
	}
}

// bytes reads a byte string with a length prefix. left is the number of bytes that may still be read; bytes reduces it.
func (r *Reader) bytes(left *int64) ([]byte, error) {
	n, err := r.long()
	if err != nil {
		return nil, err
	}
	if *left -= 8 + n; n < 0 || n > maxHeader || *left < 0 {
		return nil, errors.New("its metadata is too large")
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r.in, b); err != nil {
		return nil, errors.New("cut short")
	}
	return b, nil
}

// long reads a number. It returns io.EOF only if the file ends directly before it.
func (r *Reader) long() (int64, error) {
	var raw [varint.MaxBytes]byte
	for n := range raw {
		c, err := r.in.ReadByte()
		switch {
		case errors.Is(err, io.EOF) && n > 0:
			return 0, errors.New("cut short")
		case err != nil:
			return 0, err
		}
		raw[n] = c
		if c < 0x80 {
			v, next := varint.Read(raw[:n+1], 0)
			if next < 0 {
				break
			}
			return varint.Unzigzag(v), nil
		}
	}
	return 0, errors.New("a number out of range")
}

// Next returns the next record. It is valid until the next call. After the last record, Next returns io.EOF.
func (r *Reader) Next() ([]byte, error) {
	for r.left == 0 {
		if err := r.nextBlock(); err != nil {
			if errors.Is(err, io.EOF) {
				return nil, io.EOF
			}
			return nil, fmt.Errorf("the Avro container file, after record %d: %w", r.number, err)
		}
	}
	r.number++
	end, reason := r.cutter.Cut(r.block)
	if end < 0 {
		return nil, fmt.Errorf("record %d of the Avro container file: %s", r.number, reason)
	}
	record := r.block[:end:end]
	r.block = r.block[end:]
	if r.left--; r.left == 0 && len(r.block) > 0 {
		return nil, fmt.Errorf("the Avro container file, after record %d: %d bytes of the block are left over", r.number,
			len(r.block))
	}
	return record, nil
}

func (r *Reader) nextBlock() error {
	count, err := r.long()
	if err != nil {
		return err
	}
	size, err := r.long()
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("cut short")
	case err != nil:
		return err
	case count < 0 || count > maxBlockRecords:
		return fmt.Errorf("a block of %d records", count)
	case size < 0 || size > MaxBlock:
		return fmt.Errorf("a block of %d bytes, more than %d", size, MaxBlock)
	}
	// ReadAll allocates only what the file really has, unlike a buffer of the announced size.
	raw, err := io.ReadAll(io.LimitReader(r.in, size))
	var sync [syncBytes]byte
	if err == nil && int64(len(raw)) == size {
		_, err = io.ReadFull(r.in, sync[:])
	}
	switch {
	case err != nil || int64(len(raw)) < size:
		return errors.New("cut short")
	case sync != r.sync:
		return errors.New("a block that does not end with the sync marker")
	}
	switch raw, err = r.unpack(raw); {
	case errors.Is(err, compression.ErrTooLong), len(raw) > MaxBlock:
		return fmt.Errorf("a block that decompresses to over %d bytes", MaxBlock)
	case err != nil:
		return fmt.Errorf("decompress a block: %v", err) // not wrapped: io.EOF is the end of the file
	}
	r.block, r.left = raw, count
	if count == 0 && len(raw) > 0 {
		return fmt.Errorf("a block of no records and %d bytes", len(raw))
	}
	return nil
}
