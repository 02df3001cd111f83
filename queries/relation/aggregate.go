package relation

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
)

// Aggregate makes one row of each group. Its columns are the keys, the calls and, unless the groups are running ones,
// the bounds of the window.
type Aggregate struct {
	Keys   []Output
	Calls  []Call
	Window *Window
	Bounds
	// Early emits a row whenever its group changes, and not only when it is final. Groups over tables always do that.
	Early bool
}

// Call is a column with the result of an aggregate function.
type Call struct {
	Column
	Function expr.Aggregate
	Scope    Expr // has no tree, but the Inputs of all expressions in Function
	OfKey    bool // it only keeps how a key of the group is written, such as 1.50 for 1.5
	Implied  bool // the planner needs it, although the query does not name it
	Nullable bool // its result may be null, whatever the function returns
	// Whole is the same for the calls that form one aggregate of SQL and belong to no other one. Otherwise it is 0.
	Whole int
}

func (Aggregate) facts() Facts { return Facts{Combines: true} }

func (a Aggregate) derive(inputs []*Node) Properties {
	in := inputs[0]
	p := Properties{
		Grouped: true, Windowed: !a.Window.Running, NullableKey: a.Window.Running,
		Order: in.Order.released(), Consolidated: in.OverTables() || a.Window.Endless(), context: in.context,
	}
	p.grouped = &in.Properties
	add := func(c Column, v computedValues) {
		v.Changes = in.other.Changes
		p.Columns = append(p.Columns, c.with(v))
	}
	for _, k := range a.Keys {
		add(k.Column, in.valuesOf(k.Expr.Tree.Key()))
	}
	p.Key = slices.Clone(p.Columns)
	for _, c := range a.Calls {
		c.nullable = c.Nullable
		add(c.Column, in.computed(c.Function.Type(), c.Function.Kinds(), c.Function.Arg.Field()))
	}
	if p.Windowed {
		add(a.Start, in.instants())
		add(a.End, in.instants())
		p.Key = append(p.Key, a.Start)
	}
	p.Columns = append(p.Columns, spellingsOf(p.Columns)...)
	switch {
	case in.OverTables(), a.Early && a.Window.SessionMs > 0:
		p.Changes = Retract
	case a.Early:
		p.Changes = Upsert
	}
	p.OneRow = len(a.Keys) == 0 && (!p.Windowed || !p.IsTable())
	return p
}

// spellingsOf returns further labels for the columns of grouped rows. A column with the name "a.b" can be read both as
// a member with that name and by the path a.b. The path wins if another column has it too.
func spellingsOf(columns []Column) (synonyms []Column) {
	for _, c := range columns {
		if member := codecs.MemberPath(c.Name); !member.Equal(c.Path) {
			synonyms = append(synonyms, c.at(member))
		}
	}
	for _, c := range columns {
		path, err := codecs.ParsePath(c.Name)
		if err == nil && path.String() == c.Name && !path.Equal(codecs.MemberPath(c.Name)) {
			synonyms = append(synonyms, c.at(path))
		}
	}
	return synonyms
}

// Origin returns the field of the input that a column of the grouped rows is computed from; the zero Path for none.
func (a Aggregate) Origin(id ColumnID) codecs.Path {
	if i := slices.IndexFunc(a.Keys, func(k Output) bool { return k.ID == id }); i >= 0 {
		return a.Keys[i].Expr.Tree.Field()
	}
	if i := slices.IndexFunc(a.Calls, func(c Call) bool { return c.ID == id }); i >= 0 {
		return a.Calls[i].Function.Arg.Field()
	}
	return codecs.Path{}
}
