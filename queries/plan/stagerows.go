package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/suggest"
	"leat/operators"
	"leat/operators/stages"
	"leat/queries/expr"
	"leat/queries/relation"
)

// stageRows is the output of a stage that other stages read. Its columns are the fields that these readers use, each
// resolved when it is first named. So a stage without "select" and groups decodes and keeps only those fields.
type stageRows struct {
	stage    *binder
	rows     expr.Scope // of the rows before "select"
	members  []string   // of the output rows; nil if they are not known
	grouped  bool
	columns  []int          // of the batches of the stage, by output column
	computed []derived      // those of the batches' columns that the stage adds last
	named    map[string]int // columns of computed, by what they stand for

	// The answers to questions that each reader would otherwise pass on to all stages before this one.
	types   map[string]*codecs.Type // by member
	row     *codecs.Type
	zone    *time.Location
	changes *expr.Changes
}

// derived is a column of a stage's batches with one value that is computed, or with a whole row.
type derived struct {
	column  int
	name    string     // of the member, for messages
	value   *expr.Expr // for a whole row, its record if the members are added to one; nil = missing
	members []Output   // of a whole row
}

// newStageRows returns the output of a stage whose steps have been bound. All members of "select" are computed, so that
// whether a row fails does not depend on its readers.
func newStageRows(b *binder, rows expr.Scope) *stageRows {
	r := &stageRows{
		stage: b, rows: rows, members: b.spec.Rows.Members, grouped: b.spec.Window != nil,
		named: map[string]int{}, types: map[string]*codecs.Type{},
	}
	if len(b.sources) > 0 {
		r.zone, r.changes = rows.TimeZone(codecs.Path{}), rows.Changes(codecs.Path{}).Indirect()
	}
	for _, s := range b.bound.selects {
		r.compute(memberPath(s.Name).String(), derived{name: s.Name, value: s.Expr})
	}
	return r
}

func memberPath(name string) codecs.Path { return codecs.NewPath(codecs.Step{Member: name}) }

// compute returns the column of the batches that has a value. what tells it from the others.
func (r *stageRows) compute(what string, d derived) int {
	if d.value != nil && d.members == nil {
		if column, is := d.value.IsField(); is {
			return column
		}
	}
	if column, known := r.named[what]; known {
		return column
	}
	if d.column = len(r.stage.spec.groupedNames()) + len(r.computed); !r.grouped {
		d.column = r.stage.added.next(memberPath(d.name), "output "+what)
	}
	r.named[what], r.computed = d.column, append(r.computed, d)
	return d.column
}

// pass returns the output column for a column of the batches.
func (r *stageRows) pass(column int) int {
	at := slices.Index(r.columns, column)
	if at < 0 {
		at, r.columns = len(r.columns), append(r.columns, column)
	}
	return at
}

// names returns a name for each output column, which stays the same as long as the column means the same. The first
// rows of a stream are stored without names, so only the positions of their fields count. After an edit that puts
// another field there, old rows keep the values that the old spec gave them.
func (r *stageRows) names() (names []string) {
	b, before, l := r.stage.bound, r.stage.spec.groupedNames(), layout{}
	if !r.grouped {
		before, l = b.ungroupedColumns(), b.layout
	}
	for _, column := range r.columns {
		if i := slices.IndexFunc(r.computed, func(d derived) bool { return d.column == column }); i >= 0 {
			names = append(names, r.computed[i].name)
		} else if b.Spec.Rows.RanksStream() {
			names = append(names, fmt.Sprint("column ", l.at(column)))
		} else {
			names = append(names, before[l.at(column)])
		}
	}
	return names
}

// constant returns the output column that has a number in each row.
func (r *stageRows) constant(n int) int {
	text := strconv.Itoa(n)
	e, _ := expr.Parse(text, r.rows) // a number is a valid expression
	return r.pass(r.compute("number "+text, derived{name: relation.UnionEntry, value: e}))
}

// missing returns the output column that has no value in any row.
func (r *stageRows) missing() int { return r.pass(r.compute("missing", derived{name: "(missing)"})) }

// key returns the output column with a field of the key.
func (r *stageRows) key(i int) int {
	switch q, key := r.stage.spec, r.stage.bound.keyColumns(); {
	case q.Writer() != nil && !q.Rows.IsTable():
		column, _ := r.stage.field(&q.inputs[0].key[i], r.rows, r.stage.added, nil) // always a field
		return r.pass(column)
	case i < len(key):
		return r.pass(key[i])
	}
	return 0 // the stage has a problem
}

// hidden returns the index of the hidden field of the key at a path, -1 if the path is something else.
func (r *stageRows) hidden(path codecs.Path) int {
	return slices.IndexFunc(r.stage.spec.Rows.Key, func(c relation.Column) bool {
		return c.Hidden && c.Path.Equal(path)
	})
}

// field returns the output column with the values at a path, and their kinds.
func (r *stageRows) field(path codecs.Path) (column int, kinds expr.Kinds, err error) {
	if i := r.hidden(path); i >= 0 {
		return r.key(i), expr.KindAny, nil
	}
	if path.Equal(memberPath(relation.Present)) {
		return r.constant(1), expr.KindAny, nil
	}
	if len(path.Steps()) == 0 {
		whole, err := r.whole()
		return r.pass(r.compute("row", whole)), expr.KindOther, err
	}
	e, err := r.value(path)
	if e == nil {
		return 0, expr.KindAny, err
	}
	return r.pass(r.compute(path.String(), derived{name: pathText(path), value: e})), e.Kinds(), nil
}

