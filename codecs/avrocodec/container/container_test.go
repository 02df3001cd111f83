package container

import (
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hamba/avro/v2/ocf"

	"leat/codecs"
	"leat/codecs/avrocodec"
)

const orderSchema = `{"type":"record","name":"Order","fields":[
	{"name":"id","type":"string"},{"name":"ts","type":"long"},{"name":"amount","type":"double"},
	{"name":"coupon","type":["null","string"]},{"name":"tags","type":{"type":"array","items":"string"}}]}`

type order struct {
	ID     string   `avro:"id"`
	TS     int64    `avro:"ts"`
	Amount float64  `avro:"amount"`
	Coupon *string  `avro:"coupon"`
	Tags   []string `avro:"tags"`
}

// orders encodes n rows of orderSchema.
func orders(t testing.TB, n int) [][]byte {
	t.Helper()
	schema, err := avrocodec.ParseSchema(orderSchema, nil)
	if err != nil {
		t.Fatal(err)
	}
	encoder := avrocodec.NewEncoder(schema)
	records := make([][]byte, n)
	for i := range records {
		row := fmt.Sprintf(`{"id":"evt-%08d","ts":%d,"amount":%d.25,"coupon":null,"tags":["a","promo"]}`, i, 1700000000000+i, i%100)
		if records[i], err = encoder.AppendJSON(nil, []byte(row)); err != nil {
			t.Fatal(err)
		}
	}
	return records
}

func appendLong(dst []byte, v int64) []byte { return binary.AppendVarint(dst, v) }

func readContainer(file []byte) (records [][]byte, err error) {
	r, err := NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	for {
		record, err := r.Next()
		if err != nil {
			return records, err
		}
		records = append(records, slices.Clone(record))
	}
}

