package sql

import (
	"cmp"
	"iter"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
)

// Statement is one statement of a script.
type Statement struct {
	// Text is what positions refer to, in Command and in the errors of Bind. Offset is its place in the script.
	Text   string
	Offset int
	// Command is a *Select, *Explain, *CreateTable, *CreateView, *Drop, *Insert, *Update, *Delete or *CopyFrom.
	Command any
}

// Object is the name of a table or a view, with its offset in the statement.
type Object struct {
	Name
	At int
}

// Explain is EXPLAIN of a *Select, or of a *CreateView that is materialized.
type Explain struct{ Command any }

// Parse parses the statements of a script, and refuses those that Leat cannot execute. The position in an error refers
// to the script.
func Parse(script string) ([]Statement, error) { return parse(sqltext.Split(script), false) }

func parse(pieces iter.Seq[sqltext.Piece], inSession bool) ([]Statement, error) {
	var list []Statement
	size := 0
	for piece := range pieces {
		if size += len(piece.Text); size > MaxTextBytes {
			return nil, sqlstate.At(textTooLong(), piece.Offset)
		}
		s := Statement{Text: piece.Text, Offset: piece.Offset}
		node, err := parseTree(piece.Text)
		if err == nil {
			r := reader{Piece: piece, inSession: inSession}
			if inSession {
				s.Command = r.sessionCommand(node)
			} else {
				s.Command = r.command(node)
			}
			err = r.err
		}
		if err != nil {
			return nil, sqlstate.Moved(err, piece.Offset)
		}
		list = append(list, s)
	}
	return list, nil
}

// reader converts the syntax tree of a statement to a command. The command is of no use once err is set.
type reader struct {
	sqltext.Piece
	inSession bool
	err       error
}

func (r *reader) fail(at int, err error) { r.err = cmp.Or(r.err, sqlstate.At(err, at)) }

