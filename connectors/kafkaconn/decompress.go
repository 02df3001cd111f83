package kafkaconn

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/codecs/recordbatch"
)

// MaxBatchBytes is the default limit for the decompressed records of one batch.
const MaxBatchBytes = 64 << 20

// Decompressor is a kgo.Decompressor with a limit for each batch.
type Decompressor struct {
	MaxBytes int // 0 = MaxBatchBytes
}

// Decompress returns the records of a batch, or kgo.ErrMaxDecompress if they exceed the limit.
func (d Decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	records, err := recordbatch.Decompress(src, uint16(codec), cmp.Or(d.MaxBytes, MaxBatchBytes))
	if errors.Is(err, recordbatch.ErrTooLarge) {
		return nil, kgo.ErrMaxDecompress
	}
	return records, err
}
