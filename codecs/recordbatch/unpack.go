package recordbatch

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"leat/codecs/compression"
)

// The types of compression, in the low bits of a batch's attributes.
const (
	uncompressed = iota
	gzipped
	snappy
	lz4
	zstandard
)

// unpacker decompresses the records of one batch.
type unpacker struct {
	limits Limits
	result compression.Result
	first  int   // size of the first buffer
	held   int64 // size of the current buffer, taken from the memory
	wanted int   // size of the buffer that it could not get
	queued bool  // the reason was the workspace, not the memory
}

// unpack returns the records of a batch. They are valid until release is called.
func (u *unpacker) unpack(ctx context.Context, src []byte, kind uint16) (records []byte, err error) {
	switch {
	case kind > zstandard:
		return nil, ErrCompression
	case kind == uncompressed && len(src) > u.limits.BatchBytes:
		return nil, ErrTooLarge
	case kind == uncompressed:
		return src, nil
	}
	u.first = min(max(4*len(src), 1<<10), compression.SmallBytes)
	u.result = compression.Result{Workspace: u.limits.Workspace, MaxBytes: u.limits.BatchBytes + 1}
	records, err = decompress(nil, src, kind, u.limits.BatchBytes, u.grow)
	// A decompressor has buffers of its own and may be shared, so none is open while the batch waits for memory.
	for errors.Is(err, ErrBusy) {
		if records, err = u.wait(ctx); err != nil {
			return nil, ErrBusy
		}
		records, err = decompress(records, src, kind, u.limits.BatchBytes, u.grow)
	}
	switch {
	case errors.Is(err, compression.ErrTooLong):
		return nil, ErrTooLarge
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return records, nil
}

// decompress is compression.Method.Unpack for a type of compression.
func decompress(dst, src []byte, kind uint16, limit int, grow func([]byte) ([]byte, error)) ([]byte, error) {
	method := compression.Zstandard
	switch kind {
	case snappy:
		return unpackSnappy(dst, src, limit, grow)
	case gzipped:
		method = compression.Gzip
	case lz4:
		method = compression.LZ4
	}
	return method.Unpack(dst, src, limit, grow)
}

// grow returns a larger copy of a buffer, or ErrBusy.
func (u *unpacker) grow(full []byte) ([]byte, error) {
	size := max(2*cap(full), u.first)
	if size > u.limits.BatchBytes/2 { // the last step is not a small one, for which both buffers would be large
		size = u.limits.BatchBytes + 1
	}
	if u.queued = !u.result.Admit(size); u.queued || !u.limits.Memory.Take(int64(size)) {
		u.wanted = size
		return nil, ErrBusy
	}
	u.limits.Memory.Give(u.held)
	u.held = int64(size)
	return u.result.Grow(full, size), nil
}

// wait waits for what grow has lacked, and returns the buffer with which to begin again. It waits for memory without a
// buffer of the workspace, because those that have the memory may be waiting for that buffer.
func (u *unpacker) wait(ctx context.Context) ([]byte, error) {
	u.result.Yield()
	u.release()
	if !u.queued {
		if err := u.limits.Memory.Wait(ctx, int64(u.wanted)); err != nil {
			return nil, err
		}
		u.held = int64(u.wanted)
	}
	if err := u.result.Wait(ctx, u.wanted); err != nil {
		return nil, err
	}
	return u.result.Grow(nil, int(u.held)), nil
}

func (u *unpacker) release() {
	u.result.Release()
	u.limits.Memory.Give(u.held)
	u.held = 0
}

// xerialMagic begins the form in which Java clients write snappy: two versions, then blocks, each behind its length.
var xerialMagic = []byte("\x82SNAPPY\x00")

const xerialHeader = 16

func unpackSnappy(records, src []byte, limit int, grow func([]byte) ([]byte, error)) (_ []byte, err error) {
	if !bytes.HasPrefix(src, xerialMagic) || len(src) < xerialHeader {
		return compression.UnpackSnappy(records, src, limit, grow)
	}
	for rest := src[xerialHeader:]; len(rest) > 0; {
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return nil, io.ErrUnexpectedEOF
		}
		size := binary.BigEndian.Uint32(rest)
		if records, err = compression.UnpackSnappy(records, rest[4:4+size], limit, grow); err != nil {
			return nil, err
		}
		rest = rest[4+size:]
	}
	return records, nil
}
