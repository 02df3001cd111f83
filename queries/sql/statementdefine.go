package sql

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/internal/howto"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

func noDataAdvice() string {
	return "Leave it out. " + howto.PauseQuery.For(howto.Placeholder) + " stops a materialized view."
}

// CreateTable is CREATE TABLE.
type CreateTable struct {
	Object
	IfNotExists bool
	Columns     []ColumnDefinition
	Key         []string
	KeyName     string // of its constraint; "" if the statement gives none
	Options     WithOptions
	Ignored     []string // a notice for each constraint that is marked NOT ENFORCED
}

// CreateTableAs is CREATE TABLE … AS, or SELECT INTO.
type CreateTableAs struct {
	Object
	IfNotExists, NoData bool
	Columns             []string // other names for the first columns
	Options             WithOptions
	Select              *Select
}

// ColumnDefinition is a column of CREATE TABLE.
type ColumnDefinition struct {
	Name      string
	Spelled   string // the name as it is written, if that mixes both cases without quotes
	Type      sqltype.Type
	NotNull   bool
	Default   string // an expression; "" if there is none
	DefaultAt int
	// Generated is the expression of a generated column, at DefaultAt.
	Generated string
}

// CreateView is CREATE VIEW or CREATE MATERIALIZED VIEW.
type CreateView struct {
	Object
	Materialized, IfNotExists, Replace bool
	Columns                            []string // other names for the first columns
	Options                            WithOptions
	Select                             *Select
	// Text is that of Select, and begins at the offset TextAt.
	Text   string
	TextAt int
}

// ObjectKind is the kind of an object, as SQL spells it.
type ObjectKind string

// The kinds of objects.
const (
	KindTable            ObjectKind = "TABLE"
	KindView             ObjectKind = "VIEW"
	KindMaterializedView ObjectKind = "MATERIALIZED VIEW"
)

// Drop is DROP TABLE, DROP VIEW or DROP MATERIALIZED VIEW.
type Drop struct {
	Kind              ObjectKind
	Objects           []Object
	IfExists, Cascade bool
}

// WithOptions has the options of WITH (…) as the members of a JSON object. sink.topic is the field "topic" of the
// member "sink". A string that has a JSON array or object stands for that.
type WithOptions struct {
	Members map[string]any
	At      map[string]int // the offsets of the members, by their JSON pointers
}

func (r *reader) createTable(n *ast.CreateStmt) *CreateTable {
	const listColumns = "List the columns of the table."
	c := &CreateTable{Object: r.object(n.Relation), IfNotExists: n.IfNotExists, Options: r.options(n.Options)}
	r.refuseClause(n.Partspec != nil || n.Partbound != nil, "PARTITION", "Write WITH (partitions = 8).")
	r.refuseClause(len(n.InhRelations) > 0, "INHERITS", listColumns)
	r.refuseClause(n.OfTypename != nil, "OF", listColumns)
	r.refuseClause(n.Oncommit > ast.OnCommitAction_ONCOMMIT_NOOP, "ON COMMIT", "Leave it out.")
	r.refuseStorage(n.AccessMethod, n.Tablespacename)
	for _, element := range n.TableElts {
		if column := element.GetColumnDef(); column != nil && r.err == nil {
			r.addColumn(c, column)
		}
		if like := element.GetTableLikeClause(); like != nil {
			r.refuse(int(like.Relation.Location), "LIKE", listColumns)
		}
	}
	for _, element := range n.TableElts {
		switch constraint := element.GetConstraint(); {
		case constraint == nil:
		case r.isUnenforced(int(constraint.Location)):
			c.Ignored = append(c.Ignored, unenforcedNotice(constraint))
		default:
			r.addConstraint(c, constraint, identifiers(constraint.Keys))
		}
	}
	return c
}

