package recordbatch

import "encoding/binary"

// Positions of the producer's fields in the header of a batch.
const (
	producerAt = 43
	epochAt    = 51
	sequenceAt = 53
)

// Producer returns the fields that an idempotent producer sets in a batch, without verifying or unpacking it. The ID is
// negative if the producer is not idempotent or src is no batch.
func Producer(src []byte) (id int64, epoch int16, sequence int32) {
	if len(src) < headerBytes || src[magicAt] != magic {
		return -1, -1, -1
	}
	return int64(binary.BigEndian.Uint64(src[producerAt:])), int16(binary.BigEndian.Uint16(src[epochAt:])),
		int32(binary.BigEndian.Uint32(src[sequenceAt:]))
}
