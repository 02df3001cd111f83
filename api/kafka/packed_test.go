package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/recordbatch"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

func valueAt(offset int64) []byte { return fmt.Appendf(nil, "%100d", offset) }

// sentBatch returns the batch of a producer with the records from an offset on. Their sequence is their offset.
func sentBatch(t testing.TB, codec kgo.CompressionCodec, producer, base int64, count int) []byte {
	var block log.Block
	for i := range int64(count) {
		block.AddTimestamped(1000+base+i, nil, valueAt(base+i))
	}
	records := block.Records(0, 0)
	plain, _ := recordbatch.Append(nil, &records, 1<<30)
	var b kmsg.RecordBatch
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil || b.ReadFrom(plain) != nil {
		t.Fatal(err)
	}
	if compressor != nil {
		packed, kind := compressor.Compress(new(bytes.Buffer), b.Records)
		b.Length, b.Records, b.Attributes = b.Length+int32(len(packed)-len(b.Records)), packed, int16(kind)
	}
	b.ProducerID, b.ProducerEpoch, b.FirstSequence, b.PartitionLeaderEpoch = producer, 0, int32(base), 7
	out := b.AppendTo(nil)
	binary.BigEndian.PutUint32(out[17:], crc32.Checksum(out[21:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

func produceBatch(batch []byte) kmsg.Request {
	q := example(kmsg.Produce, 9, "payroll", "").(*kmsg.ProduceRequest)
	q.Topics[0].Partitions[0].Records = batch
	return q
}

func (c wire) fetch(version int16, from int64, most int32) []byte {
	c.t.Helper()
	q := example(kmsg.Fetch, version, "payroll", "").(*kmsg.FetchRequest)
	q.Topics[0].Partitions[0].FetchOffset, q.Topics[0].Partitions[0].PartitionMaxBytes = from, most
	a := c.must(q).(*kmsg.FetchResponse)
	if codes := errorCodes(a); len(codes) > 0 {
		c.t.Fatalf("fetch from %d: %v", from, codes)
	}
	return a.Topics[0].Partitions[0].RecordBatches
}

// consume reads and checks the records from one offset to another, as a client does.
func (c wire) consume(version int16, from, to int64, most int32) {
	c.t.Helper()
	for from < to {
		batches := c.fetch(version, from, most)
		for rest := batches; len(rest) > 0; rest = rest[12+binary.BigEndian.Uint32(rest[8:]):] {
			if version < fetchZstandard && rest[22]&7 == 4 || len(rest) < len(batches) && len(batches) > int(most) {
				c.t.Fatalf("version %d gets compression %d in %d bytes of %d", version, rest[22]&7, len(batches), most)
			}
		}
		p, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from},
			&kmsg.FetchResponseTopicPartition{RecordBatches: batches}, kgo.DefaultDecompressor(), nil)
		if p.Err != nil || len(p.Records) == 0 {
			c.t.Fatalf("no records at %d: %v", from, p.Err)
		}
		for _, r := range p.Records {
			if r.Offset != from || !bytes.Equal(r.Value, valueAt(from)) || r.Timestamp.UnixMilli() != 1000+from {
				c.t.Fatalf("record %d is %d of %v: %q", from, r.Offset, r.Timestamp, r.Value)
			}
			from++
		}
	}
}

// TestBatchesAsProduced fetches batches of all codecs, between records that are stored decoded.
func TestBatchesAsProduced(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	c := g.dial(t, "boss")
	next := int64(0)
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		for _, count := range []int{1, 5, 1000, 1, 1, 300} {
			sent := sentBatch(t, codec, 1, next, count)
			for range 2 { // the second one is a duplicate
				a := c.must(produceBatch(sent)).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
				if a.ErrorCode != 0 || a.BaseOffset != next {
					t.Fatalf("the batch at %d: %+v", next, a)
				}
			}
			binary.BigEndian.PutUint64(sent, uint64(next))
			copy(sent[12:], "\xff\xff\xff\xff")
			for _, from := range []int64{next, next + int64(count) - 1} {
				if got := c.fetch(12, from, 1); count > 1 && !bytes.Equal(got, sent) {
					t.Fatalf("the batch at %d has other bytes from %d: %d of %d", next, from, len(got), len(sent))
				}
			}
			next += int64(count)
		}
	}
	for _, version := range []int16{4, 9, 10, 12} {
		for _, most := range []int32{3000, 150_000, 1 << 20} {
			c.consume(version, int64(version), next, most)
		}
	}
	found, err := g.config.Node.OffsetAtTimestamp(t.Context(), "payroll", 0, 1000+next-20)
	if err != nil || int64(found.Offset) != next-20 {
		t.Errorf("the time of record %d is found at %+v, %v", next-20, found, err)
	}
	if _, _, err := g.config.Node.DeleteBefore(t.Context(), "payroll", 0, log.Offset(next-10)); err != nil {
		t.Fatal(err)
	}
	c.consume(12, next-10, next, 1<<20)
}

// TestSkippedRecordsAreNotServed covers a batch whose first records are gone, and an offset in the gap that they left.
func TestSkippedRecordsAreNotServed(t *testing.T) {
	t.Parallel()
	var block log.Block
	block.AddPacked(&log.Packed{Bytes: sentBatch(t, kgo.NoCompression(), -1, 10, 5), Skipped: 2, Count: 3, UnpackedBytes: 999})
	for from, served := range map[log.Offset]bool{11: false, 12: true, 14: true} {
		g := batches{from: from, most: 1}
		err := g.gather(log.MemoryFrames(nil, 12, 0, block).Records(from))
		if err != nil || g.unfit == served || served && (binary.BigEndian.Uint64(g.out) != 10 || g.next != 15) {
			t.Errorf("from %d: %d bytes up to %d, %v", from, len(g.out), g.next, err)
		}
	}
}

// TestFetchAnswerEncoding compares it with that of kmsg.
func TestFetchAnswerEncoding(t *testing.T) {
	t.Parallel()
	a := kmsg.NewPtrFetchResponse()
	a.ErrorCode, a.Topics = 3, []kmsg.FetchResponseTopic{{Topic: "a"}, {Topic: "none"}}
	for i, size := range []int{0, separateBytes, 5, 2 * separateBytes} {
		p := kmsg.NewFetchResponseTopicPartition()
		p.Partition, p.ErrorCode, p.HighWatermark, p.LastStableOffset, p.LogStartOffset = int32(i), 1, 9, 8, 7
		p.RecordBatches = bytes.Repeat([]byte{byte(i)}, size)
		a.Topics[0].Partitions = append(a.Topics[0].Partitions, p)
	}
	served := calls()[slices.IndexFunc(calls(), func(s served) bool { return s.key == kmsg.Fetch })]
	for a.Version = served.min; a.Version <= served.max; a.Version++ {
		parts := appendFetchAnswer(make([]byte, 0, 1000), a)
		if !bytes.Equal(slices.Concat(parts...), a.AppendTo(nil)) || len(parts) != 5 {
			t.Errorf("version %d differs, in %d parts", a.Version, len(parts))
		}
	}
}

// heldNode holds up its first append until the test releases it with an outcome.
type heldNode struct {
	Node
	first   sync.Once
	outcome chan error // nil lets the append go on
	others  chan error // gets the results of the other appends
}

func (n *heldNode) Append(ctx context.Context, a bus.Append) (done bus.Appended, err error) {
	held := false
	n.first.Do(func() { held = true })
	if !held {
		done, err = n.Node.Append(ctx, a)
		n.others <- err
		return done, err
	}
	a.Queued()
	if err := <-n.outcome; err != nil {
		return done, err
	}
	return n.Node.Append(ctx, a)
}

// TestOverlappingBatches lets the batches of a partition overtake the first one, which then succeeds or fails. They are
// stored in order all the same, or deferred. Only those of an idempotent producer are sent ahead.
func TestOverlappingBatches(t *testing.T) {
	t.Parallel()
	const count = 200
	later := kerr.NotEnoughReplicas.Code
	for name, c := range map[string]struct {
		producer int64
		outcome  error
		want     []int16
	}{
		"overtaken":      {1, nil, []int16{0, 0, 0}},
		"failed":         {1, fault.New(fault.Unavailable, "not_ready", "not now"), []int16{later, later, later}},
		"not idempotent": {-1, nil, []int16{0, 0, 0}},
	} {
		node := &heldNode{outcome: make(chan error), others: make(chan error, 10)}
		g := newRig(t, func(s *Server) { node.Node, s.config.Node = s.config.Node, node })
		w := g.dial(t, "boss")
		var requests []kmsg.Request
		for i := range int64(len(c.want)) {
			requests = append(requests, produceBatch(sentBatch(t, kgo.NoCompression(), c.producer, i*count, count)))
			if _, err := w.Write(frame(requests[i])); err != nil {
				t.Fatal(err)
			}
		}
		for i := 1; i < len(requests) && c.producer >= 0; i++ {
			if err := <-node.others; !isGap(err) {
				t.Fatalf("%s: a batch that has overtaken the first one: %v", name, err)
			}
		}
		node.outcome <- c.outcome
		var got []int16
		for _, q := range requests {
			a, err := w.receive(q)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, a.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Fatalf("%s: codes %v, expected %v", name, got, c.want)
		}
		for _, q := range requests {
			if c.outcome != nil {
				w.must(q)
			}
		}
		w.consume(12, 0, int64(count*len(requests)), 1<<20)
	}
}