func (r *reader) refuseStorage(method, tablespace string) {
	r.refuseClause(method != "", "USING", "Leave it out.")
	r.refuseClause(tablespace != "", "TABLESPACE", "Leave it out.")
}

func (c *CreateTable) column(name string) int {
	return slices.IndexFunc(c.Columns, func(d ColumnDefinition) bool { return d.Name == name })
}

func (r *reader) columnType(n *ast.ColumnDef) sqltype.Type {
	t, err := typeOf(n.TypeName)
	switch {
	case err != nil && strings.Contains(identifiers(n.TypeName.Names)[0], "serial"):
		r.refuse(int(n.TypeName.Location), "a serial column", "Write bigint, and give each row its number.")
	case err != nil:
		r.fail(int(n.Location), err)
	case n.CollClause != nil && !slices.Contains(identifiers(n.CollClause.Collname), "C"):
		r.refuse(int(n.CollClause.Location), "COLLATE", "Leave it out: text sorts by its bytes.")
	}
	return t
}

func (r *reader) addColumn(c *CreateTable, n *ast.ColumnDef) {
	at, t := int(n.Location), r.columnType(n)
	switch {
	case len(c.Columns) == maxOutputs:
		r.fail(at, sqlstate.Errorf(sqlstate.TooManyColumns, "tables can have at most %d columns", maxOutputs))
	case c.column(n.Colname) >= 0:
		r.fail(at, sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q specified more than once", n.Colname))
	}
	c.Columns = append(c.Columns, ColumnDefinition{Name: n.Colname, Type: t})
	column := &c.Columns[len(c.Columns)-1]
	written := r.Text[at:min(at+len(n.Colname), len(r.Text))]
	if written != n.Colname && strings.ToLower(written) == n.Colname && written != strings.ToUpper(written) {
		column.Spelled = written
	}
	for i, node := range n.Constraints {
		switch constraint := node.GetConstraint(); {
		case constraint.Contype == ast.ConstrType_CONSTR_ATTR_NOT_ENFORCED:
		case constraint.Contype == ast.ConstrType_CONSTR_GENERATED:
			r.readGenerated(column, int(constraint.Location))
		case constraint.Contype != ast.ConstrType_CONSTR_DEFAULT && i+1 < len(n.Constraints) &&
			n.Constraints[i+1].GetConstraint().Contype == ast.ConstrType_CONSTR_ATTR_NOT_ENFORCED:
			c.Ignored = append(c.Ignored, unenforcedNotice(constraint))
		case constraint.Contype != ast.ConstrType_CONSTR_DEFAULT:
			r.addConstraint(c, constraint, []string{n.Colname})
		case column.Default != "":
			r.fail(int(constraint.Location),
				sqlstate.Errorf(sqlstate.SyntaxError, "multiple default values specified for column %q", n.Colname))
		default:
			column.DefaultAt = r.find(int(constraint.Location), "default").End()
			end := r.endOfElement(column.DefaultAt)
			if i+1 < len(n.Constraints) {
				end = int(n.Constraints[i+1].GetConstraint().Location)
			}
			column.Default = r.Text[column.DefaultAt:end]
		}
	}
}

// readGenerated reads the expression in the first parentheses from an offset on.
func (r *reader) readGenerated(column *ColumnDefinition, offset int) {
	first := r.tokenAfter(r.find(offset, "(").End())
	column.DefaultAt = first.Offset
	column.Generated = sqltext.Bare(r.Text[first.Offset:r.find(first.Offset, ")").Offset])
}

// addConstraint refuses every constraint that would not be enforced.
func (r *reader) addConstraint(c *CreateTable, n *ast.Constraint, columns []string) {
	at := int(n.Location)
	switch n.Contype {
	case ast.ConstrType_CONSTR_NULL:
		return
	case ast.ConstrType_CONSTR_NOTNULL:
	case ast.ConstrType_CONSTR_PRIMARY:
		if c.Key != nil {
			r.fail(at, sqlstate.Errorf(sqlstate.InvalidTableDefinition, "multiple primary keys for table %q are not allowed",
				c.Table).WithHint("For a key of several columns, write PRIMARY KEY (a, b) after the columns."))
		}
		c.Key, c.KeyName = columns, n.Conname
		if n.Deferrable || n.WithoutOverlaps || len(columns) == 0 {
			r.refuse(at, "this form of PRIMARY KEY", "Write only PRIMARY KEY with the columns.")
		}
	case ast.ConstrType_CONSTR_UNIQUE:
		r.refuse(at, "UNIQUE", "Make the columns the PRIMARY KEY, leave it out, or mark it NOT ENFORCED.")
	case ast.ConstrType_CONSTR_IDENTITY:
		r.refuse(at, "an identity column", "Give the value in INSERT, or compute it in a view.")
	default:
		r.refuse(at, "this constraint", "Leave it out or mark it NOT ENFORCED, because producers can write any record to the "+
			"topic. A materialized view can list the rows that break the rule.")
	}
	for i := 0; i < len(columns) && r.err == nil; i++ {
		switch found := c.column(columns[i]); {
		case found < 0:
			r.fail(at, sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q named in key does not exist", columns[i]))
		case slices.Contains(columns[:i], columns[i]):
			r.fail(at, sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q appears twice in the key", columns[i]))
		default:
			c.Columns[found].NotNull = true
		}
	}
}

func (r *reader) createView(n *ast.ViewStmt) *CreateView {
	r.refuseClause(len(n.Options) > 0, "WITH on a view", "Options belong to CREATE MATERIALIZED VIEW.")
	r.refuseClause(n.WithCheckOption > ast.ViewCheckOption_NO_CHECK_OPTION, "CHECK OPTION", "Views are read-only.")
	v := r.view(n.View, n.Aliases, n.Query)
	v.Replace = n.Replace
	return v
}

// createAs reads CREATE MATERIALIZED VIEW or CREATE TABLE … AS.
func (r *reader) createAs(n *ast.CreateTableAsStmt) any {
	if n.Objtype != ast.ObjectType_OBJECT_MATVIEW {
		r.refuseClause(n.Query.GetSelectStmt() == nil, "EXECUTE", "Write the SELECT.")
		c := r.tableAs(n.Into, n.Query.GetSelectStmt())
		c.IfNotExists = n.IfNotExists
		return c
	}
	r.refuseClause(n.Into.SkipData, "NO DATA", noDataAdvice())
	r.refuseStorage(n.Into.AccessMethod, n.Into.TableSpaceName)
	v := r.view(n.Into.Rel, n.Into.ColNames, n.Query)
	v.Materialized, v.IfNotExists, v.Options = true, n.IfNotExists, r.options(n.Into.Options)
	v.Replace = r.form == replaceMaterialized
	r.refuseClause(v.Replace && v.IfNotExists, "IF NOT EXISTS together with OR REPLACE", "Leave out one of them.")
	return v
}

// selectInto reads a SELECT, whose first branch may have INTO.
func (r *reader) selectInto(n *ast.SelectStmt) any {
	first := n
	for first.Larg != nil {
		first = first.Larg
	}
	into := first.IntoClause
	if into == nil {
		return &Select{node: n}
	}
	first.IntoClause = nil
	return r.tableAs(into, n)
}

func (r *reader) tableAs(into *ast.IntoClause, rows *ast.SelectStmt) *CreateTableAs {
	r.refuseStorage(into.AccessMethod, into.TableSpaceName)
	r.refuseClause(into.OnCommit > ast.OnCommitAction_ONCOMMIT_NOOP, "ON COMMIT", "Leave it out.")
	return &CreateTableAs{
		Object: r.object(into.Rel), NoData: into.SkipData, Columns: identifiers(into.ColNames),
		Options: r.options(into.Options), Select: &Select{node: rows},
	}
}

func (r *reader) view(name *ast.RangeVar, columns []*ast.Node, query *ast.Node) *CreateView {
	v := &CreateView{Object: r.object(name), Columns: identifiers(columns), Select: &Select{node: query.GetSelectStmt()}}
	var last [3]sqltext.Token
	for t := range sqltext.Tokens(r.Text, r.find(v.At, "as").End()) {
		if v.TextAt == 0 {
			v.TextAt = t.Offset
		}
		last = [3]sqltext.Token{last[1], last[2], t}
	}
	v.Text = r.Text[v.TextAt:]
	if last[1].Is("with") && last[2].Is("data") {
		v.Text = r.Text[v.TextAt:last[0].End()]
	}
	return v
}

func (r *reader) drop(n *ast.DropStmt) any {
	d := &Drop{IfExists: n.MissingOk, Cascade: n.Behavior == ast.DropBehavior_DROP_CASCADE}
	switch n.RemoveType {
	case ast.ObjectType_OBJECT_TABLE:
		d.Kind = KindTable
	case ast.ObjectType_OBJECT_VIEW:
		d.Kind = KindView
	case ast.ObjectType_OBJECT_MATVIEW:
		d.Kind = KindMaterializedView
	case ast.ObjectType_OBJECT_SCHEMA:
		return &DropSchema{identifiers(n.Objects), d.IfExists, d.Cascade}
	case ast.ObjectType_OBJECT_INDEX:
		return &DropIndex{}
	default:
		r.refuse(0, r.verb(), "Only tables, views, materialized views and schemas can be dropped.")
		return nil
	}
	before := r.find(0, "table", "view")
	if d.IfExists {
		before = r.find(0, "exists")
	}
	for _, name := range n.Objects {
		at := r.tokenAfter(before.End()).Offset
		d.Objects = append(d.Objects, objectOf(at, identifiers(name.GetList().Items)...))
		before = r.find(before.End(), ",")
	}
	return d
}

func (r *reader) options(nodes []*ast.Node) WithOptions {
	o := WithOptions{Members: map[string]any{}, At: map[string]int{}}
	for _, node := range nodes {
		n := node.GetDefElem()
		name := strings.TrimPrefix(n.Defnamespace+"."+n.Defname, ".")
		path, members := strings.Split(name, "."), o.Members
		for i, member := range path {
			o.At["/"+strings.Join(path[:i+1], "/")] = int(n.Location)
			inner, isObject := members[member].(map[string]any)
			switch last := i == len(path)-1; {
			case members[member] != nil && (last || !isObject):
				r.fail(int(n.Location),
					sqlstate.Errorf(sqlstate.InvalidParameterValue, "parameter %q specified more than once", name))
				return o
			case last:
				members[member] = optionValue(n.Arg)
			case !isObject:
				inner = map[string]any{}
				members[member] = inner
			}
			members = inner
		}
	}
	return o
}

// optionText returns the value of an option as it was written, without quotes. An option without one is "true".
func optionText(arg *ast.Node) string {
	switch n := arg.GetNode().(type) {
	case nil:
		return "true"
	case *ast.Node_Boolean:
		return strconv.FormatBool(n.Boolean.Boolval)
	case *ast.Node_Integer:
		return strconv.Itoa(int(n.Integer.Ival))
	case *ast.Node_Float:
		return n.Float.Fval
	case *ast.Node_TypeName: // a word without quotes
		return strings.TrimPrefix(strings.Join(identifiers(n.TypeName.Names), "."), "pg_catalog.")
	}
	return arg.GetString_().GetSval()
}

func optionValue(arg *ast.Node) any {
	text := optionText(arg)
	isJSON := arg.GetString_() == nil || text == "true" || text == "false" || strings.IndexAny(text, "[{") == 0
	if isJSON && json.Valid([]byte(text)) {
		return json.RawMessage(text)
	}
	return text
}
