package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
)

// If the first step after a source is a filter, the decoder tests it too. It then makes the JSON text of Avro and
// Protobuf, and the values of SQL, only for the rows that pass. This changes neither the results nor the dead letters.

// prefilter has what a source needs to make a codecs.Prefilter.
type prefilter struct {
	condition *expr.Expr // over the positions of the columns
	deferred  []int
}

// planPrefilter returns the prefilter of a described source, or nil if it has none.
func (s *source) planPrefilter(p *stage, d *Source) *prefilter {
	_, supports := d.Format.(codecs.PrefilteringFormat)
	if d.Debezium || d.isTable || d.Writer != nil || !d.convertsColumns() && (!supports || d.sqlTable != nil) {
		return nil
	}
	first := s.firstFilter(p)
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
		if !slices.Contains(early, column) && (d.convertsColumns() || isNested(d.Format, path)) {
			f.deferred = append(f.deferred, column)
		}
	}
	if f.deferred == nil {
		return nil
	}
	return f
}

// firstFilter returns the step after the source if that is a filter. Only the event time is read before it.
func (s *source) firstFilter(p *stage) *filter {
	steps := s.steps
	if len(steps) == 0 && p.join == nil {
		steps = p.steps[1:]
	}
	if len(steps) == 0 {
		return nil
	}
	first, _ := steps[0].(*filter)
	return first
}

// isCheap reports whether a decoder can test a condition. It can neither limit nor interrupt the work for it.
func isCheap(condition *expr.Expr) bool {
	_, compares := condition.Filter().(dataflow.Selector)
	return compares || !condition.TestCanFail()
}

// isNested reports whether the schema has objects or arrays at a path.
func isNested(f codecs.Format, path codecs.Path) bool {
	t, err := f.TypeAt(path)
	return err == nil && !t.Anything() && (t.Kinds.Has(codecs.Object) || t.Kinds.Has(codecs.Array))
}

// prefilteredDecoder is Decoder for a source with a prefilter.
func (s *Source) prefilteredDecoder() (codecs.Decoder, codecs.FramedDecoder) {
	p := codecs.Prefilter{
		Deferred: s.prefilter.deferred, Candidates: operators.NewCandidates(s.prefilter.condition.Filter()).Of,
	}
	if s.convertsColumns() {
		return s.decoderWith(s.DecodedPaths(), p)
	}
	d := s.Format.(codecs.PrefilteringFormat).PrefilteredDecoder(s.DecodedPaths(), p)
	return d, d
}
