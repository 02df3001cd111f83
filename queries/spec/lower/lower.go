// Package lower turns a spec into a relational tree. It resolves names, binds expressions, and reports the problems
// that it finds with them. Besides package spec, it is the only one that knows what the members of a spec mean.
//
// Parse makes a tree in which nothing is known about records. That is enough for the keys and the kinds of change, so
// the catalogue needs no topics and no schemas. Query.WithTypes lowers the spec again, with the types of a Catalog.
package lower

import (
	"slices"

	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/sql"
)

// Query is a parsed query, or one of its stages, with its relational tree. It is immutable.
type Query struct {
	*spec.Query
	// Rows is the relation.Stage at the root of the tree, and describes the output.
	Rows *relation.Node
	// Select hides that of the spec, and has an element for each of Outputs. A wildcard over groups has been expanded.
	// With any other wildcard it is nil, because the stage passes on whole rows, see relation.Extend.
	Select []spec.Select
	// All has the stages in the order of spec.Query.AllStages. Only the whole query has them.
	All []*Query
	// Statement is nil unless the query has "sql", and that could be bound.
	Statement *Statement
	// DeclaredTables are the sorted names of the results of CREATE TABLE and CREATE VIEW that the query names.
	DeclaredTables []string
	Traits
	// QuotesPercent means that a percentile of the stage has an argument like "0.5%".
	QuotesPercent bool

	// The remaining fields are for mistakes and warnings. They are complete only in a result of WithTypes.
	Inputs   []*Input // by source
	Mistakes []spec.Mistake
	Notices  spec.Warnings // about expressions that may be meant differently
	Expected Expected

	planned   []*relation.Node // the stages of Statement before Rows
	read      []sql.Use        // its tables, in the order of these stages
	unplanned error            // why it has no stages
	constants []string         // its string constants

	keyTooBig     bool
	usesStoredKey bool // its rows may have the text of key() under another name
}

// Catalog knows the topics that a query reads.
type Catalog interface {
	// Describe sets what is known about the records of a source of a stage, and returns relation.Scan.From. It reports
	// its problems itself.
	Describe(stage *spec.Query, source int, fields *expr.Fields) (from any)
}

// Options say how a spec is lowered.
type Options struct {
	Settings expr.Settings
	Catalog  Catalog // nil if nothing is known about records
	// Existing is set for a stored query. An older release may have accepted what is now refused.
	Existing bool
	// Added reports whether an edit has added the aggregate with an index to a stage, which is "" for the query itself.
	// Such an aggregate can be null in a window. nil means that there are none.
	Added func(stage string, aggregate int) bool
}

// Parse makes the query of a draft, and lowers it without types. It sets Steps, Rows and SQL of env. The query is nil
// only if the text is SQL or not a JSON object.
func Parse(draft spec.Draft, env spec.Environment, bind Binder) (*Query, spec.Problems) {
	env.Steps, env.Rows = readHere(), newLowering(Options{}, nil)
	l := newLowering(Options{}, nil)
	env.SQL = func(s *spec.Statement) {
		l.bound = bind(s)
		l.bound.addSources(s)
	}
	parsed, problems := draft(env)
	if parsed == nil {
		return nil, problems
	}
	q, report := l.query(parsed), parsed.Reporter()
	switch {
	case q.unplanned != nil:
		report.AddSQL(q.SQL, q.unplanned)
	case q.Statement != nil && !q.Flawed:
		q.orderSources()
	}
	for _, stage := range q.All {
		if stage.keyTooBig {
			report.Invalid(stage.At, `the key of this stage's rows would have more than %d fields: add a "group_by" with `+
				`fewer`,
				maxKeyColumns)
		}
	}
	if q.DropLatest != nil && !q.Flawed && q.unplanned == nil && q.Rows.HasView() && !q.HasEndingGroups() {
		report.Invalid(q.DropLatest, `"keep_latest" can only be false if the groups end, as with windows or "ttl" over a `+
			`stream: all rows in the view of this query are current`)
	}
	for _, stage := range q.All {
		stage.Flawed = stage.Flawed || report.Found() > 0
	}
	return q, problems.And(report.Problems())
}

// WithTypes lowers the query again, and reports the problems with its names and expressions. It also accepts a query
// that has problems already, so that all of them can be reported at once.
func (q *Query) WithTypes(o Options, report *spec.Reporter) *Query {
	l := newLowering(o, report)
	l.bound = q.Statement
	return l.query(q.Query)
}

// Tree returns the roots of all stages.
func (q *Query) Tree() (stages []*relation.Node) {
	for _, stage := range q.All {
		stages = append(append(stages, stage.planned...), stage.Rows)
	}
	return stages
}

// Timed reports whether a filter of the query, of one of its stages or of a source uses now().
func (q *Query) Timed() bool {
	return slices.ContainsFunc(q.Tree(), func(stage *relation.Node) bool { return stage.Facts().Timed })
}

