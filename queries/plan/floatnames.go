package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
)

// named wraps a part of the results that may have NaN or an infinity, which JSON would turn into null.
type named struct{ dataflow.Expr }

func (n named) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	v, err := n.Expr.Eval(b, row)
	return v.WithFloatNames(), err
}

// nameFloats wraps e in named if the results may have such a float at path. Only the floats of a typed source can be
// one, or lead to one. SQL names them itself.
func (o *resultStep) nameFloats(p *Plan, path codecs.Path, e dataflow.Expr) dataflow.Expr {
	isFloat := func(t *codecs.Type) bool { return t.Kinds.Has(codecs.Float) }
	hasFloats := func(s Source) bool {
		if s.Format == nil || s.Described != nil || s.Debezium {
			return false
		}
		row, err := s.Format.TypeAt(codecs.Path{})
		return err == nil && !row.Anything() && row.Contains(isFloat)
	}
	if p.StaticTypes || !slices.ContainsFunc(p.Sources, hasFloats) {
		return e
	}
	if t := o.rows.Type(path); t.Kinds&(expr.KindFloat|expr.KindOther) == 0 || t.Of != nil && !t.Of.Contains(isFloat) {
		return e
	}
	return named{e}
}
