package recordbatch_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/codecs/recordbatch"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

func keeping() recordbatch.Limits {
	l := limits()
	l.Keep.LatestMs = math.MaxInt64
	return l
}

// resealed sets the length and the checksum of a batch.
func resealed(batch []byte) []byte {
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

func compressedWith(t testing.TB, codec kgo.CompressionCodec, batch []byte) []byte {
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		t.Fatal(err)
	}
	if compressor == nil {
		return batch
	}
	records, kind := compressor.Compress(new(bytes.Buffer), batch[61:])
	out := append(bytes.Clone(batch[:61]), records...)
	out[22] |= byte(kind)
	return resealed(out)
}

// checkKept fails unless a log returns the same records for a batch whether it is kept or decoded.
func checkKept(t *testing.T, batch []byte) (kept bool) {
	t.Helper()
	var decoded, packed, read log.Block
	_, want := recordbatch.Decode(t.Context(), &decoded, batch, limits())
	b, err := recordbatch.Decode(t.Context(), &packed, batch, keeping())
	if (err == nil) != (want == nil) {
		t.Fatalf("kept: %v, decoded: %v", err, want)
	}
	if err != nil || b.Packed == nil {
		return false
	}
	packed.AddPacked(b.Packed)
	p, err := log.Open("/p", log.Options{FS: crashfs.New(1), Unpacker: recordbatch.NewUnpacker(nil, "")})
	if err == nil {
		_, err = p.Append(log.Batch{Blocks: []log.Block{packed}})
	}
	if err != nil {
		t.Fatal(err)
	}
	frames, err := p.Read(0, 1<<24, nil)
	c := frames.Records(0)
	for r, ok := c.Next(); ok; r, ok = c.Next() {
		read.AddRecord(&r)
	}
	if err != nil || c.Err() != nil || !bytes.Equal(read.Bytes, decoded.Bytes) || packed.LacksKeys() != decoded.LacksKeys() {
		t.Fatalf("%d records of %d were read, or others: %v, %v", read.Count, decoded.Count, err, c.Err())
	}
	return true
}

func TestKeptRecords(t *testing.T) {
	t.Parallel()
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for seed := range testenv.Seeds(t, 25) {
		rng := rand.New(rand.NewPCG(seed, 2))
		batch, _ := batchOf(randomRecords(rng, 2+rng.IntN(30))...)
		if !checkKept(t, compressedWith(t, codecs[seed%5], batch)) {
			t.Errorf("seed %d: the batch is not kept", seed)
		}
	}
}

// TestNotKept lists the batches that are decoded, because consumers would get something else from their bytes.
func TestNotKept(t *testing.T) {
	t.Parallel()
	at := func(ms int64, size int) log.Record {
		return log.Record{Value: []byte(strings.Repeat("v", size)), Attributes: log.AppendAttributes(nil, log.Origin{TimestampMs: ms})}
	}
	const second = 61 + 8 // position of the second record
	for name, c := range map[string]struct {
		change func(batch []byte, l *recordbatch.Limits) []byte
		kept   bool
	}{
		"unchanged":           {func(b []byte, _ *recordbatch.Limits) []byte { return b }, true},
		"one large record":    {func([]byte, *recordbatch.Limits) []byte { b, _ := batchOf(at(5, 2000)); return b }, true},
		"one small record":    {change: func([]byte, *recordbatch.Limits) []byte { b, _ := batchOf(at(5, 10)); return b }},
		"offsets left at 0":   {change: func(b []byte, _ *recordbatch.Limits) []byte { b[second+3] = 0; return b }},
		"null of length -2":   {change: func(b []byte, _ *recordbatch.Limits) []byte { b[second+4] = 3; return b }},
		"record's attributes": {change: func(b []byte, _ *recordbatch.Limits) []byte { b[second+1] = 0x81; return b }},
		"before 1970":         {change: func(b []byte, _ *recordbatch.Limits) []byte { b[27] = 0xff; return b }},
		"flag of append time": {change: func(b []byte, _ *recordbatch.Limits) []byte { b[22] |= 8; return b }},
		"topic's append time": {change: func(b []byte, l *recordbatch.Limits) []byte { l.AppendTime = true; return b }},
		"too early":           {change: func(b []byte, l *recordbatch.Limits) []byte { l.Keep.EarliestMs = 6; return b }},
		"too late":            {change: func(b []byte, l *recordbatch.Limits) []byte { l.Keep.LatestMs = 5; return b }},
		"too large unpacked": {change: func(_ []byte, l *recordbatch.Limits) []byte {
			l.RecordBytes, l.BatchBytes = 32<<20, 32<<20
			b, _ := batchOf(at(5, log.MaxUnpackedBytes))
			return compressedWith(t, kgo.SnappyCompression(), b)
		}},
	} {
		batch, _ := batchOf(at(5, 1), at(6, 1))
		l := keeping()
		batch = resealed(c.change(batch, &l))
		var block log.Block
		b, err := recordbatch.Decode(t.Context(), &block, batch, l)
		if err != nil || (b.Packed != nil) != c.kept || (block.Count == 0) != c.kept {
			t.Errorf("%s: kept: %t, %d records decoded, %v", name, b.Packed != nil, block.Count, err)
		}
	}
}

// TestLargestTimestampIsCorrected: some producers leave it at -1, or give that of the last record.
func TestLargestTimestampIsCorrected(t *testing.T) {
	t.Parallel()
	plain, _ := batchOf(timedValue(5, 1), timedValue(9, 1), timedValue(7, 1))
	want := compressedWith(t, kgo.SnappyCompression(), plain)
	for _, ms := range []int64{-1, 7, 9, 1000} {
		batch := bytes.Clone(want)
		binary.BigEndian.PutUint64(batch[35:], uint64(ms))
		b, err := recordbatch.Decode(t.Context(), new(log.Block), resealed(batch), keeping())
		if err != nil || b.Packed == nil || !bytes.Equal(b.Packed.Bytes, want) {
			t.Errorf("with %d it is kept as %v, %v", ms, b.Packed, err)
		}
	}
}

// FuzzKept changes a batch behind its checksum.
func FuzzKept(f *testing.F) {
	rng := rand.New(rand.NewPCG(3, 4))
	batch, _ := batchOf(record(rng), record(rng), record(rng), record(rng))
	f.Add(batch)
	f.Add(batch[:len(batch)-1])
	f.Add(compressedWith(f, kgo.SnappyCompression(), batch))
	f.Fuzz(func(t *testing.T, batch []byte) {
		if len(batch) >= 61 {
			checkKept(t, resealed(bytes.Clone(batch)))
		}
	})
}
