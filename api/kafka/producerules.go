package kafka

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/codecs"
	"leat/codecs/recordbatch"
	"leat/internal/fault"
	"leat/log"
)

// allReplicas is the value of acks=all in a request.
const allReplicas = -1

// produceRules are the settings of a topic that apply to the batches of producers.
type produceRules struct {
	batchBytes        int64              // of a batch as the producer sent it
	beforeMs, afterMs int64              // how far a timestamp may be from the node's clock
	appendTime        bool               // records get the time of their append instead of the producer's timestamp
	everywhere        bool               // with acks=all, a majority of the replicas is not enough
	packed            bool               // the partition can store a batch as it came
	excluded          recordbatch.Codecs // consumers do not get these
}

// keeping returns which batches are stored as they came. A batch with a timestamp that the topic refuses is decoded, so
// that checkTimestamps finds the record.
func (p produceRules) keeping(nowMs int64) recordbatch.Keeping {
	if !p.packed {
		return recordbatch.Keeping{}
	}
	return recordbatch.Keeping{
		EarliestMs: nowMs - max(p.beforeMs, 0), LatestMs: nowMs + min(p.afterMs, math.MaxInt64-nowMs),
		Excluded: p.excluded,
	}
}

func (r *call) produceRules(topic string) (produceRules, error) {
	named, err := r.server.config.Node.NamedSettings(topic)
	apart := named.Number(timestampApart, math.MaxInt64)
	const majority = 2 // of three replicas
	return produceRules{
		batchBytes: named.Number(largestBatch, math.MaxInt64),
		beforeMs:   named.Number(timestampBefore, apart), afterMs: named.Number(timestampAfter, apart),
		appendTime: named[timestampType] == appendTime,
		everywhere: named.Number(leastReplicas, 1) > majority,
		excluded:   r.server.excludedCodecs(topic, named),
	}, err
}

// acceptBatch is decodeBatch for a topic with these rules.
func (r *call) acceptBatch(
	ctx context.Context, block *log.Block, records []byte, rules produceRules,
) (recordbatch.Batch, error) {
	if int64(len(records)) > rules.batchBytes {
		return recordbatch.Batch{}, refuse(kerr.MessageTooLarge.Code, "The batch has %d bytes, and the topic has %s=%d",
			len(records), largestBatch, rules.batchBytes)
	}
	batch, err := r.decodeBatch(ctx, block, records, rules)
	if err != nil {
		return batch, err
	}
	return batch, rules.checkTimestamps(block, r.server.config.Clock().UnixMilli())
}

// checkTimestamps returns an error if the topic does not accept the timestamp of one of the records.
func (p produceRules) checkTimestamps(block *log.Block, nowMs int64) error {
	if p.beforeMs == math.MaxInt64 && p.afterMs == math.MaxInt64 {
		return nil
	}
	records := block.Records(0, nowMs)
	for record, ok := records.Next(); ok; record, ok = records.Next() {
		if ms := record.TimestampMs(); nowMs-ms > p.beforeMs || ms-nowMs > p.afterMs {
			return refuse(kerr.InvalidTimestamp.Code,
				"Record %d has the timestamp %d, which is further from the node's time %d than the topic allows",
				record.Offset, ms, nowMs)
		}
	}
	return nil
}

// enforcer returns the schema that a topic enforces, nil if there is none.
func (r *call) enforcer(ctx context.Context, topic string) (codecs.Enforcer, error) {
	if r.server.config.Enforcers == nil {
		return nil, nil
	}
	schema, err := r.server.config.Enforcers.Enforcer(ctx, topic)
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.Unprocessable {
		return nil, refuse(kerr.InvalidRecord.Code, "%v", err)
	}
	return schema, err
}

// checkValues returns an error if a record of a block that is not packed does not fit a schema, which may be nil.
func (r *call) checkValues(ctx context.Context, schema codecs.Enforcer, block *log.Block) error {
	if schema == nil {
		return nil
	}
	// A check holds one parsed value at a time, which may take many times its bytes.
	const expansion = 16
	largest, records := 0, block.Records(0, 0)
	for _, _, value, ok := records.NextValue(); ok; _, _, value, ok = records.NextValue() {
		largest = max(largest, len(value))
	}
	held := expansion * int64(largest)
	if !r.requestMemory.Take(held) {
		return r.requestMemory.Budget.Refuse("this batch")
	}
	defer r.requestMemory.Give(held)
	records = block.Records(0, 0)
	for record, ok := records.Next(); ok; record, ok = records.Next() {
		err := schema.Check(ctx, record.Key, record.Value)
		if misfit, is := errors.AsType[*codecs.MemberError](err); is {
			return refuse(kerr.InvalidRecord.Code, "Record %d does not fit the schema %q: %.1000s", record.Offset,
				schema.Subject(), misfit.Error())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendTimeOf returns the time at which a record was appended, -1 if it can no longer be read.
func (r *call) appendTimeOf(topic string, partition int32, offset log.Offset) int64 {
	frames, err := r.server.config.Node.ReadUncommitted(topic, partition, offset, 1, nil, false)
	if err != nil {
		return -1
	}
	records := frames.Records(offset)
	if record, ok := records.Next(); ok {
		return record.TimeMs
	}
	return -1
}
