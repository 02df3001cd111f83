package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
)

// shortened wraps a part of the results that passes on floats of 32 bits, see codecs.Singles.
type shortened struct {
	dataflow.Expr
	shortener *codecs.Shortener
}

func (s shortened) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	v, err := s.Expr.Eval(b, row)
	return s.shortener.Apply(v), err
}

// shortenFloats wraps e in shortened if the results have floats of 32 bits at path. SQL has no such wrapper, because it
// reads these floats as double precision.
func (o *resultStep) shortenFloats(p *Plan, path codecs.Path, e dataflow.Expr) dataflow.Expr {
	if p.StaticTypes {
		return e
	}
	formats := make([]codecs.Format, len(p.Sources))
	for i := range p.Sources {
		formats[i] = p.Sources[i].Format
	}
	if s := codecs.NewShortener(o.rows.Type(path).Of, formats...); s != nil {
		return shortened{e, s}
	}
	return e
}

// shortenMembers applies shortenFloats and nameFloats to the fields of the results. The keys of groups keep their
// digits, by which views and sinks find their rows.
func (o *resultStep) shortenMembers(p *Plan, members []operators.Member) []operators.Member {
	var isKey []bool
	if o.rows.Grouped {
		isKey = o.rows.FixedMembers()
	}
	for i, m := range members {
		if at := slices.Index(o.rows.Members, m.Name); at < 0 || at >= len(isKey) || !isKey[at] {
			members[i].Expr = o.shortenFloats(p, codecs.MemberPath(m.Name), m.Expr)
		}
		members[i].Expr = o.nameFloats(p, codecs.MemberPath(m.Name), members[i].Expr)
	}
	return members
}
