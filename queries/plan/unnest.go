package plan

import (
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// unnestKind makes a row of each element of an array. The event time may be a field of the element.
var unnestKind = kind{
	Step: spec.Step{
		Member:   spec.Member{Name: "unnest", About: "makes a row of each element of an [array](sources.md#arrays)"},
		Read:     func(r *spec.Reader, _ *spec.Query, n *spec.Node) any { return readUnnest(r, n) },
		OfSource: true,
	},
	bind: func(b *binder, _ any) {
		for i := range b.spec.Sources {
			if m, _ := b.spec.Sources[i].Steps["unnest"].(*unnestMember); m != nil && m.as != "" && m.path.At != nil {
				m.bind(b, i)
			}
		}
	},
}

// maxUnnested is how often the index of an element fits in dataflow.Batch.Order beside the offset of its record.
const maxUnnested = 2

// unnestMember is the member "unnest".
type unnestMember struct {
	path      spec.Field // of the array
	as        string     // the member that rows gain
	keepEmpty bool       // return a row for a record without elements, too
	at        *spec.Node
}

// readUnnest reads {"path", "as", "keep_empty"}.
func readUnnest(r *spec.Reader, n *spec.Node) *unnestMember {
	u := &unnestMember{at: n}
	const form = `"unnest" is an object like {"path": "items", "as": "item"}`
	if !r.Object(n, form, "path", "as", "keep_empty") {
		return u
	}
	path, as := n.Member("path"), n.Member("as")
	if path == nil || as == nil {
		r.Invalid(n, `%s: "path" is the array, and "as" the name of its elements`, form)
		return u
	}
	u.path, _ = r.Field(path)
	if u.as, _ = r.Text(as); u.as == "" && as.Kind == codecs.String {
		r.Invalid(as, `"as" is the name of the member that rows gain: it is empty`)
	}
	u.keepEmpty = r.Flag(n.Member("keep_empty"))
	return u
}

// bind resolves the names in "unnest" of a source. Later expressions read the unnested rows.
func (m *unnestMember) bind(b *binder, source int) {
	s := &b.bound.sources[source]
	if b.spec.Rows.OverTables() && b.spec.Window == nil {
		b.Invalid(m.at, `the rows that "unnest" makes of a row of a table have no key to tell them apart: group them, as `+
			`"group_by": [%q], "aggregate": {"n": "count()"}`, m.as)
	}
	if s.unnested++; s.unnested > maxUnnested {
		b.Invalid(m.at, `the rows of a record are unnested at most %d times: make one array of the inner ones first, as `+
			`"select": {"parts": "flatten(map(items, .parts))"}`, maxUnnested)
	}
	col, kinds, err := b.sources[source].Field(m.path.Path)
	switch {
	case err != nil:
		b.Invalid(m.path.At, "%v", err)
	case kinds.Excludes(expr.KindOther):
		b.Invalid(m.path.At, `"unnest" takes an array, and %q is %s`, m.path.Text, kinds)
	}
	b.newField(m.at.Member("as"), source, m.as)
	step := &unnest{unnestMember: m, source: source, array: col, record: -1, whole: -1}
	step.memberFields = memberFields{added: &s.added, prefix: "unnest"}
	s.steps, b.bound.unnests = append(s.steps, step), true
	b.scopes[source] = &unnestScope{Fields: &b.sources[source], unnest: step}
	if b.spec.Join == nil {
		b.rows = b.scopes[source]
	}
}

// unnest is the step of "unnest".
type unnest struct {
	*unnestMember
	memberFields  // of an element
	source        int
	array         int // column of the arrays
	record, whole int // columns of the whole record and the whole row; -1 if they are not used
}

// unnestScope is the Scope of the rows of a source that unnests arrays.
type unnestScope struct {
	*expr.Fields
	unnest *unnest
}

// Field implements Scope.
func (s *unnestScope) Field(path codecs.Path) (col int, kinds expr.Kinds, err error) {
	steps, u := path.Steps(), s.unnest
	if len(steps) == 0 {
		if u.whole < 0 {
			if u.record, _, err = s.Fields.Field(path); err != nil {
				return 0, 0, err
			}
			u.whole = u.added.next(path, "unnest")
		}
		return u.whole, expr.KindOther, nil
	}
	if steps[0].Member != u.as {
		return s.Fields.Field(path)
	}
	if s.Format != nil {
		if _, err := s.Format.TypeAt(s.within(codecs.NewPath(steps[1:]...))); err != nil {
			return 0, 0, err
		}
	}
	return u.field(path)
}

// Changes implements Scope.
func (s *unnestScope) Changes(of codecs.Path) *expr.Changes {
	if beginsWith(of, s.unnest.as) {
		return s.Envelope.Indirect()
	}
	return s.Envelope
}

// within converts a path below an element to a path into the record.
func (s *unnestScope) within(below codecs.Path) codecs.Path {
	steps := append(slices.Clone(s.unnest.path.Path.Steps()), codecs.Step{IsIndex: true})
	return codecs.NewPath(append(steps, below.Steps()...)...)
}

// Type implements expr.Scope.
func (s *unnestScope) Type(path codecs.Path) *codecs.Type {
	steps := path.Steps()
	if len(steps) == 0 {
		return codecs.UnknownType()
	}
	if steps[0].Member == s.unnest.as {
		return s.Fields.Type(s.within(codecs.NewPath(steps[1:]...))).With(codecs.Kinds(codecs.Null))
	}
	return s.Fields.Type(path)
}

func (u *unnest) build(b *building) error {
	c := operators.UnnestConfig{
		Array: b.layout.at(u.array), Columns: b.layout.all(u.columns), Record: b.layout.at(u.record),
		Whole: b.layout.at(u.whole), As: u.as, KeepEmpty: u.keepEmpty,
		Elements: make([]operators.Elements, b.total+1), Timed: !b.stage.Tables && b.stage.Sources[u.source].isStage,
	}
	sources := b.lanes[u.source].sources
	if b.stage.bound.Spec.inputs[u.source].rows.Order != relation.Partitioned {
		sources = []int{-1}
	}
	for _, source := range sources {
		c.Elements[source+1] = jsoncodec.New(append([]codecs.Path{{}}, u.paths...))
	}
	b.add("unnest", u.title(), operators.NewUnnest(c))
	return nil
}

func (u *unnest) title() string {
	text := u.path.Path.String() + " as " + memberText(u.as)
	if u.keepEmpty {
		text += ", keep empty"
	}
	return text
}

func (u *unnest) nodes(*stage) []planNode {
	return []planNode{{ID: "unnest", Kind: "unnest", Text: u.title()}}
}

func (u *unnest) text(*stage) []string { return nil } // see sourceStep.text
