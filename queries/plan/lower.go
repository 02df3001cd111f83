package plan

import (
	"slices"
	"time"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// Query is a parsed query, or one of its stages, with its relational tree. It needs no topics and no schemas. It is
// immutable.
type Query struct {
	*spec.Query
	// Rows is the root of the tree, and describes the output.
	Rows *relation.Node

	stages    []*Query       // of the whole query: spec.Query.AllStages
	inputs    []input        // by source
	joined    *relation.Node // the rows of the only source, or those after the last join
	groups    *relation.Node // the relation.Aggregate; nil without groups
	projected *relation.Node // the relation.Project of "select"
	keyTooBig bool
	mistakes04
}

// input is a source of a stage.
type input struct {
	from []*Query       // the stages that it reads
	read *relation.Node // its rows before its filter
	rows *relation.Node // its rows after all of its steps
	key  []spec.Field   // rows.Key as fields for the binder
}

// Identity returns the columns that tell the latest rows of the query apart, with the names that they have before
// "select". They are the first parts of Rows.Key.
func (q *Query) Identity() []relation.Column { return q.selected().Identity() }

// selected returns the rows that "select" reads.
func (q *Query) selected() *relation.Node { return q.projected.Inputs[0] }

// Selects reports whether a member of "select" has the values of a column of Identity.
func (q *Query) Selects(member int, c relation.Column) bool {
	return q.projected.Op.(relation.Project).Outputs[member].Expr.Yields(c)
}

// spans reports whether the query has groups with one of the spans.
func (q *Query) spans(spans ...relation.Span) bool {
	return q.groups != nil && slices.Contains(spans, q.groups.Op.(relation.Aggregate).Span)
}

// Stage returns the stage with a name, nil if there is none.
func (q *Query) Stage(name string) *Query {
	if i := slices.IndexFunc(q.Stages, func(s *spec.Query) bool { return s.Name == name }); i >= 0 {
		return q.stages[i]
	}
	return nil
}

// maxKeyColumns bounds the key of a stage, which may double with each join of a stage with itself.
const maxKeyColumns = 256

// lowering makes the trees of stages. It accepts specs with problems, so that the binder can find further ones.
type lowering struct {
	keys04 bool
	done   map[*spec.Query]*Query
}

// lower returns the tree of a whole query.
func lower(parsed *spec.Query, rule KeyRule) (*Query, spec.Problems) {
	l, report := newLowering(rule), parsed.Reporter()
	q := l.stage(parsed)
	for _, stage := range parsed.AllStages() {
		if q.stages = append(q.stages, l.stage(stage)); l.stage(stage).keyTooBig {
			report.Invalid(stage.At, "it takes more than %d fields to tell the rows of this stage apart: group them",
				maxKeyColumns)
		}
	}
	l.findLostRows04(q)
	for _, stage := range q.stages {
		stage.Flawed = stage.Flawed || report.Found() > 0
	}
	return q, report.Problems()
}

func newLowering(rule KeyRule) *lowering {
	return &lowering{keys04: rule == Keys04, done: map[*spec.Query]*Query{}}
}

// OneRow implements spec.Describer.
func (l *lowering) OneRow(s *spec.Source) bool { return !s.Rolling && l.input(&Query{}, s).read.OneRow }

// Merges implements spec.Describer.
func (l *lowering) Merges(s *spec.Source) bool { return l.input(&Query{}, s).read.Merges() }

// Partitioned implements spec.Describer.
func (l *lowering) Partitioned(q *spec.Query) bool {
	return l.stage(q).Rows.Order == relation.Partitioned
}

// stage returns the tree of a stage. Its nodes are in the order in which rows pass the members of a spec.
func (l *lowering) stage(s *spec.Query) *Query {
	if q := l.done[s]; q != nil {
		return q
	}
	q := &Query{Query: s, Rows: relation.New(relation.Scan{Record: relation.NewRecord()})} // for a missing source
	l.done[s] = q
	for i := range s.Sources {
		q.inputs = append(q.inputs, l.input(q, &s.Sources[i]))
	}
	if len(q.inputs) > 0 {
		l.join(q)
	}
	q.joined = q.Rows
	for _, k := range kinds {
		if read := s.Steps[k.Name]; k.lower != nil && read != nil {
			k.lower(q, read)
		}
	}
	q.group()
	l.project(q)
	q.rank()
	if q.keyTooBig = len(q.Rows.Key) > maxKeyColumns && s.PartOf != "" && !s.Implicit; q.keyTooBig {
		q.Rows.Key = nil
	}
	return q
}

// apply adds a node to the tree.
func (q *Query) apply(op relation.Op) { q.Rows = relation.New(op, q.Rows) }

// input lowers a source of a stage.
func (l *lowering) input(q *Query, s *spec.Source) (in input) {
	var entries []*relation.Node
	for _, from := range s.From {
		in.from, entries = append(in.from, l.stage(from)), append(entries, l.stage(from).Rows)
	}
	switch {
	case s.Writer != nil:
		in.read = l.scanResults(q, s)
	case entries == nil:
		scan := relation.Scan{Record: relation.NewRecord(), Table: s.Table != nil}
		in.key = declaredKey(s)
		scan.Key = keyColumns(relation.New(scan), in.key)
		in.read = relation.New(scan)
	case s.Newest:
		in.read, in.key = relation.New(relation.Union{}, entries...), s.Table.Key
		key := keyColumns(in.read, in.key)
		if in.key == nil {
			for _, c := range entries[0].Key {
				c.ID = in.read.Resolve(c.Path)
				key = append(key, c)
			}
		}
		in.read = relation.New(relation.Latest{Key: key}, in.read)
	default:
		in.read = relation.New(relation.Union{}, entries...)
	}
	if in.rows = in.read; s.Filter != nil {
		in.rows = relation.New(filterOp(s.Filter, s.Rolling || in.read.OverTables(), false), in.rows)
	}
	if u, _ := s.Steps["unnest"].(*unnestMember); u != nil {
		in.rows = relation.New(relation.Unnest{As: relation.NewColumn(u.as)}, in.rows)
	}
	if at := s.At; in.key == nil {
		if s.Table != nil && s.Table.At != nil {
			at = s.Table.At
		}
		in.key = fieldsOf(in.rows.Key, at)
	}
	return in
}

// scanResults returns the node that reads the results of another query.
func (l *lowering) scanResults(q *Query, s *spec.Source) *relation.Node {
	w := s.Writer
	scan := relation.Scan{Record: relation.NewRecord(), Members: w.Members, Table: w.Table, OneRow: w.OneRow}
	scan.NullableKey, q.readsFalseKey = mayHaveNullKey(w) && !l.keys04, w.ExactKey != nil
	var fields []spec.Field
	for _, k := range w.Key {
		f := memberField(k.Name)
		if path, err := codecs.ParsePath(k.Path); k.Path != "" && err == nil {
			f.Path = path
		} else if k.Name == recordKey {
			f.Path, f.Expr = codecs.Path{}, recordKey
		}
		fields = append(fields, f)
	}
	scan.Key = keyColumns(relation.New(scan), fields)
	for i, k := range w.Key {
		scan.Key[i].Hidden = k.Path == "" && k.Name != recordKey
	}
	return relation.New(scan)
}

// declaredKey returns the key of a topic that is read as a table. Without "key" it is that of the source's table, or
// else that of the records.
func declaredKey(s *spec.Source) (key []spec.Field) {
	switch {
	case s.Table == nil || s.Table.At == nil: // the latter has been reported
		return nil
	case s.Table.Key != nil:
		return s.Table.Key
	case s.Described == nil || len(s.Described.Key) == 0:
		return []spec.Field{{Text: recordKey, Expr: recordKey, At: s.Table.At}}
	}
	for _, name := range s.Described.Key {
		key = append(key, spec.Field{Text: name, Path: memberPath(name), At: s.Table.At})
	}
	return key
}

// recordKey is the expression for the key of a record.
const recordKey = "key()"

// keyColumns resolves the fields of a key.
func keyColumns(rows *relation.Node, fields []spec.Field) (key []relation.Column) {
	for _, f := range fields {
		c := relation.Column{ID: rows.Resolve(f.Path), Name: f.Text, Path: f.Path}
		if f.Expr != "" {
			value := lowerExpr(f.Expr, rows.Resolve)
			if c = relation.NewComputed(f.Text, value); f.Expr == recordKey { // readers can name it too
				c.Path = value.Tree.Field()
			}
		}
		key = append(key, c)
	}
	return key
}

// fieldsOf is the reverse of keyColumns. Problems with the fields point to at.
func fieldsOf(key []relation.Column, at *spec.Node) (fields []spec.Field) {
	for _, c := range key {
		f := spec.Field{Text: c.Name, Path: c.Path, At: at}
		if !c.IsField() {
			f.Path, f.Expr = codecs.Path{}, c.Name
		}
		fields = append(fields, f)
	}
	return fields
}

// filterOp returns the operation of a filter. mayBeTimed says whether now() is possible at its place.
func filterOp(f *spec.Filter, mayBeTimed, immutable bool) relation.Op {
	if timing := f.Timing(); mayBeTimed && timing.Timed() {
		return relation.TemporalFilter{Leaves: timing.Leaves, Immutable: immutable}
	}
	return relation.Filter{}
}

// join joins the sources of a stage. If all joins are semi or anti joins, the rows keep the names of the first source.
func (l *lowering) join(q *Query) {
	named := q.inputs[0].rows // the rows in which "on" names its left fields
	if q.Rows = named; q.Join != nil && !q.FiltersLeft() {
		q.apply(relation.Alias{Name: "left"})
	}
	for i, j := 1, q.Join; j != nil; i, j = i+1, j.Next {
		right := q.inputs[i].rows
		op := relation.Join{Type: relation.JoinType(j.Type), Filtered: j.Filter != nil}
		for _, pair := range j.On {
			op.On = append(op.On, [2]relation.ColumnID{l.operand(named, pair[0]), l.operand(right, pair[1])})
		}
		if !q.omitsPresent04(i, j) {
			present := relation.NewHidden(relation.Present)
			present.ID = right.Resolve(present.Path)
			op.Present = new(present.In(j.As))
		}
		if j.Next == nil && q.TumblingJoin() {
			op.Bounds = []relation.Column{relation.NewColumn(windowStart), relation.NewColumn(windowEnd)}
		}
		q.Rows = relation.New(op, q.Rows, relation.New(relation.Alias{Name: j.As}, right))
		named = q.Rows
	}
}

// operand returns the column that is one side of a pair in "on".
func (l *lowering) operand(rows *relation.Node, f spec.Field) relation.ColumnID {
	if l.keys04 {
		return operand04(rows, f)
	}
	return keyColumns(rows, []spec.Field{f})[0].ID
}

// group adds the nodes for the groups and the windows of a stage.
func (q *Query) group() {
	start, end := relation.NewColumn(windowStart), relation.NewColumn(windowEnd)
	if q.RankedWindow() != nil {
		q.apply(relation.Windows{Start: start, End: end})
	}
	if q.Window == nil {
		return
	}
	op := relation.Aggregate{Span: spanOf(q.Window), Start: start, End: end, Early: q.Changes}
	for _, f := range q.GroupBy {
		c := relation.NewColumn(f.Text)
		if f.Expr == "" && len(f.Path.Steps()) > 0 {
			c.Path = f.Path
		}
		op.Keys = append(op.Keys, c)
	}
	for i := range q.Aggregate {
		op.Values = append(op.Values, relation.NewColumn(q.Aggregate[i].Name))
	}
	q.apply(op)
	if q.groups = q.Rows; q.Having != nil {
		q.apply(relation.Filter{})
	}
}

func spanOf(w *spec.Window) relation.Span {
	switch {
	case w.Running && w.TTLMs == 0:
		return relation.Endless
	case w.Running:
		return relation.Expiring
	case w.SessionMs > 0:
		return relation.Sessions
	}
	return relation.FixedWindows
}

// project adds the node for "select".
func (l *lowering) project(q *Query) {
	var op relation.Project
	for _, s := range q.Select {
		value := lowerExpr(s.Expr, q.resolve)
		if i := q.groupedMember(s.Expr); i >= 0 { // see binder.selected
			id := q.groups.Columns[i].ID
			value = relation.Expr{Tree: expr.Column(0, s.Expr, expr.KindAny), Inputs: []relation.ColumnID{id}}
		}
		op.Outputs = append(op.Outputs, relation.Output{Column: relation.NewColumn(s.Name), Expr: value})
	}
	q.apply(op)
	q.projected = q.Rows
	l.nameKey04(q)
}

// resolve returns the column at a path in the rows so far. It adds the other spellings that specs have.
func (q *Query) resolve(path codecs.Path) relation.ColumnID {
	if i := q.groupedColumn(path); i >= 0 {
		return q.groups.Columns[i].ID
	}
	if steps := path.Steps(); q.FiltersLeft() && !q.Rows.Grouped && len(steps) > 0 && steps[0].Member == "left" {
		return q.joined.Resolve(codecs.NewPath(steps[1:]...))
	}
	return q.Rows.Resolve(path)
}

// groupedMember returns the index of a column of grouped rows by its name, which need not be an identifier. It is -1 if
// there is none, or if the stage has no groups.
func (q *Query) groupedMember(name string) int {
	if q.groups == nil {
		return -1
	}
	return slices.IndexFunc(q.groups.Columns, func(c relation.Column) bool { return c.Name == name })
}

// groupedColumn is like groupedMember, for the column that has the field at a path.
func (q *Query) groupedColumn(path codecs.Path) int {
	i := q.groupedMember(path.String())
	if i < 0 && len(path.Steps()) == 1 {
		i = q.groupedMember(onlyMember(path))
	}
	if i < 0 && q.groups != nil {
		i = slices.IndexFunc(q.GroupBy, func(f spec.Field) bool { return f.Expr == "" && f.Path.Equal(path) })
	}
	return i
}

// rank adds the node for "top". It follows "select", because it ranks by the members of the output rows.
func (q *Query) rank() {
	if t := q.Top; t != nil {
		q.apply(relation.TopN{
			N: t.N, Per: keyColumns(q.Rows, t.Per), Position: q.projected.Op.(relation.Project).Hide(relation.Position, nil),
			PerWindow: t.Window != nil || q.spans(relation.FixedWindows),
		})
	}
}

// lowerExpr parses an expression over columns whose types are unknown. The binder reports its problems.
func lowerExpr(text string, resolve func(codecs.Path) relation.ColumnID) (e relation.Expr) {
	scope := &anyFields{expr.Fields{Zone: time.UTC}}
	e.Tree, _ = expr.Parse(text, scope)
	for _, path := range scope.Paths {
		e.Inputs = append(e.Inputs, resolve(path))
	}
	return e
}

// anyFields is a Scope that has every field, and the headers and attributes of records.
type anyFields struct{ expr.Fields }

// Field implements expr.Scope.
func (s *anyFields) Field(path codecs.Path) (col int, kinds expr.Kinds, err error) {
	col, err = s.Decoded(path)
	return col, expr.KindAny, err
}
