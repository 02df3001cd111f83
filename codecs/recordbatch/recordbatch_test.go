package recordbatch_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/compression"
	"leat/codecs/recordbatch"
	"leat/internal/testenv"
	"leat/log"
)

// memory is a budget without an end, or without a beginning.
type memory bool

func (m memory) Take(int64) bool { return bool(m) }
func (m memory) Give(int64)      {}

func (m memory) Wait(context.Context, int64) error {
	if !m {
		return context.DeadlineExceeded
	}
	return nil
}

func limits() recordbatch.Limits {
	return recordbatch.Limits{RecordBytes: 1 << 20, BatchBytes: 1 << 20, Memory: memory(true),
		Workspace: compression.NewWorkspace(1)}
}

// record makes a record as Kafka's clients send them: null, empty and long keys, values and headers.
func record(rng *rand.Rand) log.Record {
	text := func() []byte {
		switch rng.IntN(4) {
		case 0:
			return nil
		case 1:
			return []byte{}
		}
		b := make([]byte, rng.IntN(200))
		for i := range b {
			b[i] = byte(rng.IntN(256))
		}
		return b
	}
	r := log.Record{Key: text(), Value: text()}
	o := log.Origin{TimestampMs: 1_700_000_000_000 + rng.Int64N(1000), EmptyValue: r.Value != nil && len(r.Value) == 0}
	for i := range rng.IntN(3) {
		name, value := text(), text()
		if value == nil {
			o.NullHeaders = append(o.NullHeaders, i)
		}
		r.Headers = append(append(binary.AppendUvarint(r.Headers, uint64(len(name))), name...),
			append(binary.AppendUvarint(nil, uint64(len(value))), value...)...)
	}
	r.Attributes = log.AppendAttributes(nil, o)
	return r
}

func batchOf(records ...log.Record) ([]byte, log.Block) {
	var block log.Block
	for i := range records {
		block.AddRecord(&records[i])
	}
	cursor := block.Records(0, 5)
	batch, _ := recordbatch.Append(nil, &cursor, 1<<30)
	return batch, block
}

func randomRecords(rng *rand.Rand, count int) []log.Record {
	records := make([]log.Record, count)
	for i := range records {
		records[i] = record(rng)
	}
	return records
}

// TestRoundTrip encodes random records and decodes them to the same block.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		batch, want := batchOf(randomRecords(rng, 1+rng.IntN(20))...)
		var got log.Block
		b, err := recordbatch.Decode(t.Context(), &got, batch, limits())
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: %+v, %v", seed, b, err)
		}
	}
}

// TestDamage refuses a batch with any byte changed or missing.
func TestDamage(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	batch, _ := batchOf(record(rng), record(rng))
	for i := 8; i < len(batch); i++ {
		if i >= 12 && i < 16 { // the epoch of the leader is not covered by the checksum
			continue
		}
		var block log.Block
		damaged := bytes.Clone(batch)
		damaged[i] ^= 1 << rng.IntN(8)
		if _, err := recordbatch.Decode(t.Context(), &block, damaged, limits()); err == nil {
			t.Errorf("byte %d was changed unnoticed", i)
		}
		if _, err := recordbatch.Decode(t.Context(), &block, batch[:i], limits()); err == nil {
			t.Errorf("%d of %d bytes are taken for a batch", i, len(batch))
		}
	}
}

// compress packs the records of a batch.
func compress(t *testing.T, batch []byte, kind byte) []byte {
	t.Helper()
	codec := []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}[kind-1]
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		t.Fatal(err)
	}
	packed, _ := compressor.Compress(new(bytes.Buffer), batch[61:])
	return seal(append(bytes.Clone(batch[:61]), packed...), kind)
}

