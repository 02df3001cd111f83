package formats_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/registry"
	"leat/internal/memory"
)

// heavyRegistry has schemas that count as 6 MiB each, and are quick to parse.
type heavyRegistry struct {
	*formatstest.Registry
	down bool
}

const heavyBytes = 6 << 20

func (r *heavyRegistry) ByID(id int) (*registry.Schema, error) {
	if r.down {
		return nil, errors.New("the registry is down")
	}
	s, err := r.Registry.ByID(id)
	if err != nil {
		return nil, err
	}
	heavy := *s
	heavy.References = make([]registry.Reference, heavyBytes/128) // see registry.Schema.Memory
	return &heavy, nil
}

func TestBatchWithMoreSchemasThanFit(t *testing.T) {
	t.Parallel()
	const avro = `{"type":"record","name":"R","fields":[{"name":"v","type":"string"},{"name":"f%d","type":"null"}]}`
	type putFunc func(r *formatstest.Registry, k int) (frame []byte)
	for name, put := range map[string]putFunc{
		"Avro": func(r *formatstest.Registry, k int) []byte {
			return append(framed(r.Put("t-value", "AVRO", fmt.Sprintf(avro, k))), 2)
		},
		"Avro of other subjects": func(r *formatstest.Registry, k int) []byte {
			return append(framed(r.Put("other", "AVRO", fmt.Sprintf(avro, k))), 2)
		},
		"fingerprints": func(r *formatstest.Registry, k int) []byte {
			r.Put("t-value", "AVRO", fmt.Sprintf(avro, k))
			return append(codecstest.AppendSingleObject(nil, parse(t, fmt.Sprintf(avro, k)).Fingerprint()), 2)
		},
		"Protobuf": func(r *formatstest.Registry, k int) []byte {
			id := r.Put("other", "PROTOBUF", fmt.Sprintf(`syntax = "proto3"; message R%d { string v = 1; }`, k))
			return append(framed(id), 0, 0x0A, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &heavyRegistry{Registry: formatstest.New()}
			r.Put("t-value", "AVRO", fmt.Sprintf(avro, 99))
			var batch [][]byte
			var rows []string
			for k := range 10 {
				letter := byte('a' + k)
				batch = append(batch, append(put(r.Registry, k), letter), []byte{2, letter - 'a' + 'A'})
				rows = append(rows, `"`+string(letter)+`"`, `"`+strings.ToUpper(string(letter))+`"`)
			}
			batch, rows = slices.Repeat(batch, 2), slices.Repeat(rows, 2)
			library := formats.NewCache(memory.NewBudget(1 << 20).Pool(memory.Caches)).Library(r)
			d := source(t, library, codecs.FormatSpec{Topic: "t"}).Decoder(codecstest.Paths(t, "v"))
			checkKept := func(after string) {
				if bytes, limit := formats.KeptBytes(d); bytes > limit+heavyBytes {
					t.Fatalf("%d MiB of schemas are kept after %s", bytes>>20, after)
				}
			}
			for range 2 {
				want(t, decode(t, d, batch...), rows...)
				checkKept("Decode")
			}
			for _, record := range batch {
				d.(codecs.ExactDecoder).WrittenType(record)
				checkKept("WrittenType")
			}
			if err := d.Prepare(formats.Optional(t.Context()), batch); err == nil && name != "fingerprints" {
				t.Error("optional records were prepared")
			}
			if err := d.Prepare(t.Context(), batch); err != nil {
				t.Fatal(err)
			}
			checkKept("Prepare")
			r.down = name != "fingerprints" // Prepare loads only the schemas of IDs
			if bad := d.Decode(batch, &codecs.Columns{}); len(bad) > 0 {
				t.Errorf("without the registry: %v", bad)
			}
		})
	}
}

func TestIdleDecodersShareALimit(t *testing.T) {
	t.Parallel()
	r := &heavyRegistry{Registry: formatstest.New()}
	library := formats.NewCache(memory.NewBudget(1 << 20).Pool(memory.Caches)).Library(r)
	format := source(t, library, codecs.FormatSpec{Topic: "t"})
	var decoders []codecs.FramedDecoder
	for k := range 20 {
		id := r.Put("other", "PROTOBUF", fmt.Sprintf(`syntax = "proto3"; message R%d { string v = 1; }`, k))
		d := format.Decoder(codecstest.Paths(t, "v"))
		want(t, decode(t, d, append(framed(id), 0, 0x0A, 1, 'a')), `"a"`)
		decoders = append(decoders, d)
	}
	var total, limit int64
	for _, d := range decoders {
		var bytes int64
		bytes, limit = formats.KeptBytes(d)
		total += bytes
	}
	if total < limit || total > 3*limit {
		t.Errorf("the decoders keep %d MiB of schemas", total>>20)
	}
}
