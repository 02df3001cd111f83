package kafka

import (
	"context"

	"leat/api/kafka/recordbatch"
	"leat/log"
)

// unpackedShare is how many times the size of the largest request its records may take when they are unpacked.
const unpackedShare = 4

// decodeBatch decodes the batch of a Produce request into a block, whose memory is charged to the request. The caller
// gives Batch.HeldBytes back to requestMemory when it no longer needs the block, also after an error.
func (r *call) decodeBatch(_ context.Context, block *log.Block, records []byte) (recordbatch.Batch, error) {
	return recordbatch.Decode(block, records, recordbatch.Limits{
		RecordBytes: r.server.limits.RecordBytes, BatchBytes: unpackedShare * r.server.limits.RequestBytes,
		Memory: r.requestMemory,
	})
}
