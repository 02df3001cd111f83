// Package compression decompresses data in memory. The data may be untrusted: the caller decides about every larger
// buffer before it is allocated.
package compression

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Method is a method of compression, by its name in HTTP.
type Method string

// The methods.
const (
	Gzip      Method = "gzip"
	Zstandard Method = "zstd"
	// Deflate is a zlib stream or, as some programs send it, a stream of flate without its header.
	Deflate Method = "deflate"
	LZ4     Method = "lz4" // a stream of LZ4 frames, which HTTP does not have
)

// ErrTooLong is the error for a result over the limit.
var ErrTooLong = errors.New("the decompressed data is over the limit")

// Unpack appends the decompressed data to dst, which is empty. With an error, it returns what it has decompressed so
// far. If that is over limit bytes, the error is ErrTooLong. grow is called with a full buffer, and returns a larger
// one with the same content, or an error that ends the work. nil allocates up to limit+1 bytes.
func (m Method) Unpack(dst, packed []byte, limit int, grow func(full []byte) ([]byte, error)) ([]byte, error) {
	in, err := m.open(packed)
	if err != nil {
		return dst, fmt.Errorf("decompress %s: %w", m, err)
	}
	defer in.Close()
	if grow == nil {
		grow = func(full []byte) ([]byte, error) {
			return append(make([]byte, 0, min(max(2*cap(full), 4<<10), limit+1)), full...), nil
		}
	}
	for {
		if len(dst) == cap(dst) {
			if dst, err = grow(dst); err != nil {
				return dst, err
			}
		}
		n, err := in.Read(dst[len(dst):cap(dst)])
		dst = dst[:len(dst)+n]
		switch {
		case len(dst) > limit:
			return dst, ErrTooLong
		case errors.Is(err, io.EOF):
			return dst, nil
		case errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded):
			return unpackWide(dst, packed, limit, grow)
		case err != nil:
			return dst, fmt.Errorf("decompress %s: %w", m, err)
		}
	}
}

func (m Method) open(packed []byte) (io.ReadCloser, error) {
	source := bytes.NewReader(packed)
	switch m {
	case Gzip:
		return gzip.NewReader(source)
	case Deflate:
		if len(packed) >= 2 && packed[0]&0x0F == 8 && (uint(packed[0])<<8|uint(packed[1]))%31 == 0 {
			return zlib.NewReader(source)
		}
		return flate.NewReader(source), nil
	case Zstandard:
		return openShared(source)
	case LZ4:
		lz4Readers <- struct{}{}
		return lz4Reader{lz4.NewReader(source)}, nil
	}
	return nil, fmt.Errorf("unknown compression method %q", m)
}

// lz4Readers has an element for each open reader. More readers than processors would only take more buffers.
var lz4Readers = make(chan struct{}, max(maxShared, runtime.GOMAXPROCS(0)))

type lz4Reader struct{ *lz4.Reader }

// Close returns the buffers of the reader, which have up to 8 MiB each, to their pool.
func (r lz4Reader) Close() error {
	r.Reset(nil)
	<-lz4Readers
	return nil
}

// A decoder of Zstandard needs memory for the window that the data asks for. HTTP allows 8 MiB (RFC 9659), so maxShared
// decoders take about 32 MiB. They work on data in memory, so nobody waits long for one. For larger windows, see
// unpackWide.
const (
	maxWindow = 8 << 20
	maxShared = 4
)

var (
	shared  = make(chan struct{}, maxShared) // has an element for each decoder in use
	decoder sync.Pool                        // of *zstd.Decoder
)

type sharedDecoder struct{ *zstd.Decoder }

func openShared(in io.Reader) (io.ReadCloser, error) {
	shared <- struct{}{}
	d, _ := decoder.Get().(*zstd.Decoder)
	var err error
	if d == nil {
		d, err = newZstandard(in, maxWindow)
	} else {
		err = d.Reset(in)
	}
	if err != nil {
		<-shared
		return nil, err
	}
	return sharedDecoder{d}, nil
}

// Close implements io.Closer.
func (s sharedDecoder) Close() error {
	err := s.Reset(nil)
	decoder.Put(s.Decoder)
	<-shared
	return err
}

// NewZstandard returns a reader that decompresses in, with a window of at most the given size.
func NewZstandard(in io.Reader, window uint64) (io.ReadCloser, error) {
	d, err := newZstandard(in, window)
	if err != nil {
		return nil, err
	}
	return d.IOReadCloser(), nil
}

// newZstandard returns a decoder that starts no goroutines, and decompresses nothing before it is read.
func newZstandard(in io.Reader, window uint64) (*zstd.Decoder, error) {
	return zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window),
		zstd.WithDecodeBuffersBelow(0))
}
