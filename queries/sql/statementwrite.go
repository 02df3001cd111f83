package sql

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/internal/howto"
	"leat/queries/sql/copytext"
	"leat/queries/sql/sqlstate"
)

// AssignedColumn is the name of a column that gets a value, with its offset in the statement.
type AssignedColumn struct {
	Name    string
	At      int
	Default bool // SET gives it DEFAULT
}

// Insert is INSERT.
type Insert struct {
	Object
	Columns   []AssignedColumn // nil: the first columns of the table
	Conflict  *OnConflict      // nil without that clause
	Returning *Select          // nil without that clause; it has to be bound with Options.Written
	rows      *ast.SelectStmt
}

// Delete is DELETE.
type Delete struct {
	Object
	Returning *Select     // as in Insert
	from      []*ast.Node // the table comes first
	where     *ast.Node
	with      *ast.WithClause
}

// Update is UPDATE.
type Update struct {
	Delete
	Columns []AssignedColumn
	values  []*ast.Node
}

// CopyFrom is COPY … FROM STDIN.
type CopyFrom struct {
	Object
	Columns  []AssignedColumn // nil: all columns of the table
	Format   copytext.Format
	Data     string // the lines that follow the statement in its script
	Replaces bool   // ON_CONFLICT replace: a row replaces the one that has its key
}

// Defaults has the text of the value that DEFAULT stands for in each assigned column; nil for null.
type Defaults []*string

// fill returns values in which DEFAULT is replaced by an untyped literal.
func (d Defaults) fill(values []*ast.Node) []*ast.Node {
	filled := slices.Clone(values)
	for i, value := range values {
		if n := value.GetSetToDefault(); n != nil {
			literal := &ast.A_Const{Isnull: i >= len(d) || d[i] == nil, Location: n.Location}
			if !literal.Isnull {
				literal.Val = &ast.A_Const_Sval{Sval: &ast.String{Sval: *d[i]}}
			}
			filled[i] = &ast.Node{Node: &ast.Node_AConst{AConst: literal}}
		}
	}
	return filled
}

// Rows returns the SELECT of the values for the assigned columns.
func (s *Insert) Rows(defaults Defaults) *Select {
	if len(s.rows.ValuesLists) == 0 {
		return &Select{node: s.rows}
	}
	return &Select{node: mapRows(s.rows, defaults.fill)}
}

// HasValues reports whether the rows come from VALUES.
func (s *Insert) HasValues() bool { return len(s.rows.GetValuesLists()) > 0 }

// mapRows returns a copy of VALUES in which each row is replaced.
func mapRows(n *ast.SelectStmt, replace func(values []*ast.Node) []*ast.Node) *ast.SelectStmt {
	mapped := &ast.SelectStmt{
		Op: n.Op, WithClause: n.WithClause, SortClause: n.SortClause, LockingClause: n.LockingClause,
		LimitCount: n.LimitCount, LimitOffset: n.LimitOffset, LimitOption: n.LimitOption,
	}
	for _, row := range n.ValuesLists {
		mapped.ValuesLists = append(mapped.ValuesLists, listNode(replace(row.GetList().Items)...))
	}
	return mapped
}

// WithoutGenerated returns the statement without the generated columns to which all of its rows give DEFAULT. generated
// says for each listed column, or else for each column of the table, whether it is generated. Without a list, a
// statement that has anything else in the place of such a column has values only for the other columns.
func (s *Insert) WithoutGenerated(generated []bool) *Insert {
	rows, dropped := s.rows.ValuesLists, make([]bool, len(generated))
	if len(rows) == 0 || len(rows[0].GetList().Items) < len(s.Columns) {
		return s
	}
	for i := range min(len(generated), len(rows[0].GetList().Items)) {
		dropped[i] = generated[i] && !slices.ContainsFunc(rows, func(row *ast.Node) bool {
			values := row.GetList().Items
			return i >= len(values) || values[i].GetSetToDefault() == nil
		})
		if generated[i] && !dropped[i] && s.Columns == nil {
			return s
		}
	}
	if !slices.Contains(dropped, true) {
		return s
	}
	own := *s
	own.Columns = without(s.Columns, dropped)
	own.rows = mapRows(s.rows, func(values []*ast.Node) []*ast.Node {
		if values = without(values, dropped); len(values) == 0 { // as for DEFAULT VALUES
			return []*ast.Node{defaultNode()}
		}
		return values
	})
	return &own
}

