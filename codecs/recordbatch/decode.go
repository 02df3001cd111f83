// Package recordbatch converts between Kafka's record batches (version 2, as in requests and responses) and the records
// of the log.
package recordbatch

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/compression"
	"leat/log"
)

// After the header, kmsg.RecordBatch, follow the records, perhaps compressed. A record is, with zigzag varints:
//
//	length | attributes i8 | time delta | offset delta | length of the key, -1 = null | key |
//	length of the value, -1 = null | value | number of headers | headers, each with a key and a value
const (
	headerBytes    = 61
	lengthEnd      = 12 // end of the length field, which counts the bytes after it
	magicAt        = 16
	flagsAt        = 22 // the low byte of the attributes
	checksumAt     = 17
	checkedFrom    = 21 // the checksum covers the bytes from here on
	maxTimestampAt = 35
	magic          = 2
	minRecord      = 7 // bytes of an empty record
	// storedOverhead is how many more bytes a record usually has in a block than in a batch: those for its timestamp.
	storedOverhead = 16

	compressionMask   = 0x07
	flagAppendTime    = 0x08
	flagTransactional = 0x10
	flagControl       = 0x20
)

// Errors of a batch. Clients get a different answer for each.
var (
	ErrCorrupt     = errors.New("the record batch is damaged") // perhaps in transit, so clients retry
	ErrInvalid     = errors.New("the record batch is malformed")
	ErrTooLarge    = errors.New("a record or the unpacked batch is over the limit")
	ErrCompression = errors.New("the compression type is not known")
	ErrBusy        = errors.New("there is not enough memory to decompress the batch right now")
)

// Batch describes a decoded batch.
type Batch struct {
	HeldBytes     int64 // size of the block, reserved in Limits.Memory; the caller releases it
	UnpackedBytes int   // size of the records, as far as they were unpacked
	// Packed is the batch itself if it is to be stored as it came. It refers to the source, and the block is unchanged.
	Packed *log.Packed
}

// Limits bound what one batch may hold.
type Limits struct {
	RecordBytes int // key, headers and value of a record
	BatchBytes  int // records, unpacked
	Memory      Memory
	Workspace   *compression.Workspace // for batches that decompress to much
	// AppendTime drops the timestamps of the producer, so that the records get the time of their append.
	AppendTime bool
	Keep       Keeping
}

// blockBytes is the limit for the records in a block, where they take more room than in a batch.
func (l *Limits) blockBytes() int { return l.BatchBytes + l.BatchBytes/2 }

// Memory bounds the memory of all batches. Every buffer is taken from it before it is allocated.
type Memory interface {
	// Take returns false if there is too little memory at the moment.
	Take(bytes int64) bool
	// Wait is like Take, but waits for the memory.
	Wait(ctx context.Context, bytes int64) error
	Give(bytes int64)
}

// Compressed reports whether the records of a batch have to be unpacked.
func Compressed(src []byte) bool {
	return len(src) > flagsAt && src[flagsAt]&compressionMask != uncompressed
}

