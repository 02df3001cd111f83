package sourcebind

import (
	"cmp"
	"context"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/queries/plan/sample"
	"leat/queries/spec/sqltable"
)

// DecoderOf returns a new decoder for the given fields of the records. If the decoder needs to load schemas, it is also
// returned as the second result, and the caller must call its Prepare method before each batch. Otherwise the second
// result is nil.
func (s *Source) DecoderOf(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	return s.decoderWith(paths, codecs.Prefilter{})
}

// PrefilteredDecoder returns a decoder like that of DecoderOf, which also applies filter p early to save work on the
// rejected rows. It may be called only if s.ConvertsColumns() is true, or if s.Format is a codecs.PrefilteringFormat.
func (s *Source) PrefilteredDecoder(paths []codecs.Path, p codecs.Prefilter) (codecs.Decoder, codecs.FramedDecoder) {
	if s.ConvertsColumns() {
		return s.decoderWith(paths, p)
	}
	d := s.Format.(codecs.PrefilteringFormat).PrefilteredDecoder(paths, p)
	return d, d
}

// decoderWith returns a new decoder for the given fields. If the decoder converts values to SQL types, it skips the
// conversion of rows that filter p rejects. p may be the zero value.
func (s *Source) decoderWith(paths []codecs.Path, p codecs.Prefilter) (codecs.Decoder, codecs.FramedDecoder) {
	var d codecs.Decoder
	var framed codecs.FramedDecoder
	plain := func(read []codecs.Path) (rows codecs.Decoder) {
		rows, framed = s.rowDecoder(read)
		return rows
	}
	switch {
	case s.ConvertsColumns():
		d = sqltable.Prefiltered(s.SQLTable.Decoding(plain, paths, s.columnZone), p)
	case s.exactPaths() != nil:
		d = s.SQLTable.Exact(plain(paths), paths)
	default:
		return s.rowDecoder(paths)
	}
	if framed == nil {
		return d, nil
	}
	return d, convertedDecoder{framed, d}
}

func (s *Source) rowDecoder(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	if s.Options != nil {
		d := debezium.New(paths, *s.Options, s.EnvelopeDecoder)
		return d, d
	}
	return s.EnvelopeDecoder(paths)
}

// EnvelopeDecoder returns a decoder for the records as they are stored. Unlike the decoder of DecoderOf, it neither
// unwraps change data capture envelopes nor converts values to SQL types.
func (s *Source) EnvelopeDecoder(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	if s.Format == nil {
		return jsoncodec.New(paths), nil
	}
	d := s.Format.Decoder(paths)
	if s.HasLines {
		return d, nil
	}
	return d, d
}

// Decode decodes the fields at paths from records. It returns nil if there is nothing to decode, or if a schema is
// missing.
func (s *Source) Decode(ctx context.Context, paths []codecs.Path, records [][]byte) *codecs.Columns {
	if len(paths) == 0 || len(records) == 0 {
		return nil
	}
	decoder, framed := s.DecoderOf(paths)
	if framed != nil && framed.Prepare(ctx, records) != nil {
		return nil
	}
	columns := &codecs.Columns{}
	decoder.Decode(records, columns)
	return columns
}

// convertedDecoder is a codecs.FramedDecoder that converts the decoded values to SQL types.
type convertedDecoder struct {
	codecs.FramedDecoder
	converting codecs.Decoder
}

// Decode implements codecs.Decoder.
func (d convertedDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	return d.converting.Decode(values, into)
}

// Sampled describes the source for package sample: how its records are decoded, and which fields the query reads.
func (s *Source) Sampled() *sample.Source {
	return &sample.Source{
		Format: s.Format, Envelope: s.Debezium, Options: s.Options, Topic: s.Topic, Paths: s.Paths,
		EventTime: s.EventTime, Unit: s.Instants.Unit, Decode: s.Decode,
		Converter: func(paths []codecs.Path) *debezium.Decoder {
			return debezium.New(paths, *cmp.Or(s.Options, &debezium.Options{}), s.EnvelopeDecoder)
		},
	}
}
