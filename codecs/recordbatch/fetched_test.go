package recordbatch_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/recordbatch"
	"leat/log"
)

// The attributes of a batch.
const (
	withAppendTime = 0x08
	transactional  = 0x10
	control        = 0x30
)

// fetchedBatch returns a batch for the offsets from first to last, which has records at some deltas.
func fetchedBatch(first, last, producer int64, attributes int16, key string, deltas ...int32) []byte {
	b := kmsg.RecordBatch{
		FirstOffset: first, LastOffsetDelta: int32(last - first), Magic: 2, Attributes: attributes, ProducerID: producer,
		PartitionLeaderEpoch: 7, FirstTimestamp: 1000, MaxTimestamp: 5000, NumRecords: int32(len(deltas)),
	}
	for _, delta := range deltas {
		body := (&kmsg.Record{OffsetDelta: delta, Key: []byte(key), Value: []byte("v")}).AppendTo(nil)[1:]
		b.Records = append(binary.AppendVarint(b.Records, int64(len(body))), body...)
	}
	return withChecksum(b.AppendTo(nil))
}

func withChecksum(batch []byte) []byte {
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

func TestFetched(t *testing.T) {
	t.Parallel()
	const abort, commit = "\x00\x00\x00\x00", "\x00\x00\x00\x01"
	plain := func(first int64) []byte { return fetchedBatch(first, first+1, -1, 0, strings.Repeat("k", 200), 0, 1) }
	damaged := plain(2)
	damaged[len(damaged)-2]++
	bomb := compressedWith(t, kgo.ZstdCompression(), fetchedBatch(2, 3, -1, 0, strings.Repeat("k", 1<<16), 0, 1))
	for name, c := range map[string]struct {
		batches   [][]byte
		from, end int64
		want      []log.Offset
		err       error
	}{
		"within a batch": {[][]byte{plain(0), plain(2)}, 1, 4, []log.Offset{1, 2, 3}, nil},
		"cut off":        {[][]byte{plain(0), plain(2)[:70]}, 0, 2, []log.Offset{0, 1}, nil},
		"compacted":      {[][]byte{fetchedBatch(0, 5, -1, 0, "k", 1, 3), fetchedBatch(8, 9, -1, 0, "")}, 0, 10, []log.Offset{1, 3}, nil},
		"damaged":        {[][]byte{plain(0), damaged}, 0, 2, []log.Offset{0, 1}, recordbatch.ErrCorrupt},
		"too large":      {[][]byte{plain(0), bomb}, 0, 2, []log.Offset{0, 1}, recordbatch.ErrTooLarge},
		"compressed": {[][]byte{
			compressedWith(t, kgo.GzipCompression(), plain(0)), compressedWith(t, kgo.SnappyCompression(), plain(2)),
			compressedWith(t, kgo.Lz4Compression(), plain(4)), compressedWith(t, kgo.ZstdCompression(), plain(6)),
		}, 0, 8, []log.Offset{0, 1, 2, 3, 4, 5, 6, 7}, nil},
		"transactions": {[][]byte{
			fetchedBatch(1, 1, 1, transactional, "k", 0), fetchedBatch(2, 2, 2, transactional, "k", 0),
			fetchedBatch(3, 3, 1, control, abort, 0), fetchedBatch(4, 4, 1, transactional, "k", 0),
			fetchedBatch(5, 5, 1, control, commit, 0), fetchedBatch(6, 6, 1, transactional, "k", 0),
			fetchedBatch(7, 7, 1, control, abort, 0), fetchedBatch(8, 8, 2, control, commit, 0),
		}, 1, 9, []log.Offset{2, 4}, nil},
	} {
		f := recordbatch.Fetched{BatchBytes: 1 << 16}
		f.Reset(&kmsg.FetchResponseTopicPartition{
			RecordBatches: slices.Concat(c.batches...),
			AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{
				{ProducerID: 1, FirstOffset: 6}, {ProducerID: 1, FirstOffset: 0},
			},
		}, recordbatch.Position{Offset: c.from})
		var got []log.Offset
		for r := new(log.Record); f.Next(r); {
			got = append(got, r.Offset)
		}
		resumeAt, err := f.Err()
		if !slices.Equal(got, c.want) || f.Position() != (recordbatch.Position{Offset: c.end, Epoch: 7}) ||
			!errors.Is(err, c.err) || err != nil && resumeAt != 4 {
			t.Errorf("%s: got %v up to %v, and the error %v before %d", name, got, f.Position(), err, resumeAt)
		}
	}
}

func TestFetchedAppendTime(t *testing.T) {
	t.Parallel()
	var f recordbatch.Fetched
	var r log.Record
	batch := fetchedBatch(0, 0, -1, withAppendTime, "k", 0)
	f.Reset(&kmsg.FetchResponseTopicPartition{RecordBatches: batch}, recordbatch.Position{})
	if want := log.AppendAttributes(nil, log.Origin{TimestampMs: 5000}); !f.Next(&r) || !bytes.Equal(r.Attributes, want) {
		t.Errorf("the attributes are %x, want %x", r.Attributes, want)
	}
}

// FuzzFetched checks that any batch gives a well-formed block.
func FuzzFetched(f *testing.F) {
	f.Add(fetchedBatch(0, 2, -1, 0, "key", 0, 2))
	f.Add(fetchedBatch(0, 0, 1, control, "\x00\x00\x00\x00", 0))
	f.Fuzz(func(t *testing.T, batch []byte) {
		if len(batch) > 21 {
			batch = withChecksum(bytes.Clone(batch))
		}
		reader := recordbatch.Fetched{BatchBytes: 1 << 16}
		reader.Reset(&kmsg.FetchResponseTopicPartition{RecordBatches: batch}, recordbatch.Position{})
		var block log.Block
		for r := new(log.Record); reader.Next(r); {
			block.AddRecord(r)
		}
		if err := block.Check(); err != nil {
			t.Error(err)
		}
	})
}
