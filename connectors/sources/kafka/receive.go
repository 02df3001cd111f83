package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/recordbatch"
	"leat/log"
	"leat/queries/source"
)

// receive handles the answer to a fetch for one partition, which may be nil. It is called in the order of the request.
//
// passedOver collects the topics in which a partition has got none of its records. They keep their turn, because a
// broker returns a batch above the limits only as the first one of a response.
func (c *copier) receive(
	ctx context.Context, p *partition, answer *kmsg.FetchResponseTopicPartition, sent time.Time,
	passedOver map[*mirror]bool,
) error {
	switch {
	case answer == nil: // a broker that throttles a client leaves out all partitions
		c.fail(errors.New("the broker omitted the partition from its response, as it does when a quota is exceeded"), p)
		return nil
	case answer.ErrorCode != 0:
		p.outOfRange = answer.ErrorCode == kerr.OffsetOutOfRange.Code
		c.failRequest(c.kafka.connection.ExplainACL(kerr.ErrorForCode(answer.ErrorCode), "Read", p.mirror.remote), p)
		return nil
	case isBackingOff(c.host.Node.Clock.Now(), c.growth[p.mirror].pausedUntil):
		return nil
	case c.lacksPartitions(p.mirror):
		c.fail(errors.New("the topic has new partitions in Kafka, which have yet to be added to its copy"), p)
		return nil
	}
	p.noteAnswer(answer, sent.UnixMilli(), c.host.Node.Clock.Now().UnixMilli())
	if offset, found := p.delayedHole(answer); found {
		c.judgeHole(p, offset)
		return nil
	}
	before := p.at.Offset
	c.reader.Reset(answer, p.at.Position)
	defer c.reader.Reset(&kmsg.FetchResponseTopicPartition{}, p.at.Position) // releases the response
	if complete, err := c.copyRecords(ctx, p, answer.HighWatermark); !complete {
		return err
	}
	stable := stableOffset(answer)
	atEnd := stable >= 0 && p.at.Offset >= stable
	open := atEnd && stable < answer.HighWatermark
	if !open {
		p.openSince = time.Time{}
	} else if p.openSince.IsZero() || p.at.Offset > before {
		p.openSince = sent
	}
	if atEnd {
		c.caughtUp = append(c.caughtUp, caughtUp{p, sent, open})
	} else {
		c.confirmations.Interrupt(p.topicID, p.index)
	}
	if p.at.Offset > before {
		p.reachedMs = min(c.reader.MaxTimestampMs(), sent.UnixMilli())
		if !passedOver[p.mirror] {
			c.turns++
			p.served = c.turns
		}
	} else if !atEnd {
		passedOver[p.mirror] = true
	}
	if atEnd || p.at.Offset > before {
		p.problem, p.damaged = "", 0
	}
	return nil
}

// stableOffset returns the last stable offset, or the high watermark if the broker reports none.
func stableOffset(answer *kmsg.FetchResponseTopicPartition) int64 {
	if answer.LastStableOffset < 0 {
		return answer.HighWatermark
	}
	return answer.LastStableOffset
}

// copyRecords passes the records of the reader to the writer. complete is false if it has met an obstacle.
func (c *copier) copyRecords(ctx context.Context, p *partition, highWatermark int64) (complete bool, _ error) {
	var record log.Record
	at := p.at
	for c.reader.Next(&record) {
		if size := len(record.Key) + len(record.Value) + len(record.Headers); size > c.host.MaxRecordBytes {
			c.writer.advance(p, at)
			cause := stopAt(p.index, int64(record.Offset)+1, "the record at offset %d of partition %d has %d bytes, and "+
				"--max-record-bytes is %d", record.Offset, p.index, size, c.host.MaxRecordBytes)
			cause.RecordBytes = size
			return false, c.stopAfterFlush(ctx, p, cause)
		}
		changed := false
		if p.translator != nil {
			table, ids := p.translator.table.Load(), schemaIDs(&record)
			zeroed, ok := p.frames.translate(table, &record)
			if !ok {
				c.writer.advance(p, at)
				c.lookUp(p, table, record, highWatermark)
				return false, nil
			}
			if zeroed {
				at.Zeroed++
			}
			changed = schemaIDs(&record) != ids
		} else if looksFramed(frameableValue(&record)) {
			at.Untranslated = true
		}
		c.writer.packer.Add(&c.writer.block, &c.reader, &record, changed)
		at.Position = c.reader.Position()
		if c.writer.isFull() {
			c.writer.advance(p, at)
			if err := c.flush(ctx); err != nil {
				return false, err
			}
		}
	}
	at.Position = c.reader.Position()
	c.writer.advance(p, at)
	switch next, err := c.reader.Err(); {
	case err == nil:
		return true, nil
	case errors.Is(err, recordbatch.ErrCorrupt) && p.damaged < maxDamaged:
		p.damaged++
		c.fail(err, p)
		return false, nil
	default:
		return false, c.stopAfterFlush(ctx, p, stopAt(p.index, max(next, at.Offset+1),
			"the batch at offset %d of partition %d cannot be read: %v", at.Offset, p.index, err))
	}
}

// stopAfterFlush stops the topic of a partition. The flush stores the records before the obstacle, so that skipping it
// loses no others. It also fails if the position is outdated, as on a node that has been frozen.
func (c *copier) stopAfterFlush(ctx context.Context, p *partition, cause *stop) error {
	c.writer.add(p)
	if err := c.flush(ctx); err != nil {
		return err
	}
	return c.stopTopics(ctx, []*mirror{p.mirror}, func(*mirror) *stop { return cause })
}

// lookUp asks the registry for the IDs of a record, and of those that follow it in the reader. The partition waits
// meanwhile, and then fetches these records again.
func (c *copier) lookUp(p *partition, table *idTable, record log.Record, highWatermark int64) {
	l := &lookup{end: highWatermark, anyTopic: p.mirror.spec.Registry != nil}
	for more := true; more; {
		more = p.frames.collect(l, table, &record) && c.reader.Next(&record)
	}
	c.confirmations.Interrupt(p.topicID, p.index)
	c.resolve(p, l, 0)
}

// resolve runs a lookup after a pause, and repeats it until it succeeds.
func (c *copier) resolve(p *partition, l *lookup, pause time.Duration) {
	p.busy = true
	c.start(func(ctx context.Context) completion {
		c.host.Node.Sleep(ctx, pause)
		err := p.translator.resolve(ctx, l)
		return func(context.Context) error {
			if err != nil {
				c.fail(err, p)
				p.cause = source.WaitsForRegistry
				c.resolve(p, l, min(max(2*pause, firstRetry), lastRetry))
				return nil
			}
			p.frames.learn(l)
			p.busy, p.retryAt = false, time.Time{}
			return nil
		}
	})
}
