package sql

import (
	"fmt"
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/internal/staging"
	"leat/queries/sql/logical"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Name is the name of a table as the parser has folded it. Schema is "" if it is absent or "public".
type Name struct{ Schema, Table string }

// Catalog resolves the names of tables.
type Catalog interface {
	// Table returns the same pointer each time for the same table.
	Table(Name) (*Table, error)
}

// The descriptions of tables, and the options of Query.Stages.
type (
	Table        = logical.Table
	Column       = logical.TableColumn
	Use          = logical.Use
	JSONRead     = logical.JSONRead
	StageOptions = staging.Options
)

// Options say how a SELECT is bound.
type Options struct {
	Catalog Catalog
	System  *pgcatalog.Catalog // nil refuses pg_catalog and its functions
	Params  []*scalar.Expr     // constants for $1, $2 and so on
	// Once means that the statement is answered a single time, with Now as the value of now(). Otherwise it runs
	// continuously.
	Once bool
	Now  time.Time
	// Assign has the types of the columns in which the first outputs are stored.
	Assign []sqltype.Type
	// Conflicts is the ConflictTable for the SELECT of OnConflict.Rows. Without Constants, only Query.Simple can be run.
	Conflicts *Table
	// Written is set for the SELECT of a RETURNING clause.
	Written *Written
	// Settings are those of the session; nil if there is none.
	Settings *settings.Values
	Path     Path
	// Target is the table that a statement changes. The name at its offset means that table, whatever the Path.
	Target   *Object
	Literals scalar.Literals
	// Describe is set in place of Params if only Query.Columns is needed. It has the types of the parameters, and Bind
	// replaces an Unknown one by the type that its first use implies.
	Describe   []sqltype.Type
	Subscribes bool // subscribe() is allowed
	// UniqueBy names outputs that the caller knows to be unique together. They become the key of the rows.
	UniqueBy []string
	// SeparateParts keeps aggregates such as avg from sharing their sum or count with other aggregates. It is set once
	// the aggregates of a query have been edited, because they may then have counted different rows.
	SeparateParts bool
	// UnrankedComparisons keeps a comparison with a single row an inner join, see logical.Planner.RankComparisons.
	UnrankedComparisons bool

	stored *viewText // in a binder, that of the view which is being bound
}

// Query is a SELECT that has been bound and optimized. It is immutable.
type Query struct {
	Columns []Output
	// Order has the members of the rows, by which the caller has to sort them. It is only set with Options.Once.
	Order []Order
	// Limit is the number of rows after which the caller has to stop, or -1. Other limits are a part of the plan.
	Limit      int64
	Uses       []Use    // the tables that are read
	Named      []*Table // the tables and views in the text itself, whether or not they are read
	Namespaces []string // those in which keys are looked up
	Warnings   []string
	Mistakes   []string // see spec.Mistake
	// Strings has the quoted literals, including those of the views that are read. It is not set with Options.Once.
	Strings []string
	// Compared has the enums whose order the result depends on, and citext if it may depend on its rules.
	Compared []*sqltype.UserType
	// UserTypes has the enums and the citext among Columns, by Output.Member. Output.Type is plain text for these.
	UserTypes map[string]*sqltype.UserType
	// Returned has the columns of Options.Written.
	Returned []ReturnedColumn

	HasStar      bool          // a list of outputs has * or name.*
	Subscription *Subscription // nil unless the statement reads subscribe()
	Sets         []Setting     // the calls of set_config(), which the caller has to apply
	InheritsZone bool          // windows of days are in the time zone of their table, which is not UTC
	NamesZone    bool          // windows of days have a time zone as an argument
	Momentary    bool          // the plan has values that hold only now, such as that of now()

	planner logical.Planner
	root    *logical.Node // a Project with a column for each member of the rows
	timed   *logical.Node // root after chooseOperators, without Early
	listed  bool          // the statement is VALUES
	isSet   bool          // see Select
	// respelled has the names that depend on Options.Path by their offsets, see binder.respell.
	respelled map[int]string
	staging   staging.Statement
	userTypes map[string]*sqltype.UserType // by ID, see binder.columnType
	// statement and options are the arguments of Bind.
	statement *ast.SelectStmt
	options   Options
}

// Output is a column of the result. Its Name may repeat with Options.Once, but Member is unique in the JSON of a row.
type Output struct {
	Name, Member string
	Type         sqltype.Type
}

// Order is a member of the rows with values of scalar.Rank.
type Order struct {
	Member                 string
	Type                   sqltype.Type
	Descending, NullsFirst bool
}

// Bind resolves the names in a SELECT, and plans it. The same statement, tables and options always give the same
// plan. Errors are those of the catalog, or a *sqlstate.Error.
func Bind(s *Select, o Options) (*Query, error) {
	q, err := bind(s, o)
	misfits := err != nil || o.Assign != nil && q.HasStar && len(q.Columns) > len(o.Assign)
	if c, ok := o.Catalog.(extensibleCatalog); ok && misfits && c.OmitExtensions() {
		plain, plainErr := bind(s, o)
		if plainErr == nil || err == nil { // the tables of q are no longer in the catalog
			return plain, plainErr
		}
	}
	return q, err
}

// Reads reports whether the plan reads a column with that name from any table.
func (q *Query) Reads(column string) bool {
	return slices.ContainsFunc(q.root.Nodes(), func(n *logical.Node) bool {
		scan, _ := n.Op.(logical.Scan)
		for _, c := range scan.Columns {
			if c.Name == column {
				return true
			}
		}
		return false
	})
}

// extensibleCatalog is a Catalog whose tables may have columns for Protobuf extensions. They give way if they make a
// statement invalid, as by an ambiguous name or in a UNION of SELECT *.
type extensibleCatalog interface {
	// OmitExtensions removes these columns, and reports whether there may have been any.
	OmitExtensions() bool
}

// bind is like Bind, but keeps the columns of Protobuf extensions.
func bind(s *Select, o Options) (*Query, error) {
	q, err := bindAttempt(s, o)
	for needsRebinding(err) {
		q, err = bindAttempt(s, o)
	}
	if err != nil {
		return nil, err
	}
	return q, nil
}

// bindAttempt is one pass of bind. After an error, q is incomplete.
func bindAttempt(s *Select, o Options) (q *Query, err error) {
	defer logical.Recover(&err)
	q = &Query{Limit: -1, listed: s.node.ValuesLists != nil, isSet: s.isSet, statement: s.node, options: o}
	b := q.newBinder()
	o.stored.reset()
	r := b.regrouped(b.query(s.node, nil))
	if top, is := r.rows.Op.(logical.TopN); is && o.Once && len(top.Order)+len(top.Partition)+len(r.order) == 0 &&
		top.Offset == 0 {
		r.rows, q.Limit = r.rows.Inputs[0], top.Limit
	}
	q.root = b.Optimize(b.New(logical.Project{Outputs: q.outputs(b, r)}, r.rows), !o.Once)
	if filter, is := q.root.Inputs[0].Op.(logical.Filter); is && o.Once {
		if c := scalar.And(filter.Conditions...); c.Op == scalar.OpConstant && !c.Value.Bool() { // as for LIMIT 0
			q.Limit = 0
		}
	}
	q.Momentary = q.Momentary || o.System.Asked()
	if b.constantTables > 0 && o.Describe == nil {
		q.root = b.Materialize(q.root)
	}
	timed, warnings := chooseOperators(b.Planner, q.root, logical.Timing{Continuous: !o.Once})
	q.timed, q.Warnings = timed, append(q.Warnings, warnings...)
	q.staging = staging.Statement{Once: o.Once, NowAt: b.nowAt}
	if !o.Once && s.node.SortClause != nil && s.node.LimitCount == nil && s.node.LimitOffset == nil &&
		s.node.DistinctClause == nil {
		q.Warnings = append(q.Warnings, "ORDER BY without LIMIT has no effect on a continuous query: sort its rows in the "+
			"SELECT that reads them")
	}
	for _, n := range q.root.Nodes() {
		switch scan, is := n.Op.(logical.Scan); {
		case !is:
		case scan.Table.Namespace != "":
			q.Namespaces = append(q.Namespaces, scan.Table.Namespace)
		case !slices.Contains(q.Uses, scan.Use):
			q.Uses = append(q.Uses, scan.Use)
		}
	}
	if err := b.Session.CheckContinuous(); err != nil && !o.Once {
		return q, err
	}
	q.checkSubscription()
	q.noteUserTypes()
	q.warnAboutTexts()
	q.warnAboutInferred()
	if b.nowAt >= 0 && q.Uses == nil { // such a query would end at once
		place(b.nowAt).unsupported("now() in a continuous query without tables",
			"Use CREATE VIEW, or store the rows in a table.")
	}
	return q, nil
}

// chooseOperators applies the last passes to an optimized tree. They depend on how it is run.
func chooseOperators(p *logical.Planner, root *logical.Node, t logical.Timing) (_ *logical.Node, warnings []string) {
	root, warnings = p.UseEventTime(root, t)
	if t.Continuous && !p.UnrankedComparisons {
		root = p.RankComparisons(root)
	}
	return root, warnings
}

func (q *Query) newBinder() *binder {
	o := q.options
	q.planner.UnrankedComparisons = o.UnrankedComparisons
	b := &binder{Planner: &q.planner, Options: o, statement: q.statement, bound: q, views: map[*Table]*named{}, nowAt: -1}
	if style := o.Settings.Style(); style != (sqltype.Style{}) {
		b.Session = &scalar.Session{Style: style, Literals: o.Literals}
	}
	return b
}

// outputs sets Columns and Order, and returns the members of the rows.
func (q *Query) outputs(b *binder, r result) (outputs []logical.Output) {
	taken := map[string]bool{staging.Reserved: b.Once}
	add := func(name string, value *scalar.Expr) string {
		for taken[name] {
			name = fmt.Sprintf("%s#%d", name, len(outputs)+1)
		}
		taken[name], outputs = true, append(outputs, logical.Output{Column: b.Column(name, value.Type), Expr: value})
		return name
	}
	for i, f := range r.fields {
		if taken[f.name] && !b.Once {
			f.at.refuse(sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q specified more than once", f.name).
				WithHint("Give each column a name of its own with AS."))
		}
		if i < len(b.Assign) {
			f.value = storable(f.at.check(scalar.Assign(f.value, b.Assign[i])), f.at)
		}
		value := lasting(f.value)
		q.Columns = append(q.Columns, Output{Name: f.name, Member: add(f.name, value), Type: value.Type.As(nil)})
	}
	for i := 0; b.Once && i < len(r.order); i++ {
		k, rank := r.order[i], scalar.Rank(r.order[i].Expr)
		if same := slices.IndexFunc(outputs, func(o logical.Output) bool { return o.Expr.Equal(rank) }); same >= 0 {
			outputs = append(outputs, outputs[same]) // the JSON of a row has that member once
		} else {
			add("(order)", rank)
		}
		q.Order = append(q.Order, Order{outputs[len(outputs)-1].Column.Name, rank.Type, k.Descending, k.NullsFirst})
	}
	return outputs
}

// storable returns a value that fails if it is the null of JSON, which a record cannot tell from that of SQL.
func storable(e *scalar.Expr, at place) *scalar.Expr {
	if e.Type != sqltype.Of(sqltype.JSONB) {
		return e
	}
	failure := sqlstate.Errorf(sqlstate.FeatureNotSupported, "a jsonb column cannot store the JSON value null").
		WithHint("Store NULL instead, as with nullif(x, 'null').")
	return logical.When(at.call("=", at.call("jsonb_typeof", e), scalar.Text("null")), scalar.Fail(failure, e.Type), e)
}

// Stages returns the stages that compute the rows, and the tables that they read in the order of their sources.
func (q *Query) Stages(o StageOptions) (stages []*relation.Node, read []Use, err error) {
	defer logical.Recover(&err)
	planner, root := q.planner, q.timed
	if o.Early {
		root, _ = chooseOperators(&planner, q.root, logical.Timing{Continuous: !q.staging.Once, Early: true})
	}
	stages, read = staging.Stages(&planner, root, q.staging, o)
	return stages, read, nil
}

// Units returns the unit of each of Columns, as Column.Unit has it.
func (q *Query) Units() []codecs.TimeUnit { return logical.Units(q.root)[:len(q.Columns)] }

// JSONReads returns the paths that the statement follows within jsonb.
func (q *Query) JSONReads(schema logical.SchemaTypes) []JSONRead {
	return logical.JSONReads(q.root, schema)
}

// PassedTypes returns logical.PassedTypes for each of Columns.
func (q *Query) PassedTypes(schema logical.SchemaTypes) []*codecs.Type {
	return logical.PassedTypes(q.root, schema)[:len(q.Columns)]
}

// GroupedValues is logical.GroupedValues.
func (q *Query) GroupedValues(schema logical.SchemaTypes, wanted func(*codecs.Type) bool) []string {
	return logical.GroupedValues(q.root, schema, wanted)
}

// ComparedSymbols is logical.ComparedSymbols.
func (q *Query) ComparedSymbols(schema logical.SchemaTypes, visit func(*scalar.Expr, *codecs.Enum, string)) {
	logical.ComparedSymbols(q.root, schema, visit)
}

// ComparedValues is logical.ComparedValues.
func (q *Query) ComparedValues(schema logical.SchemaTypes, visit func(a, b *codecs.Type)) {
	logical.ComparedValues(q.root, schema, visit)
}

// JoinsBy is logical.JoinsBy.
func (q *Query) JoinsBy(schema logical.SchemaTypes, wanted func(*codecs.Type) bool) bool {
	return logical.JoinsBy(q.root, schema, wanted)
}

// Explain describes the plan, with a line for each operation.
func (q *Query) Explain() string { return logical.Explain(q.timed) }

// SamePlan reports whether two queries apply the operations that Explain shows to the same columns and constants.
func (q *Query) SamePlan(other *Query) bool {
	return q.Explain() == other.Explain() && logical.Details(q.timed) == logical.Details(other.timed)
}

// Equalities returns, by the index of a column of a table, the only values that the statement needs. It lacks the
// columns for which these are not known. A list may have duplicates and nulls.
func (q *Query) Equalities(t *Table) map[int][]codecs.Value { return logical.Equalities(q.root, t) }

// Simple is a statement that only filters and projects the rows of a table. In its expressions, the ID of a column is
// its index in the table, and the cells are as a decoder gives them.
type Simple struct {
	Table   *Table         // nil for one row without columns
	Filter  *scalar.Expr   // nil if all rows pass
	Outputs []*scalar.Expr // the encoded values for Query.Columns, and then those for Query.Order
}

// Simple returns nil if the statement does more than that.
func (q *Query) Simple() *Simple {
	s, cells, n := &Simple{}, logical.Substitution{}, q.root.Inputs[0]
	if filter, is := n.Op.(logical.Filter); is {
		s.Filter, n = scalar.And(filter.Conditions...), n.Inputs[0]
	}
	scan, is := n.Op.(logical.Scan)
	s.Table = scan.Table
	if !is && !n.IsUnit() || n.IsProbed() {
		return nil
	}
	for i, c := range scan.Columns {
		cells[c.Column] = scan.Value(i, scalar.ColumnID(i))
	}
	if s.Filter != nil {
		s.Filter = cells.In(s.Filter)
	}
	for _, o := range q.root.Op.(logical.Project).Outputs {
		s.Outputs = append(s.Outputs, scalar.Encode(cells.In(o.Expr)))
	}
	return s
}

// maxConstantBytes is the size of the rows above which Constants leaves them to a plan.
const maxConstantBytes = 32 << 20

// Constants returns the encoded rows of a statement that is nothing but VALUES with constants. It cannot be cancelled,
// so it computes no more than the conversions of INSERT.
func (q *Query) Constants() (rows [][]codecs.Value, ok bool) {
	values, is := q.root.Inputs[0].Op.(logical.Values)
	if !is || q.Order != nil || q.Limit >= 0 {
		return nil, false
	}
	cells, size, onlyConverts := logical.Substitution{}, 0, q.listed && len(values.Columns) > 0
	for _, row := range values.Rows {
		for i, c := range values.Columns {
			cells[c.Column] = scalar.Constant(row[i], c.Type)
		}
		encoded := make([]codecs.Value, len(q.Columns))
		for i, o := range q.root.Op.(logical.Project).Outputs {
			if len(o.Expr.Args) > 0 && !onlyConverts {
				return nil, false
			}
			var err error
			encoded[i], err = scalar.Encode(cells.In(o.Expr)).Eval()
			if size += len(encoded[i].Str); err != nil || size > maxConstantBytes {
				return nil, false
			}
		}
		rows = append(rows, encoded)
	}
	return rows, true
}
