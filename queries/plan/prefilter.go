package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
)

// If the first step after a source is a filter, the decoder evaluates it too. For the rows that fail, it then skips
// producing JSON text from Avro and Protobuf, and converting values to SQL types. This changes neither the results nor
// the dead letters.

// prefilter has what a source needs to make a codecs.Prefilter.
type prefilter struct {
	condition *expr.Expr // refers to columns by position
	deferred  []int
}

// planPrefilter returns the prefilter for d, which is the result of s.describe, or nil if it cannot have one.
func (s *sourceStep) planPrefilter(in *stage, d *Source) *prefilter {
	_, supports := d.Format.(codecs.PrefilteringFormat)
	if d.Debezium || d.isTable || d.Writer != nil || !d.ConvertsColumns() && (!supports || d.SQLTable != nil) {
		return nil
	}
	first := s.firstFilter(in)
	if first == nil {
		return nil
	}
	condition := s.layout.expr(first.condition)
	early := condition.Columns()
	if slices.ContainsFunc(early, func(column int) bool { return column >= len(d.Paths) }) || !isCheap(condition) {
		return nil
	}
	early = append(early, d.EventTime)
	for _, m := range d.Meta {
		early = append(early, m.Field)
	}
	for _, c := range s.computed {
		early = append(early, s.layout.expr(c.expr).Columns()...)
	}
	f := &prefilter{condition: condition}
	for column, path := range d.Paths {
		if !slices.Contains(early, column) && (d.ConvertsColumns() || isNested(d.Format, path)) {
			f.deferred = append(f.deferred, column)
		}
	}
	if f.deferred == nil {
		return nil
	}
	return f
}

// firstFilter returns the step after the source if that is a filter. Only the event time is read before it.
func (s *sourceStep) firstFilter(in *stage) *filter {
	steps := s.steps
	if len(steps) == 0 && in.join == nil {
		steps = in.steps[1:]
	}
	if len(steps) == 0 {
		return nil
	}
	first, _ := steps[0].(*filter)
	return first
}

// isCheap reports whether a condition is cheap enough for a decoder, which can neither limit nor interrupt the work.
func isCheap(condition *expr.Expr) bool {
	_, compares := condition.Filter().(dataflow.Selector)
	return compares || !condition.TestCanFail()
}

// isNested reports whether the schema has objects or arrays at a path.
func isNested(f codecs.Format, path codecs.Path) bool {
	t, err := f.TypeAt(path)
	return err == nil && !t.Anything() && (t.Kinds.Has(codecs.Object) || t.Kinds.Has(codecs.Array))
}

// Decoder returns a new decoder for the source's records. The second result is the same decoder if it must be prepared
// for each batch, and otherwise nil. Rows that the first filter of the query drops may have wrong cells.
func (s *Source) Decoder() (codecs.Decoder, codecs.FramedDecoder) {
	if s.prefilter == nil {
		return s.DecoderOf(s.DecodedPaths())
	}
	return s.PrefilteredDecoder(s.DecodedPaths(), codecs.Prefilter{
		Deferred: s.prefilter.deferred, Candidates: operators.NewCandidates(s.prefilter.condition.Filter()).Of,
	})
}