// Decode verifies the only batch in src. It appends its records to a block, unless the batch can be stored as it is:
// see Batch.Packed. In that case it may correct the header in src. After an error the block is not usable.
func Decode(ctx context.Context, block *log.Block, src []byte, limits Limits) (Batch, error) {
	var header kmsg.RecordBatch
	if err := readHeader(&header, src); err != nil {
		return Batch{}, err
	}
	var b Batch
	u := unpacker{limits: limits}
	defer u.release()
	records, err := u.unpack(ctx, header.Records, uint16(header.Attributes)&compressionMask)
	b.UnpackedBytes = max(len(records), int(u.held))
	if err != nil {
		return b, err
	}
	count := header.NumRecords
	if count < 1 || int(count) > len(records)/minRecord || int64(count) != int64(header.LastOffsetDelta)+1 {
		return b, fmt.Errorf("%w: it counts %d records", ErrInvalid, count)
	}
	d := decoder{rest: kbin.Reader{Src: records}, firstMs: header.FirstTimestamp, limit: limits.RecordBytes}
	d.appendTime = limits.AppendTime
	if b.Packed = limits.Keep.keep(src, &header, d); b.Packed != nil {
		return b, nil
	}
	if u.result.Borrowed() { // the block may have to wait for memory
		if err := d.check(count, limits); err != nil {
			return b, err
		}
		d.rest.Src = u.result.Keep(records)
	}
	for i := range count {
		r, err := d.record(i)
		if err != nil {
			return b, err
		}
		if size := storedBytes(&r); size > cap(block.Bytes)-len(block.Bytes) {
			rest := len(d.rest.Src) + storedOverhead*int(count-i+1)
			if err := b.grow(ctx, block, size, rest, limits); err != nil {
				return b, err
			}
		}
		block.AddRecord(&r)
	}
	return b, d.checkEnd()
}

// check returns the error that decoding the records into a block would have, without the memory for a block.
func (d decoder) check(count int32, limits Limits) error {
	var one log.Block
	size := 0
	for i := range count {
		r, err := d.record(i)
		if err != nil {
			return err
		}
		one.Reset()
		one.AddRecord(&r)
		if size += len(one.Bytes); size > limits.blockBytes() {
			return ErrTooLarge
		}
	}
	return d.checkEnd()
}

// checkEnd is called after the last record.
func (d *decoder) checkEnd() error {
	if len(d.rest.Src) > 0 {
		return fmt.Errorf("%w: %d bytes follow the last record", ErrInvalid, len(d.rest.Src))
	}
	return nil
}

// readHeader reads and verifies the header of a batch, and its checksum.
func readHeader(header *kmsg.RecordBatch, src []byte) error {
	if len(src) > magicAt && src[magicAt] < magic {
		return fmt.Errorf("%w: its format is older than Kafka 0.11", ErrInvalid)
	}
	if header.ReadFrom(src) != nil || int(header.Length) != len(src)-lengthEnd {
		return fmt.Errorf("%w: %d bytes are not one batch", ErrInvalid, len(src))
	}
	if header.Magic != magic {
		return fmt.Errorf("%w: it has format %d", ErrCorrupt, header.Magic)
	}
	if crc32.Checksum(src[checkedFrom:], crc32.MakeTable(crc32.Castagnoli)) != uint32(header.CRC) {
		return fmt.Errorf("%w: the checksum is wrong", ErrCorrupt)
	}
	if header.Attributes&flagControl != 0 {
		return fmt.Errorf("%w: only brokers write control batches", ErrInvalid)
	}
	if header.ProducerID >= 0 && header.FirstSequence < 0 {
		return fmt.Errorf("%w: it has a producer but no sequence", ErrInvalid)
	}
	if header.Attributes&flagTransactional != 0 && header.ProducerID < 0 {
		return fmt.Errorf("%w: it is transactional but has no producer", ErrInvalid)
	}
	return nil
}

// storedBytes returns an upper bound for the size of a record in a block.
func storedBytes(r *log.Record) int {
	const lengths = 32
	return len(r.Key) + len(r.Value) + len(r.Headers) + len(r.Attributes) + lengths
}

// grow makes room in a block for the next record, and for the estimated size of the others.
func (b *Batch) grow(ctx context.Context, block *log.Block, next, others int, limits Limits) error {
	most := limits.blockBytes()
	if len(block.Bytes)+next > most {
		return ErrTooLarge
	}
	size := min(len(block.Bytes)+len(block.Bytes)/8+next+others, most)
	if limits.Memory.Wait(ctx, int64(size)) != nil {
		return ErrBusy
	}
	block.Bytes = append(make([]byte, 0, size), block.Bytes...)
	limits.Memory.Give(b.HeldBytes)
	b.HeldBytes = int64(size)
	return nil
}