// without returns the elements of a list that are not dropped, or nil if there are none.
func without[T any](list []T, dropped []bool) (kept []T) {
	for i, element := range list {
		if i >= len(dropped) || !dropped[i] {
			kept = append(kept, element)
		}
	}
	return kept
}

func defaultNode() *ast.Node {
	return &ast.Node{Node: &ast.Node_SetToDefault{SetToDefault: &ast.SetToDefault{}}}
}

// Rows returns the SELECT of some columns of the rows to delete. With USING, it may return a row several times.
func (s *Delete) Rows(columns []string) *Select { return s.selecting(nil, columns) }

// Rows returns the SELECT of the values for the assigned columns, followed by some columns of the old row. With FROM,
// it may return a row several times.
func (s *Update) Rows(defaults Defaults, columns []string) *Select {
	return s.selecting(defaults.fill(s.values), columns)
}

// TableRows returns the SELECT of some columns of all rows of a table.
func TableRows(table Object, columns []string) *Select {
	return DeleteAll(table).Rows(columns)
}

// DeleteAll returns the DELETE of all rows of a table.
func DeleteAll(table Object) *Delete {
	name := &ast.RangeVar{Schemaname: table.Schema, Relname: table.Table, Location: int32(table.At)}
	return &Delete{Object: table, from: []*ast.Node{{Node: &ast.Node_RangeVar{RangeVar: name}}}}
}

func (s *Delete) selecting(values []*ast.Node, columns []string) *Select {
	isSet := len(values) > 0
	table := stringNode(cmp.Or(s.from[0].GetRangeVar().GetAlias().GetAliasname(), s.Table))
	for _, name := range columns {
		column := &ast.ColumnRef{Fields: []*ast.Node{table, stringNode(name)}, Location: int32(s.At)}
		values = append(values, &ast.Node{Node: &ast.Node_ColumnRef{ColumnRef: column}})
	}
	n := emptySelect()
	n.FromClause, n.WhereClause, n.WithClause = s.from, s.where, s.with
	for _, value := range values {
		output := &ast.ResTarget{Val: value, Location: int32(s.At)}
		n.TargetList = append(n.TargetList, &ast.Node{Node: &ast.Node_ResTarget{ResTarget: output}})
	}
	return &Select{node: n, isSet: isSet}
}

func emptySelect() *ast.SelectStmt {
	return &ast.SelectStmt{Op: ast.SetOperation_SETOP_NONE, LimitOption: ast.LimitOption_LIMIT_OPTION_DEFAULT}
}

func stringNode(text string) *ast.Node {
	return &ast.Node{Node: &ast.Node_String_{String_: &ast.String{Sval: text}}}
}

func listNode(items ...*ast.Node) *ast.Node {
	return &ast.Node{Node: &ast.Node_List{List: &ast.List{Items: items}}}
}

func (r *reader) insert(n *ast.InsertStmt) *Insert {
	s := &Insert{Object: r.object(n.Relation), Columns: r.assigned(n.Cols), rows: n.SelectStmt.GetSelectStmt()}
	if n.OnConflictClause != nil {
		s.Conflict = r.onConflict(n)
	}
	if n.ReturningClause != nil {
		same := &ast.DeleteStmt{Relation: n.Relation, WithClause: n.WithClause, ReturningClause: n.ReturningClause}
		s.Returning = r.delete(same).Returning
	}
	if s.rows == nil { // DEFAULT VALUES
		s.rows = emptySelect()
		s.rows.ValuesLists = []*ast.Node{listNode(defaultNode())}
	}
	r.refuseClause(n.WithClause != nil && s.rows.WithClause != nil, "WITH before and after INSERT", "Write one WITH.")
	s.rows.WithClause = cmp.Or(s.rows.WithClause, n.WithClause)
	return s
}

