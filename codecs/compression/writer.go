package compression

import (
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// NewWriter returns a writer that compresses with Gzip or Zstandard. Its Close ends the stream, and does not close out.
func (m Method) NewWriter(out io.Writer) (io.WriteCloser, error) {
	switch m {
	case Gzip:
		return gzip.NewWriter(out), nil
	case Zstandard:
		return zstd.NewWriter(out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	}
	return nil, fmt.Errorf("cannot compress with %s", m)
}