// seal sets the compression, length and checksum of a batch.
func seal(batch []byte, kind byte) []byte {
	batch[22] = batch[22]&^7 | kind
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

// TestCompression reads every type of compression, and stops at the limits: a few bytes can unpack to gigabytes.
func TestCompression(t *testing.T) {
	t.Parallel()
	large, want := batchOf(log.Record{Value: []byte(strings.Repeat("leat ", 50_000))})
	for kind := byte(1); kind <= 4; kind++ {
		batch := compress(t, large, kind)
		var got log.Block
		if _, err := recordbatch.Decode(t.Context(), &got, batch, limits()); err != nil || got.Count != want.Count || len(got.Bytes) < 250_000 {
			t.Errorf("compression %d: %d bytes, %v", kind, len(got.Bytes), err)
		}
		small := limits()
		small.BatchBytes = 200_000
		if _, err := recordbatch.Decode(t.Context(), new(log.Block), batch, small); !errors.Is(err, recordbatch.ErrTooLarge) {
			t.Errorf("compression %d beyond the limit of a batch: %v", kind, err)
		}
		busy := limits()
		busy.Memory = memory(false)
		if _, err := recordbatch.Decode(t.Context(), new(log.Block), batch, busy); !errors.Is(err, recordbatch.ErrBusy) {
			t.Errorf("compression %d without memory: %v", kind, err)
		}
		batch = seal(batch[:len(batch)-len(batch)/2], kind)
		if _, err := recordbatch.Decode(t.Context(), new(log.Block), batch, limits()); !errors.Is(err, recordbatch.ErrCorrupt) {
			t.Errorf("compression %d cut short: %v", kind, err)
		}
	}
	if _, err := recordbatch.Decode(t.Context(), new(log.Block), seal(bytes.Clone(large), 5), limits()); !errors.Is(err, recordbatch.ErrCompression) {
		t.Errorf("an unknown compression: %v", err)
	}
	small := limits()
	small.RecordBytes = 1000
	if _, err := recordbatch.Decode(t.Context(), new(log.Block), large, small); !errors.Is(err, recordbatch.ErrTooLarge) {
		t.Errorf("a record beyond the limit: %v", err)
	}
}

// FuzzDecode never fails other than with an error, and takes no more memory than the input is worth.
func FuzzDecode(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 3))
	batch, _ := batchOf(record(rng), record(rng), record(rng))
	f.Add(batch[61:], int32(3))
	f.Fuzz(func(t *testing.T, records []byte, count int32) {
		src := append(bytes.Clone(batch[:61]), records...)
		binary.BigEndian.PutUint32(src[57:], uint32(count))
		binary.BigEndian.PutUint32(src[23:], uint32(count-1))
		var block log.Block
		if _, err := recordbatch.Decode(t.Context(), &block, seal(src, 0), limits()); err != nil {
			return
		}
		if err := block.Check(); err != nil || block.Count != int(count) {
			t.Errorf("%d records: %v", block.Count, err)
		}
	})
}

// TestAppendTimeBatches: records without a timestamp of their producer get batches of their own, and the limit on the
// size applies to all batches together.
func TestAppendTimeBatches(t *testing.T) {
	var block log.Block
	for _, ms := range []int64{1, 2, -1, -1, 3} {
		block.AddRecord(&log.Record{Value: []byte("v"), Attributes: log.AppendAttributes(nil, log.Origin{TimestampMs: ms})})
	}
	want := []string{"0 0 1", "1 0 2", "2 1 50", "3 1 50", "4 0 3"} // offset, type and value of the timestamp
	for most := range 300 {
		cursor := block.Records(0, 50)
		var got []string
		for out, next := recordbatch.Append(nil, &cursor, most); next > 0; out, next = recordbatch.Append(nil, &cursor, most) {
			p, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
				&kmsg.FetchResponseTopicPartition{RecordBatches: out}, kgo.DefaultDecompressor(), nil)
			for _, r := range p.Records {
				got = append(got, fmt.Sprint(r.Offset, r.Attrs.TimestampType(), r.Timestamp.UnixMilli()))
			}
			if len(out) > most && len(p.Records) > 1 || int(next) != len(got) {
				t.Fatalf("with a limit of %d: %d bytes, %d records, and the next offset is %d", most, len(out), len(p.Records), next)
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("with a limit of %d: %q, want %q", most, got, want)
		}
	}
}
