package kafka

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// numbered returns a Produce request with a batch of the producer's transaction. Each word of records is a value, or
// KEY/VALUE/HEADER.
func (p *transactor) numbered(sequence int32, timeMs int64, records string) *kmsg.ProduceRequest {
	const transactional = 0x10
	b := kmsg.RecordBatch{
		Magic: 2, Attributes: transactional, FirstTimestamp: timeMs, MaxTimestamp: timeMs,
		ProducerID: p.Producer, ProducerEpoch: p.Epoch, FirstSequence: sequence,
	}
	for i, word := range strings.Fields(records) {
		r := kmsg.Record{OffsetDelta: int32(i), Value: []byte(word)}
		if parts := strings.Split(word, "/"); len(parts) == 3 {
			r.Key, r.Value = []byte(parts[0]), []byte(parts[1])
			r.Headers = []kmsg.Header{{Key: "h", Value: []byte(parts[2])}, {Key: "null"}}
		}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
		b.LastOffsetDelta, b.NumRecords = int32(i), int32(i+1)
	}
	batch := b.AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	q := p.request(kmsg.Produce, 9).(*kmsg.ProduceRequest)
	q.Topics[0].Partitions[0].Records = batch
	return q
}

func (p *transactor) begin() {
	p.t.Helper()
	p.wants("add the partition", p.request(kmsg.AddPartitionsToTxn, 3))
}

// committedValues returns the values that a consumer of the topic payroll gets with read_committed.
func (c wire) committedValues() string {
	q := example(kmsg.Fetch, 12, "payroll", "").(*kmsg.FetchRequest)
	q.IsolationLevel = 1
	asked := &q.Topics[0].Partitions[0]
	var values []string
	for from := int64(-1); from < asked.FetchOffset; {
		from = asked.FetchOffset
		p := c.wants("read", q).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from}, &p, kgo.DefaultDecompressor(), nil)
		asked.FetchOffset = next
		for _, r := range got.Records {
			values = append(values, string(r.Value))
		}
	}
	return strings.Join(values, " ")
}

// TestReusedSequence has a producer like librdkafka, which numbers a batch like one that it has given up. The producer
// is told to abort, and continues in a new epoch.
func TestReusedSequence(t *testing.T) {
	t.Parallel()
	const first = "k/a/1 k/b/2"
	var (
		aborted = func(p *transactor) {
			p.wants("the first batch", p.numbered(0, 1000, first))
			p.end(false)
			p.begin()
		}
		delayed = func(p *transactor) {
			p.end(false)
			p.begin()
			p.wants("the delayed batch", p.numbered(0, 1000, first))
		}
	)
	for name, c := range map[string]struct {
		before  func(*transactor)
		records string
	}{
		"as many records":         {aborted, "c d"},
		"the same records":        {aborted, first},
		"fewer records":           {aborted, "c"},
		"more records":            {aborted, "c d e"},
		"delayed, another value":  {delayed, "k/a/1 k/c/2"},
		"delayed, another key":    {delayed, "k/a/1 l/b/2"},
		"delayed, another header": {delayed, "k/a/1 k/b/3"},
		"delayed, fewer records":  {delayed, "k/a/1"},
		"delayed, more records":   {delayed, first + " c"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newRig(t, nil).dial(t, "boss").transactor("a")
			p.begin()
			c.before(p)
			a := p.wants("the reused sequence", p.numbered(0, 2000, c.records), kerr.UnknownProducerID.Code)
			answer := a.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			if answer.LogStartOffset != 0 || !strings.Contains(orEmpty(answer.ErrorMessage), "abort the transaction") {
				t.Errorf("the answer has the first offset %d and the message %q", answer.LogStartOffset, orEmpty(answer.ErrorMessage))
			}
			p.end(false)
			p.Epoch = p.wants("a new epoch", p.request(kmsg.InitProducerID, 4)).(*kmsg.InitProducerIDResponse).ProducerEpoch
			p.begin()
			p.wants("the next attempt", p.numbered(0, 3000, "x y"))
			p.end(true)
			if got := p.committedValues(); got != "x y" {
				t.Errorf("the committed values are %q", got)
			}
		})
	}
}

// TestRetryInATransaction acknowledges a batch again, however it was stored and whichever timestamps it has now.
func TestRetryInATransaction(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 3, 200} {
		p := newRig(t, nil).dial(t, "boss").transactor("a")
		records := strings.Repeat("k/value/1 ", count)
		p.begin()
		p.wants("an earlier batch", p.numbered(0, 1000, "first"))
		for _, timeMs := range []int64{1000, 1000, 2000} {
			a := p.wants("the batch", p.numbered(1, timeMs, records)).(*kmsg.ProduceResponse)
			if base := a.Topics[0].Partitions[0].BaseOffset; base != 1 {
				t.Errorf("%d records are at offset %d", count, base)
			}
		}
		p.wants("other records", p.numbered(1, 1000, strings.Replace(records, "value", "other", 1)), kerr.UnknownProducerID.Code)
		p.end(true)
		want := append([]string{"first"}, slices.Repeat([]string{"value"}, count)...)
		if got := p.committedValues(); got != strings.Join(want, " ") {
			t.Errorf("the committed values are %q", got)
		}
	}
}

// TestRetryOfDeletedRecords acknowledges a batch that can no longer be compared, because retention has removed it.
func TestRetryOfDeletedRecords(t *testing.T) {
	t.Parallel()
	p := newRig(t, nil).dial(t, "boss").transactor("a")
	p.begin()
	p.wants("the batch", p.numbered(0, 1000, "a b"))
	q := example(kmsg.DeleteRecords, 1, "payroll", "").(*kmsg.DeleteRecordsRequest)
	q.Topics[0].Partitions[0].Offset = 2
	p.wants("delete the records", q)
	p.wants("the retry", p.numbered(0, 1000, "a b"))
}

// TestDelayedCopy leaves the next transaction undisturbed, whichever outcome the transaction of the copy has had.
func TestDelayedCopy(t *testing.T) {
	t.Parallel()
	for commit, want := range map[bool]string{true: "a b c d", false: "c d"} {
		p := newRig(t, nil).dial(t, "boss").transactor("a")
		batch := p.numbered(0, 1000, "a b")
		p.begin()
		p.wants("the batch", batch)
		p.end(commit)
		p.wants("a copy between the transactions", batch, kerr.InvalidTxnState.Code)
		p.begin()
		p.wants("a copy in the next one", batch, kerr.UnknownProducerID.Code)
		p.wants("its first batch", p.numbered(2, 1000, "c"))
		p.wants("a copy after that", batch, kerr.UnknownProducerID.Code)
		p.wants("its second batch", p.numbered(3, 1000, "d"))
		p.end(true)
		if got := p.committedValues(); got != want {
			t.Errorf("commit=%t: the committed values are %q, want %q", commit, got, want)
		}
	}
}
