package plan

import (
	"slices"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
)

// keyFormat resolves the format of the record keys of a source.
func (c *catalog) keyFormat(s *topicSource) {
	f := s.Format
	if s.hasLines && c.Formats != nil && !c.Records06 {
		var err error
		q := codecs.FormatSpec{Topic: s.Topic, Name: codecs.FormatJSON, SchemasOf: c.SchemasOf, Keys: true}
		if f, err = c.Formats.Source(c.ctx, q); err != nil {
			c.noFormat(s.spec, err)
		}
	}
	s.keyFormat, _ = f.(recordkey.Format)
}

// printable is a member of the results that may have the bytes of key(), see recordkey.Printable.
type printable struct{ dataflow.Expr }

func (p printable) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	v, err := p.Expr.Eval(b, row)
	return recordkey.Printable(v), err
}

// keepKeysApart makes the members of the results that have the type of key() printable.
func (o *outputRows) keepKeysApart(p *Plan, members []operators.Member) []operators.Member {
	readsKeys := func(s Source) bool { return slices.ContainsFunc(s.Meta, dataflow.MetaColumn.ReadsKeys) }
	if o.names.Records06 || p.StaticTypes || !slices.ContainsFunc(p.Sources, readsKeys) {
		return members
	}
	for i, m := range members {
		if o.rows.Type(codecs.MemberPath(m.Name)).Kinds == expr.KindText|expr.KindNull {
			members[i].Expr = printable{m.Expr}
		}
	}
	return members
}
