package kafka

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The attributes of record batches.
const (
	transactionalBatch = 0x10
	controlBatch       = 0x20
)

// brokerPartition is a partition of a broker.
type brokerPartition struct {
	batches     []kmsg.RecordBatch
	first, next int64
	open        map[int64]int64 // the first offsets of open transactions, by producer
	aborted     []abortedRange
}

type abortedRange struct{ producer, first, marker int64 }

// produce appends a batch if it continues the sequence of its producer. It returns the offset and the error code.
func (p *brokerPartition) produce(batch kmsg.RecordBatch) (int64, int16) {
	var sequence int32
	for _, b := range p.batches {
		if b.ProducerID != batch.ProducerID || b.ProducerEpoch != batch.ProducerEpoch || b.Attributes&controlBatch != 0 {
			continue
		}
		if b.FirstSequence == batch.FirstSequence && b.NumRecords == batch.NumRecords {
			return b.FirstOffset, 0
		}
		sequence = b.FirstSequence + b.NumRecords
	}
	if batch.FirstSequence != sequence {
		return -1, kerr.OutOfOrderSequenceNumber.Code
	}
	return p.append(batch), 0
}

func (p *brokerPartition) append(batch kmsg.RecordBatch) int64 {
	batch.FirstOffset = p.next
	if _, isOpen := p.open[batch.ProducerID]; !isOpen && batch.Attributes&transactionalBatch != 0 {
		p.open[batch.ProducerID] = batch.FirstOffset
	}
	p.batches = append(p.batches, batch)
	p.next += int64(batch.NumRecords)
	return batch.FirstOffset
}

// appendRecord appends a batch with one record.
func (p *brokerPartition) appendRecord(producer int64, attributes int16, key, value []byte) {
	r := kmsg.Record{Key: key, Value: value}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{Magic: 2, Attributes: attributes, ProducerID: producer, NumRecords: 1, Records: r.AppendTo(nil)}
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - 12)
	batch.CRC = int32(crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	p.append(batch)
}

// end appends the marker of a producer's transaction.
func (p *brokerPartition) end(producer int64, commit bool) {
	marker := uint32(1)
	if !commit {
		marker = 0
		if first, isOpen := p.open[producer]; isOpen {
			p.aborted = append(p.aborted, abortedRange{producer, first, p.next})
		}
	}
	p.appendRecord(producer, transactionalBatch|controlBatch, binary.BigEndian.AppendUint32(nil, marker), make([]byte, 6))
	delete(p.open, producer)
}

// fetch returns at most a few batches, so that transactions span several responses.
func (p *brokerPartition) fetch(from int64, committed bool) kmsg.FetchResponseTopicPartition {
	const maxBatches = 3
	a := kmsg.FetchResponseTopicPartition{HighWatermark: p.next, LastStableOffset: p.next, LogStartOffset: p.first}
	if from < p.first || from > p.next {
		a.ErrorCode = kerr.OffsetOutOfRange.Code
		return a
	}
	for _, first := range p.open {
		a.LastStableOffset = min(a.LastStableOffset, first)
	}
	count, to := 0, from
	for _, b := range p.batches {
		end := b.FirstOffset + int64(b.NumRecords)
		if end > from && count < maxBatches && (!committed || b.FirstOffset < a.LastStableOffset) {
			a.RecordBatches = b.AppendTo(a.RecordBatches)
			count, to = count+1, end
		}
	}
	for _, r := range p.aborted {
		if committed && r.marker >= from && r.first < to {
			a.AbortedTransactions = append(a.AbortedTransactions,
				kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: r.producer, FirstOffset: r.first})
		}
	}
	return a
}

// committed returns the records that franz-go's consumer gets with read_committed.
func (p *brokerPartition) committed() (all []*kgo.Record) {
	for from, next := int64(-1), p.first; from < next; {
		from = next
		a := p.fetch(from, true)
		var fetched kgo.FetchPartition
		fetched, next = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted()},
			&a, kgo.DefaultDecompressor(), nil)
		all = append(all, fetched.Records...)
	}
	return all
}
