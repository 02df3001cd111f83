package compression

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

const (
	widestWindow = 1 << 31 // the largest that the reference implementation of Zstandard writes
	largestBlock = 128 << 10
)

// unpackWide is Unpack for Zstandard with a window over maxWindow. The high levels of compression announce such a
// window even for a few bytes. The result itself serves as the window, so that the announcement takes no memory, but
// the work starts again whenever dst has to grow.
func unpackWide(dst, packed []byte, limit int, grow func(full []byte) ([]byte, error)) ([]byte, error) {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(widestWindow),
		zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return dst[:0], fmt.Errorf("decompress zstd: %w", err)
	}
	defer d.Close()
	for {
		clear(dst[:cap(dst)])
		out, err := d.DecodeAll(packed, dst[:0])
		// A block that does not fit can cause the same errors as a damaged one.
		tooSmall := errors.Is(err, zstd.ErrDecoderSizeExceeded) || err != nil && len(out)+largestBlock > cap(dst)
		switch {
		case len(out) > limit && !tooSmall || tooSmall && cap(dst) > limit:
			return dst[:limit+1], ErrTooLong
		case !tooSmall && err != nil:
			return dst[:0], fmt.Errorf("decompress zstd: %w", err)
		case !tooSmall:
			return out, nil
		}
		if dst, err = grow(dst[:cap(dst)]); err != nil {
			return dst, err
		}
	}
}
