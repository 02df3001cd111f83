package avrocodec

import (
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/internal/testenv"
)

// TestPackedArraysEqualTheirText reads random records with their own schema, and with an evolved one.
func TestPackedArraysEqualTheirText(t *testing.T) {
	t.Parallel()
	r, arrays := testenv.Rand(t), 0
	for round := range 400 {
		writer := parse(t, randomSchema(r))
		reader := writer
		if round%2 == 0 {
			reader = parse(t, readerOf(&schemaMaker{r: r, count: 1000}, writer.root, map[*node]bool{}))
		}
		decoder := func(paths []codecs.Path) codecs.Decoder {
			d, _ := NewFittingDecoder(writer, reader, Evolution{}, paths)
			d.details = round%4 == 1
			return d
		}
		records, _ := randomBatch(r, writer.root)
		for _, record := range records {
			if _, reason := codecstest.One(decoder([]codecs.Path{{}}), record); reason == "" {
				arrays += codecstest.ComparePacked(t, decoder, record)
			}
		}
	}
	if arrays < 100 {
		t.Errorf("only %d arrays were packed", arrays)
	}
}
