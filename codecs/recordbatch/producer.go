package recordbatch

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Producer returns the fields that an idempotent producer sets in a batch, without verifying or unpacking it. The ID is
// negative if the producer is not idempotent or src is no batch.
func Producer(src []byte) (id int64, epoch int16, sequence int32) {
	var header kmsg.RecordBatch
	_ = header.ReadFrom(src) // the header is read even if the records are cut short
	if len(src) < headerBytes || header.Magic != magic {
		return -1, -1, -1
	}
	return header.ProducerID, header.ProducerEpoch, header.FirstSequence
}

// Transactional reports whether a batch claims to be a part of a transaction.
func Transactional(src []byte) bool {
	return len(src) >= headerBytes && src[magicAt] == magic && src[flagsAt]&flagTransactional != 0
}

// Count returns the number of records that a batch claims to have, 0 if src is no batch.
func Count(src []byte) int32 {
	if len(src) < headerBytes {
		return 0
	}
	return int32(binary.BigEndian.Uint32(src[headerBytes-4:]))
}