func (r *reader) refuse(at int, what, advice string) {
	r.fail(at, sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is not supported", what).WithHint("%s", advice))
}

// refuseClause refuses a clause if it is present. The tree has no positions of clauses, so it finds the first keyword.
func (r *reader) refuseClause(present bool, clause, advice string) {
	if present && r.err == nil {
		keyword, _, _ := strings.Cut(clause, " ")
		r.refuse(r.find(0, keyword).Offset, clause, advice)
	}
}

// find returns the first of some tokens from an offset on that is outside of further parentheses, or the zero Token.
func (r *reader) find(offset int, words ...string) sqltext.Token {
	depth := 0
	for t := range sqltext.Tokens(r.Text, offset) {
		switch {
		case depth == 0 && t.Is(words...):
			return t
		case t.Is("(", "["):
			depth++
		case t.Is(")", "]"):
			depth--
		}
	}
	return sqltext.Token{}
}

func (r *reader) command(node *ast.Node) any {
	switch n := node.Node.(type) {
	case *ast.Node_SelectStmt:
		r.refuseClause(n.SelectStmt.IntoClause != nil, "INTO", copyTableAdvice)
		return &Select{node: n.SelectStmt}
	case *ast.Node_ExplainStmt:
		return r.explain(n.ExplainStmt)
	case *ast.Node_CreateStmt:
		return r.createTable(n.CreateStmt)
	case *ast.Node_ViewStmt:
		return r.createView(n.ViewStmt)
	case *ast.Node_CreateTableAsStmt:
		return r.createMaterializedView(n.CreateTableAsStmt)
	case *ast.Node_DropStmt:
		return r.drop(n.DropStmt)
	case *ast.Node_InsertStmt:
		return r.insert(n.InsertStmt)
	case *ast.Node_UpdateStmt:
		return r.update(n.UpdateStmt)
	case *ast.Node_DeleteStmt:
		return r.delete(n.DeleteStmt)
	case *ast.Node_CopyStmt:
		return r.copyFrom(n.CopyStmt)
	}
	r.refuse(0, r.verb(), insteadOfStatement(node))
	return nil
}

// verb returns the words that name the kind of the statement, such as "CREATE INDEX".
func (r *reader) verb() string {
	var words []string
	for t := range sqltext.Tokens(r.Text, 0) {
		words = append(words, strings.ToUpper(t.Text))
		if !t.Is("create", "alter", "drop", "or", "replace", "unique", "materialized", "foreign") {
			break
		}
	}
	return strings.Join(words, " ")
}

func insteadOfStatement(node *ast.Node) string {
	switch node.Node.(type) {
	case *ast.Node_TransactionStmt:
		return "Leave it out: there are no transactions, and each statement takes effect by itself."
	case *ast.Node_IndexStmt:
		return "A condition on a key needs no index. For other columns, create a materialized view that groups by them."
	case *ast.Node_AlterTableStmt, *ast.Node_RenameStmt:
		return `Declare the same records again with CREATE TABLE … WITH (topic = 'name'). ` +
			`Change a materialized view with "leat query edit".`
	case *ast.Node_RefreshMatViewStmt:
		return `Leave it out: a materialized view is kept up to date. "leat query edit NAME --rebuild" computes it again.`
	case *ast.Node_TruncateStmt:
		return "Write DELETE FROM for a table with a key, or drop the table and create it again."
	case *ast.Node_MergeStmt:
		return "Write INSERT … ON CONFLICT, or UPDATE … FROM."
	case *ast.Node_VariableSetStmt:
		return "Only sessions on --sql-port have settings. The time zone is UTC; convert times with AT TIME ZONE."
	case *ast.Node_VariableShowStmt:
		return `"leat topic list" and "leat query list" show the tables.`
	case *ast.Node_GrantStmt, *ast.Node_GrantRoleStmt, *ast.Node_CreateRoleStmt:
		return "The scopes and prefixes of tokens decide who may use a table."
	case *ast.Node_CreateSchemaStmt:
		return "Leave it out: the table shop.orders is the topic of that name, and needs no schema."
	case *ast.Node_PrepareStmt, *ast.Node_ExecuteStmt:
		return `Send the values of $1, $2 and so on with the statement: {"sql": …, "params": […]}.`
	}
	return "The statements are SELECT, EXPLAIN, INSERT, UPDATE, DELETE, COPY, and CREATE and DROP of tables and views."
}

func (r *reader) explain(n *ast.ExplainStmt) *Explain {
	for _, node := range n.Options {
		if o := node.GetDefElem(); o.Defname != "verbose" && o.Defname != "costs" {
			r.refuse(int(o.Location), "EXPLAIN with "+strings.ToUpper(o.Defname),
				`Write plain EXPLAIN. "leat query plan" shows the figures of a running query.`)
		}
	}
	if n.Query.GetSelectStmt() == nil && n.Query.GetCreateTableAsStmt() == nil {
		r.refuse(0, "EXPLAIN of this statement", "Explain a SELECT or CREATE MATERIALIZED VIEW.")
	}
	return &Explain{r.command(n.Query)}
}

func (r *reader) object(n *ast.RangeVar) Object {
	if n.Relpersistence == "t" {
		r.refuse(int(n.Location), "a temporary table or view", "Leave out TEMPORARY, and drop it when you are done.")
	}
	return r.objectAt(int(n.Location), n.Catalogname, n.Schemaname, n.Relname)
}

// objectAt returns the object whose name has some parts, of which the first ones may be empty.
func (r *reader) objectAt(at int, parts ...string) Object {
	last := len(parts) - 1
	o := Object{Name{Table: parts[last]}, at}
	if last > 0 && parts[last-1] != "public" {
		o.Schema = parts[last-1]
	}
	if last > 1 && parts[0] != "" {
		r.refuse(at, "a name of three parts", `Put the whole name in double quotes, as in "a.b.c".`)
	}
	return o
}
