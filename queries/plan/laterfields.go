package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/codecs/formats"
)

// A query reads its topics with the versions of their schemas that it began with, because its state has those names. An
// edit that needs a field of a later version adds the pin of that version to the query.

// WithLaterPins returns n with formats that also read the fields of later versions, see codecs.FormatSpec.LaterPins.
func (n Names) WithLaterPins(pins []string) Names {
	if pins != nil && n.Formats != nil {
		n.Formats = laterFormats{n.Formats, pins}
	}
	return n
}

type laterFormats struct {
	Formats
	pins []string
}

func (f laterFormats) Source(ctx context.Context, q codecs.FormatSpec) (codecs.Format, error) {
	q.LaterPins = f.pins
	return f.Formats.Source(ctx, q)
}

// NewestPins returns known, followed by the pins of the newest versions of the subjects of sources if these are later.
// sources are pins from Plan.Pins.
func (n Names) NewestPins(ctx context.Context, sources, known []string) ([]string, error) {
	all := slices.Clip(known)
	for _, pin := range sources {
		subject := formats.PinnedSubject(pin)
		if subject == "" {
			continue
		}
		f, err := n.Formats.Source(ctx, codecs.FormatSpec{Schema: subject + ":latest", SchemasOf: n.SchemasOf})
		if err != nil {
			return known, err
		}
		if formats.IsLaterPin(f.Pin(), pin) && !slices.Contains(all, f.Pin()) {
			all = append(all, f.Pin())
		}
	}
	return all, nil
}

// UnknownFields returns the number of fields that the query reads although their schemas lack them. Only SQL can do
// that, because its tables have their own columns.
func (p *Plan) UnknownFields() (count int) {
	for i := range p.Sources {
		s := &p.Sources[i]
		if s.Debezium || s.Format == nil || s.Writer != nil {
			continue
		}
		for _, path := range s.Paths {
			if _, err := s.Format.TypeAt(path); err != nil {
				count++
			}
		}
	}
	return count
}