// value returns the expression for the field of the output rows at a path, which is not empty. It is nil after an
// error, and if the stage has a problem with that member.
func (r *stageRows) value(path codecs.Path) (*expr.Expr, error) {
	q, steps := r.stage.spec, path.Steps()
	if q.Select == nil {
		e, err := expr.Field(r.rows, path)
		if err != nil && !q.Implicit && (q.Window != nil || q.Join != nil || q.Sources[0].From == nil) {
			err = fmt.Errorf("in stage %q, %w", q.Name, err)
		}
		return e, err
	}
	name := steps[0].Member
	switch e := r.stage.bound.outputMember(name); {
	case expr.MetaKinds(path) != 0:
		return nil, fmt.Errorf(`%s belongs to a record, and the rows of stage %q have only the members of its "select": `+
			`give it a name there`, pathText(path), q.Name)
	case e != nil && len(steps) == 1:
		return e, nil
	case e != nil && e.Kinds().Excludes(expr.KindOther):
		return nil, fmt.Errorf("%q of stage %q is %s, and has no fields", name, q.Name, e.Kinds())
	case e != nil:
		return e.Part(codecs.NewPath(steps[1:]...)), nil
	case q.Flawed || slices.Contains(r.members, name):
		return nil, nil
	}
	return nil, fmt.Errorf("%q is not a member of the rows of stage %q, which have %s%s", pathText(path), q.Name,
		strings.Join(r.members, ", "), suggest.DidYouMean(name, r.members))
}

// whole returns how a whole output row is put together.
func (r *stageRows) whole() (derived, error) {
	d, names := derived{name: "(row)"}, r.members
	if b := r.stage; names == nil && len(b.sources) > 0 {
		column, kinds, err := b.records().Field(codecs.Path{})
		if err != nil {
			return d, err
		}
		d.value = expr.Column(column, "the row", kinds)
		for _, m := range b.spec.Added {
			names = append(names, m.Text)
		}
	}
	for _, name := range names {
		e, err := r.value(memberPath(name))
		if err != nil {
			return d, err
		}
		if e != nil {
			d.members = append(d.members, Output{name, e})
		}
	}
	return d, nil
}

// origin returns the field of the rows before "select" that a field of the output is computed from; the zero Path if
// there is none. same reports whether it has the same values.
func (r *stageRows) origin(path codecs.Path) (from codecs.Path, same bool) {
	steps := path.Steps()
	if len(steps) == 0 || r.stage.spec.Select == nil {
		return path, true
	}
	return r.stage.bound.outputMember(steps[0].Member).Field(), false
}

// timeZone is expr.Scope.TimeZone for the output rows.
func (r *stageRows) timeZone(of codecs.Path) *time.Location {
	if from, _ := r.origin(of); len(from.Steps()) > 0 && len(r.stage.sources) > 0 {
		return r.rows.TimeZone(from)
	}
	return r.zone
}

// converted is expr.Scope.Changes for the output rows.
func (r *stageRows) converted(of codecs.Path) *expr.Changes {
	from, same := r.origin(of)
	switch {
	case len(from.Steps()) == 0 || r.changes == nil:
		return r.changes
	case same:
		return r.rows.Changes(from)
	}
	return r.rows.Changes(from).Indirect()
}

// typeOf returns the type of a field of the output rows, as far as it is known.
func (r *stageRows) typeOf(path codecs.Path) *codecs.Type {
	b, steps := r.stage, path.Steps()
	switch {
	case b.Found() > 0 || b.spec.Flawed || r.hidden(path) >= 0:
		return codecs.UnknownType()
	case len(steps) == 0:
		return r.rowType()
	case b.spec.Select == nil && !r.grouped:
		return b.rows.Type(path)
	case b.spec.Select == nil:
		if column := b.spec.groupedColumn(path); column >= 0 {
			return r.memberType(b.spec.groupedNames()[column])
		}
	}
	if t, err := r.memberType(steps[0].Member).At(codecs.NewPath(steps[1:]...)); err == nil {
		return t
	}
	return codecs.UnknownType()
}

// memberType returns the type of a member of "select" or of a grouped row.
func (r *stageRows) memberType(name string) *codecs.Type {
	if r.types[name] == nil {
		r.types[name] = codecs.UnknownType()
		if e := r.stage.bound.outputMember(name); e != nil {
			r.types[name] = e.Type()
		}
	}
	return r.types[name]
}

func (r *stageRows) rowType() *codecs.Type {
	switch {
	case r.row != nil:
	case r.members == nil:
		r.row = r.stage.rows.Type(codecs.Path{})
	default:
		row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
		for _, name := range r.members {
			row.Fields = append(row.Fields, codecs.TypeField{Name: name, Type: r.typeOf(memberPath(name))})
		}
		r.row = row
	}
	return r.row
}

// operator returns the column as operators compute it.
func (d *derived) operator(l layout) operators.Computed {
	var value dataflow.Expr = stages.Missing{}
	if d.value != nil {
		value = stages.Member{Name: d.name, Expr: l.value(d.value)}
	}
	if d.members == nil {
		return operators.Computed{Column: l.at(d.column), Expr: value}
	}
	whole := stages.Object{Members: l.members(d.members)}
	if d.value != nil {
		whole.Record = value
	}
	return operators.Computed{Column: l.at(d.column), Expr: whole}
}
