package recordfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"leat/codecs/avrocodec/container"
	"leat/codecs/compression"
	"leat/codecs/parquetfile"
	"leat/internal/usertext"
)

// A decoder of Zstandard needs as much memory as the file asks for: up to 8 MiB at the usual levels, and 128 MiB with
// zstd --long or --ultra.
const smallWindow, largeWindow = 8 << 20, 128 << 20

// The first bytes of compressed files. pzstd begins with a frame of Zstandard that decoders skip.
const gzipMagic, zstdMagic, pzstdMagic = "\x1f\x8b", "\x28\xb5\x2f\xfd", "\x50\x2a\x4d\x18"

// IsCompressed reports whether a file is compressed, or is Parquet or Avro, whose blocks are.
func IsCompressed(file []byte) bool {
	magics := []string{gzipMagic, zstdMagic, pzstdMagic, parquetfile.Magic, container.Magic}
	return slices.ContainsFunc(magics, func(magic string) bool {
		return bytes.HasPrefix(file, []byte(magic))
	})
}

// unpack returns the decompressed content of a file, or the file itself if it is not compressed.
func unpack(r *bufio.Reader, o *Options) (*bufio.Reader, error) {
	var whole wholeStream
	var err error
	switch {
	case usertext.StartsWith(r, gzipMagic):
		whole.method = compression.Gzip
		whole.in, err = gzip.NewReader(r)
	case usertext.StartsWith(r, zstdMagic), usertext.StartsWith(r, pzstdMagic):
		window := uint64(largeWindow)
		if o.MaxRecord > 0 {
			window = smallWindow
		}
		whole.method = compression.Zstandard
		whole.in, err = compression.NewZstandard(r, window) // it has only memory, so it need not be closed
	default:
		return r, nil
	}
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	return bufio.NewReaderSize(whole, readBytes), nil
}

// wholeStream returns a clear error for a compressed file that is truncated.
type wholeStream struct {
	in     io.Reader
	method compression.Method
}

// Read implements io.Reader.
func (s wholeStream) Read(b []byte) (int, error) {
	n, err := s.in.Read(b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("the %s file is truncated", s.method)
	}
	return n, err
}

// unpackedName returns the name of a file in lower case, without the extension of its compression.
func unpackedName(name string) string {
	name = strings.ToLower(name)
	for _, extension := range []string{".gz", ".zst", ".zstd"} {
		name = strings.TrimSuffix(name, extension)
	}
	return name
}