func (r *reader) assigned(targets []*ast.Node) (columns []AssignedColumn) {
	for _, node := range targets {
		n := node.GetResTarget()
		if len(n.Indirection) > 0 {
			r.refuse(int(n.Location), "an assignment to a part of a column",
				"Assign the whole column, and write its name without that of the table.")
		}
		columns = append(columns, AssignedColumn{Name: n.Name, At: int(n.Location)})
	}
	return columns
}

func (r *reader) delete(n *ast.DeleteStmt) *Delete {
	for _, node := range n.WithClause.GetCtes() { // in the SELECT of the rows it would hide the table
		if named := node.GetCommonTableExpr(); named.Ctename == n.Relation.Relname {
			r.refuse(int(named.Location), "a subquery with the name of the table", "Give it another name.")
		}
	}
	from := append([]*ast.Node{{Node: &ast.Node_RangeVar{RangeVar: n.Relation}}}, n.UsingClause...)
	return &Delete{
		Object: r.object(n.Relation), from: from, where: n.WhereClause, with: n.WithClause,
		Returning: r.returning(n.ReturningClause, from, n.WithClause),
	}
}

func (r *reader) update(n *ast.UpdateStmt) *Update {
	s := &Update{}
	s.Columns, s.values = r.assignments(n.TargetList)
	s.Delete = *r.delete(&ast.DeleteStmt{
		Relation: n.Relation, UsingClause: n.FromClause, WhereClause: n.WhereClause, WithClause: n.WithClause,
		ReturningClause: n.ReturningClause,
	})
	return s
}

// assignments returns the columns of SET, and the value of each.
func (r *reader) assignments(targets []*ast.Node) (columns []AssignedColumn, values []*ast.Node) {
	columns = r.assigned(targets)
	for i, node := range targets {
		value := node.GetResTarget().Val
		if several := value.GetMultiAssignRef(); several != nil {
			row := several.Source.GetRowExpr().GetArgs()
			if len(row) != int(several.Ncolumns) {
				r.refuse(columns[i].At, "this assignment to several columns", "Write one value for each column.")
				return nil, nil
			}
			value = row[several.Colno-1]
		}
		values, columns[i].Default = append(values, value), value.GetSetToDefault() != nil
	}
	return columns, values
}

func (r *reader) copyFrom(n *ast.CopyStmt) *CopyFrom {
	if !n.IsFrom {
		r.refuse(0, "COPY TO", "Run the SELECT with "+howto.ExportCSV+".")
		return nil
	}
	r.refuseClause(n.Filename != "" || n.IsProgram, "COPY from a file of the server",
		"Send the rows from the client, as in "+howto.CopyCSV)
	r.refuseClause(n.WhereClause != nil, "WHERE in COPY", "Copy all rows, and filter them in a view.")
	c := &CopyFrom{Object: r.object(n.Relation), Data: r.Data, Format: r.copyFormat(n)}
	for _, node := range n.Options {
		if o := node.GetDefElem(); o.Defname == onConflictOption {
			c.Replaces = strings.EqualFold(optionText(o.Arg), "replace")
			if !c.Replaces && !strings.EqualFold(optionText(o.Arg), "error") {
				r.fail(int(o.Location), sqlstate.Errorf(sqlstate.InvalidParameterValue, "ON_CONFLICT must be error or replace"))
			}
		}
	}
	for _, name := range identifiers(n.Attlist) {
		c.Columns = append(c.Columns, AssignedColumn{Name: name, At: c.At})
	}
	return c
}

// onConflictOption is an option of COPY … FROM that Postgres lacks.
const onConflictOption = "on_conflict"

func (r *reader) copyFormat(n *ast.CopyStmt) (f copytext.Format) {
	for _, node := range n.Options {
		o := node.GetDefElem()
		if o.Defname == onConflictOption && n.IsFrom {
			continue
		}
		if !f.Set(o.Defname, optionText(o.Arg)) || f.Binary && (!r.inSession || f != copytext.Format{Binary: true}) {
			r.fail(int(o.Location), sqlstate.Errorf(sqlstate.FeatureNotSupported, "COPY with this %s is not supported",
				strings.ToUpper(o.Defname)).WithHint(
				"The options are FORMAT text or csv, HEADER, NULL, ON_CONFLICT, and one byte each for DELIMITER, QUOTE and "+
					"ESCAPE."))
		}
	}
	return f
}
