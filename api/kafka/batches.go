package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"leat/codecs/recordbatch"
	"leat/log"
)

const (
	// unpackedShare is how many times the size of the largest request a batch may take when it is unpacked.
	unpackedShare = 4
	// largeBatches is how many batches above compression.SmallBytes are unpacked at the same time.
	largeBatches = 2
)

// unpacking lets a request unpack one batch at a time.
type unpacking struct {
	sync.Mutex
	wasted int // bytes that were unpacked from batches that were then refused
}

// decodeBatch decodes the batch of a Produce request into a block, unless it is stored as it came. The memory of the
// block is charged to the request. The caller must release Batch.HeldBytes from requestMemory when it is done with the
// block, even if decodeBatch returns an error.
//
// A few kilobytes can unpack to more than the limit. Once a request has wasted that much work, its other compressed
// batches get an error after which clients send them again.
func (r *call) decodeBatch(
	ctx context.Context, block *log.Block, records []byte, rules produceRules,
) (recordbatch.Batch, error) {
	limits := recordbatch.Limits{
		RecordBytes: r.server.limits.RecordBytes, BatchBytes: unpackedShare * r.server.limits.RequestBytes,
		Memory: &r.requestMemory, Workspace: r.server.workspace,
		AppendTime: rules.appendTime, Keep: rules.keeping(r.server.config.Clock().UnixMilli()),
	}
	decode := func() (recordbatch.Batch, error) {
		batch, err := recordbatch.Decode(ctx, block, records, limits)
		if errors.Is(err, recordbatch.ErrBusy) {
			err = fmt.Errorf("%w: %v", err, r.requestMemory.Budget.Refuse("this batch"))
		}
		return batch, err
	}
	if !recordbatch.Compressed(records) {
		return decode()
	}
	r.unpacking.Lock()
	defer r.unpacking.Unlock()
	if r.unpacking.wasted > limits.BatchBytes || ctx.Err() != nil {
		return recordbatch.Batch{}, recordbatch.ErrBusy
	}
	batch, err := decode()
	if err != nil {
		r.unpacking.wasted += batch.UnpackedBytes
	}
	return batch, err
}