func writeContainer(t testing.TB, schema string, codec Codec, records [][]byte) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := NewWriter(&file, schema, codec, [16]byte{1, 2, 3})
	if err != nil {
		t.Fatal(err)
	}
	for _, record := range records {
		if err := w.Append(record); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// TestCodecs: what is written with each codec is read by hamba/avro and here.
func TestCodecs(t *testing.T) {
	t.Parallel()
	records := orders(t, 3000)
	for _, codec := range Codecs() {
		file := writeContainer(t, orderSchema, codec, records)
		got, err := readContainer(file)
		if !errors.Is(err, io.EOF) || !slices.EqualFunc(got, records, bytes.Equal) {
			t.Errorf("%s: %d records of %d, %v", codec, len(got), len(records), err)
		}
		theirs, err := ocf.NewDecoder(bytes.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		read := 0
		for ; theirs.HasNext(); read++ {
			var o order
			if err := theirs.Decode(&o); err != nil || o.TS != 1700000000000+int64(read) {
				t.Fatalf("%s: record %d is %+v, %v", codec, read, o, err)
			}
		}
		if err := theirs.Error(); err != nil || read != len(records) {
			t.Errorf("%s: hamba reads %d records of %d, %v", codec, read, len(records), err)
		}
		if codec != Null && len(file) > len(writeContainer(t, orderSchema, Null, records))/2 {
			t.Errorf("%s: the file has %d bytes", codec, len(file))
		}
	}
}

// TestBadBlocks: a block that its codec cannot read is an error, not the end of the file.
func TestBadBlocks(t *testing.T) {
	t.Parallel()
	for _, codec := range []string{"deflate", "snappy", "zstandard", "bzip2"} {
		for _, block := range []string{"", "x", "0123456789"} {
			file := appendHead(nil, "avro.schema", `"int"`, "avro.codec", codec)
			file = append(appendLong(appendLong(file, 1), int64(len(block))), block...)
			if got, err := readContainer(append(file, make([]byte, syncBytes)...)); err == nil || errors.Is(err, io.EOF) || len(got) > 0 {
				t.Errorf("%s, %q: %d records, %v", codec, block, len(got), err)
			}
		}
	}
	good := writeContainer(t, `"int"`, Snappy, [][]byte{{2}})
	good[len(good)-syncBytes-1] ^= 1
	if _, err := readContainer(good); err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("with a wrong checksum: %v", err)
	}
}

// TestBzip2 reads a block that bzip2 has made of two ints.
func TestBzip2(t *testing.T) {
	t.Parallel()
	block, err := hex.DecodeString("425a68393141592653594cbe7351000000400014002000210082b1772453850904cbe73510")
	if err != nil {
		t.Fatal(err)
	}
	if plain, err := io.ReadAll(bzip2.NewReader(bytes.NewReader(block))); err != nil || string(plain) != "\x02\x04" {
		t.Fatalf("%x, %v", plain, err)
	}
	file := appendHead(nil, "avro.schema", `"int"`, "avro.codec", "bzip2")
	file = append(appendLong(appendLong(file, 2), int64(len(block))), block...)
	got, err := readContainer(append(file, make([]byte, syncBytes)...))
	if !errors.Is(err, io.EOF) || len(got) != 2 || got[1][0] != 4 {
		t.Errorf("%x, %v", got, err)
	}
}

// TestNestedClasses reads a file as Java's libraries write it for a class inside another.
func TestNestedClasses(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"Line","namespace":"com.acme.Order$","fields":[{"name":"of","type":{"type":"enum","name":"Order$Kind","symbols":["A"]}}]}`
	got, err := readContainer(writeContainer(t, schema, Null, [][]byte{{0}}))
	if !errors.Is(err, io.EOF) || len(got) != 1 {
		t.Errorf("%x, %v", got, err)
	}
}

// TestContainerCutShort: a file that ends anywhere but behind a block says so.
func TestContainerCutShort(t *testing.T) {
	t.Parallel()
	file := writeContainer(t, orderSchema, Deflate, orders(t, 3))
	head := writeContainer(t, orderSchema, Deflate, nil)
	for end := range len(file) {
		got, err := readContainer(file[:end])
		if good := end == len(head); errors.Is(err, io.EOF) != good || len(got) > 0 {
			t.Fatalf("%d of %d bytes: %d records, %v", end, len(file), len(got), err)
		}
	}
}

// appendHead writes the head of a file with metadata, names and values by turns, and a sync
// marker of zeros.
func appendHead(b []byte, meta ...string) []byte {
	b = appendLong(append(b, Magic...), int64(len(meta)/2))
	for _, text := range meta {
		b = append(appendLong(b, int64(len(text))), text...)
	}
	return append(appendLong(b, 0), make([]byte, syncBytes)...)
}

func TestContainerRefuses(t *testing.T) {
	t.Parallel()
	plain := appendHead(nil, "avro.schema", `"int"`)
	block := func(count, size int64, data string) []byte {
		b := appendLong(appendLong(slices.Clone(plain), count), size)
		return append(append(b, data...), make([]byte, syncBytes)...)
	}
	for want, file := range map[string][]byte{
		"not an Avro container file":                                                              []byte("Obj"),
		"the header of the Avro container file: a number out of range":                            append([]byte(Magic), bytes.Repeat([]byte{0xFF}, 11)...),
		"the header of the Avro container file: its metadata is too large":                        appendLong(appendLong([]byte(Magic), 1), 1<<40),
		`the Avro container file is compressed with "xz"; the supported codecs are null, deflate`: appendHead(nil, "avro.schema", `"int"`, "avro.codec", "xz"),
		"the schema of the Avro container file: the Avro schema is empty":                         appendHead(nil),
		"after record 0: a block of -1 records":                                                   block(-1, 1, "\x02"),
		"after record 0: a block of 1099511627776 records":                                        block(1<<40, 1, "\x02"),
		"after record 0: a block of 1099511627776 bytes, more than 67108864":                      block(1, 1<<40, "\x02"),
		"after record 1: 1 bytes of the block are left over":                                      block(1, 2, "\x02\x02"),
		"record 2 of the Avro container file: not valid Avro at offset 0":                         block(2, 1, "\x02"),
		"after record 0: a block of no records and 1 bytes":                                       block(0, 1, "\x02"),
		"after record 0: a block that does not end with the sync marker":                          block(1, 0, "\x02"),
	} {
		if _, err := readContainer(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if _, err := NewWriter(io.Discard, `"none"`, Null, [16]byte{}); err == nil {
		t.Error("a file of no schema is written")
	}
}

// TestContainerBomb: a block that decompresses to more than its limit is refused.
func TestContainerBomb(t *testing.T) {
	t.Parallel()
	record := append(appendLong(nil, MaxBlock), make([]byte, MaxBlock)...)
	for _, codec := range []Codec{Deflate, Snappy, Zstandard} {
		file := writeContainer(t, `"bytes"`, codec, [][]byte{record})
		if _, err := readContainer(file); err == nil || !strings.Contains(err.Error(), "over 67108864 bytes") {
			t.Errorf("%s: %d bytes are read as %v", codec, len(file), err)
		}
	}
}

// FuzzContainer reads any bytes: what comes out are records of the file's schema.
func FuzzContainer(f *testing.F) {
	for _, codec := range Codecs() {
		f.Add(writeContainer(f, orderSchema, codec, orders(f, 3)))
	}
	f.Add(writeContainer(f, `{"type":"array","items":"null"}`, Deflate, [][]byte{{4, 0}, {0}}))
	f.Fuzz(func(t *testing.T, file []byte) {
		r, err := NewReader(bytes.NewReader(file))
		if err != nil {
			return
		}
		d := avrocodec.NewDecoder(r.Schema(), nil)
		var into codecs.Columns
		for range 1000 {
			record, err := r.Next()
			if err != nil {
				return
			}
			if bad := d.Decode([][]byte{record}, &into); len(bad) > 0 {
				t.Fatalf("% x: %s", record, bad[0].Reason)
			}
		}
	})
}
