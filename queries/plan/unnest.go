package plan

import (
	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/operators"
	"leat/queries/relation"
)

// unnest is the step of a relation.Unnest.
type unnest struct {
	relation.Unnest
	memberFields  // of an element
	source        *source
	array         int // column of the arrays
	record, whole int // columns of the whole record and the whole row; -1 if they are not used
}

func (s *source) layOutUnnest(op relation.Unnest, n *relation.Node) {
	u, row := &unnest{Unnest: op, source: s, record: -1, whole: -1}, codecs.Path{}
	u.array, _ = s.columns.expr(op.Array).IsField()
	s.columns.decode(op.As, "unnest", &u.memberFields)
	s.columns.decoded[n.Resolve(row)] = func(codecs.Path) int {
		u.record = s.columns.of(n.Inputs[0].Resolve(row))
		u.whole = s.columns.add(row, "unnest")
		return u.whole
	}
	s.steps = append(s.steps, u)
}

func (u *unnest) build(b *building) error {
	c := operators.UnnestConfig{
		Array: b.layout.at(u.array), Columns: b.layout.all(u.columns), Record: b.layout.at(u.record),
		Whole: b.layout.at(u.whole), As: u.As.Name, KeepEmpty: u.KeepEmpty,
		Elements: make([]operators.Elements, b.total+1), Timed: !b.stage.rows.OverTables() && u.source.entries != nil,
	}
	sources := b.lanes[u.source.number].sources
	if u.source.rows.Order != relation.Partitioned {
		sources = []int{-1}
	}
	for _, source := range sources {
		c.Elements[source+1] = jsoncodec.New(append([]codecs.Path{{}}, u.paths...))
	}
	b.add("unnest", u.title(), operators.NewUnnest(c))
	return nil
}

func (u *unnest) title() string {
	text := u.Path.String() + " as " + memberText(u.As.Name)
	if u.KeepEmpty {
		text += ", keep empty"
	}
	return text
}

func (u *unnest) nodes(*stage) []planNode {
	return []planNode{{ID: "unnest", Kind: "unnest", Text: u.title()}}
}

func (u *unnest) text(*stage) []string { return nil } // see source.text