// MayCombineRows reports whether the results may depend on rows from several partitions, see relation.Facts.Combines.
// That is assumed for each query with stages.
func (q *Query) MayCombineRows() bool { return q.HasStages() || q.Rows.Facts().Combines }

// Strings returns the string constants of the query.
func (q *Query) Strings() []string { return append(q.Query.Strings(), q.constants...) }

// HasStages reports whether the query has more than one stage.
func (q *Query) HasStages() bool { return len(q.Stages)+len(q.planned) > 0 }

// HasEndingGroups reports whether the view keeps the last row of groups that have ended, so that it can grow although
// the state does not.
func (q *Query) HasEndingGroups() bool {
	groups := q.Groups()
	return q.Rows.HasView() && !q.Rows.OverTables() && (q.Rows.Windowed || groups != nil && !groups.Endless())
}

// Groups returns the window of the groups in the last stage, nil if it has no groups.
func (q *Query) Groups() *relation.Window {
	groups, _ := relation.Find[relation.Aggregate](q.Rows)
	return groups.Window
}

// Outputs returns the members that the last stage selects, nil if it passes on whole rows.
func (q *Query) Outputs() []relation.Output {
	project, _ := relation.Find[relation.Project](q.Rows)
	return project.Outputs
}

// Identity returns the columns that tell the latest rows of the query apart, with the names that they have before
// "select". They are the first parts of Rows.Key.
func (q *Query) Identity() []relation.Column { return q.Rows.Selected().Identity() }

// Selects reports whether a member of "select" has the values of a column of Identity.
func (q *Query) Selects(member int, c relation.Column) bool {
	return q.Outputs()[member].Expr.Yields(c)
}

// maxKeyColumns bounds the key of a stage, which may double with each join of a stage with itself.
const maxKeyColumns = 256

// lowering makes the trees of the stages of one query.
type lowering struct {
	Options
	report *spec.Reporter // nil if problems are ignored
	root   *spec.Query    // nil while the query is being parsed
	bound  *Statement     // of root; nil if it has none
	done   map[*spec.Query]*Query
}

func newLowering(o Options, report *spec.Reporter) *lowering {
	return &lowering{Options: o, report: report, done: map[*spec.Query]*Query{}}
}

// query returns the tree of a whole query.
func (l *lowering) query(parsed *spec.Query) *Query {
	var all []*Query
	l.root = parsed
	for _, stage := range parsed.AllStages() {
		all = append(all, l.stage(stage))
	}
	l.done[parsed].All = all
	return l.done[parsed]
}

// OneRow implements spec.Describer.
func (l *lowering) OneRow(s *spec.Source) bool {
	return !s.Rolling && l.binder(s.From[0]).readStages(s, &Input{}).OneRow
}

// Merges implements spec.Describer.
func (l *lowering) Merges(s *spec.Source) bool {
	return l.binder(s.From[0]).readStages(s, &Input{}).Merges()
}

// Partitioned implements spec.Describer.
func (l *lowering) Partitioned(q *spec.Query) bool {
	return l.stage(q).Rows.Order == relation.Partitioned
}

// binder makes the tree of one stage.
type binder struct {
	*lowering
	*spec.Reporter
	stage *Query
	rows  *relation.Node // the tree so far

	identifies bool // see identifier
}

func (l *lowering) binder(s *spec.Query) *binder {
	b := &binder{lowering: l, Reporter: l.report, stage: &Query{Query: s, Select: s.Select}}
	if b.Reporter == nil {
		b.Reporter = s.Reporter()
	}
	return b
}

// apply adds a node to the tree.
func (b *binder) apply(op relation.Op) { b.rows = relation.New(op, b.rows) }

// stage returns the tree of a stage.
func (l *lowering) stage(s *spec.Query) *Query {
	if q := l.done[s]; q != nil {
		return q
	}
	b := l.binder(s)
	for i := range s.Sources {
		b.source(i)
	}
	switch {
	case s.SQL != nil:
		if b.statement() {
			l.done[s] = b.stage
			return b.stage
		}
		fallthrough
	case len(s.Sources) == 0: // that has been reported
		b.rows = relation.New(relation.NewScan(&expr.Fields{Settings: l.Settings}))
	case s.Join != nil:
		b.joins()
	}
	for _, k := range kinds {
		if !k.OfSource {
			k.lower(b, s.Steps[k.Name])
		}
	}
	q := b.stage
	if m, found := s.ChangeStreamMistake(); found {
		b.mistake(m)
	}
	if q.keyTooBig = len(b.rows.Key) > maxKeyColumns && s.PartOf != "" && !s.Implicit; q.keyTooBig {
		b.rows.Key = nil
	}
	b.apply(relation.Stage{
		Name: s.Name, PartOf: s.PartOf, Implicit: s.Implicit, Final: s == l.root, EveryMs: s.ChangesEveryMs,
	})
	q.Rows, l.done[s] = b.rows, q
	return q
}
