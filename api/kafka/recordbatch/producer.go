package recordbatch

import "github.com/twmb/franz-go/pkg/kmsg"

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
