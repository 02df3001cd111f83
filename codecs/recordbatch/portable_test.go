package recordbatch_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/codecs/recordbatch"
	"leat/log"
)

// TestOnlyStandardSnappyIsKept encodes the same four bytes of a batch with each kind of element.
func TestOnlyStandardSnappyIsKept(t *testing.T) {
	t.Parallel()
	value := slices.Concat(bytes.Repeat([]byte{1, 0}, 200), []byte("vvvvvvvvv")) // the beginning looks like repeats
	r := log.Record{Value: value, Attributes: log.AppendAttributes(nil, log.Origin{TimestampMs: 5})}
	plain, _ := batchOf(r, r)
	header, records := plain[:61], plain[61:]
	literal := func(b []byte) []byte {
		return append(binary.LittleEndian.AppendUint16([]byte{61 << 2}, uint16(len(b)-1)), b...)
	}
	const repeat, copy1 = "\x01\x00", "\x01\x01"
	at := bytes.IndexByte(records, 'v') + 1
	for _, element := range []string{"\x0cvvvv", copy1, "\x0e\x01\x00", "\x0f\x01\x00\x00\x00", repeat} {
		block := slices.Concat(binary.AppendUvarint(nil, uint64(len(records))),
			literal(records[:at]), []byte(copy1+element), literal(records[at+8:]))
		xerial := func(version byte) []byte {
			magic := append([]byte("\x82SNAPPY\x00"), 0, 0, 0, version, 0, 0, 0, 1)
			return binary.BigEndian.AppendUint32(magic, uint32(len(block)))
		}
		for name, framing := range map[string][]byte{"raw": nil, "Java's": xerial(1), "version 0": xerial(0)} {
			batch := slices.Concat(header, framing, block)
			batch[22] |= 2
			if kept := checkKept(t, resealed(batch)); kept != (element != repeat && name != "version 0") {
				t.Errorf("%q in %s framing: kept: %t", element, name, kept)
			}
		}
	}
}

// TestOnlyOneFrameIsKept joins members of gzip, or frames of LZ4 and zstd, which the reference libraries have written.
func TestOnlyOneFrameIsKept(t *testing.T) {
	t.Parallel()
	plain, _ := batchOf(timedValue(5, 40), timedValue(6, 40))
	const skippable = "502a4d180100000078"
	for _, c := range []struct {
		name           string
		codec          byte
		empty, records string
	}{
		{"gzip", 1, "1f8b080000000000020303000000000000000000",
			"1f8b08000000000002038b616060600c28231230c430303191a01c0089622dad5e000000"},
		{"lz4", 3, "04224d1860408200000000",
			"04224d186040821a0000007f5c0000000150760100145f005c0002022f001350767676760000000000"},
		{"lz4 with size and checksums", 3, "04224d187440bd00000000055dcc02",
			"04224d187c405e00000000000000c91a0000007f5c0000000150760100145f005c0002022f00135076767676005dfd700d00000000fe82295b"},
		{"zstd", 4, "28b52ffd2000010000",
			"28b52ffd205ead0000605c000000015076005c000202020048656a253002"},
		{"zstd stream with checksum", 4, "28b52ffd240001000099e9d851",
			"28b52ffd0458ad0000605c000000015076005c000202020048656a2530025943228a"},
	} {
		forms := []string{c.records, c.empty + c.records, c.records + c.empty}
		if c.name != "gzip" {
			forms = append(forms, c.records+skippable)
		}
		for _, form := range forms {
			frames, _ := hex.DecodeString(form)
			batch := slices.Concat(plain[:61], frames)
			batch[22] |= c.codec
			if kept := isKept(t, batch); kept != (form == c.records) {
				t.Errorf("%s, %s: kept: %t", c.name, form, kept)
			}
		}
	}
}

// TestRecordsInTwoFrames uses frames with several blocks, some of which repeat one byte or are not compressed.
func TestRecordsInTwoFrames(t *testing.T) {
	t.Parallel()
	noise := timedValue(5, 150_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise.Value) // it never fails
	plain, _ := batchOf(noise, timedValue(6, 300_000))
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		first := compressedWith(t, codec, plain[:200_000])
		second := compressedWith(t, codec, slices.Concat(plain[:61], plain[200_000:]))
		if !isKept(t, compressedWith(t, codec, plain)) || isKept(t, slices.Concat(first, second[61:])) {
			t.Errorf("codec %d: one frame is not kept, or two are", first[22])
		}
	}
}

func timedValue(ms int64, size int) log.Record {
	attributes := log.AppendAttributes(nil, log.Origin{TimestampMs: ms})
	return log.Record{Value: bytes.Repeat([]byte("v"), size), Attributes: attributes}
}

// isKept reports whether a batch, which has to be valid apart from its length and checksum, is stored as it is.
func isKept(t *testing.T, batch []byte) bool {
	t.Helper()
	l := keeping()
	l.RecordBytes, l.BatchBytes = 1<<20, 1<<20
	b, err := recordbatch.Decode(t.Context(), new(log.Block), resealed(batch), l)
	if err != nil {
		t.Fatal(err)
	}
	return b.Packed != nil
}
