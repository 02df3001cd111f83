package sql

import (
	"cmp"
	"iter"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/internal/howto"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
)

// Statement is one statement of a script.
type Statement struct {
	// Text is what positions refer to, in Command and in the errors of Bind. Offset is its place in the script.
	Text   string
	Offset int
	// Command is a *Select, an *Explain, or a pointer to one of the commands in the other files whose names begin with
	// "statement".
	Command any
}

// Object is the name of a table or a view, with its offset in the statement.
type Object struct {
	Name
	At       int
	Bare     bool   // it is written without a schema
	Database string // the part before the schema; "" if there is none
}

// Explain is EXPLAIN of a *Select, or of a *CreateView that is materialized.
type Explain struct {
	Command any
	Analyze bool // Command is a *Select, which has to be run
}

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
		node, form, err := parseExtended(piece.Text)
		if err == nil {
			r := reader{Piece: piece, inSession: inSession, form: form}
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
	form      extension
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

// tokenAfter returns the first token from an offset on, or the zero Token.
func (r *reader) tokenAfter(offset int) sqltext.Token {
	for t := range sqltext.Tokens(r.Text, offset) {
		return t
	}
	return sqltext.Token{}
}

// endOfElement returns the offset at which the element of a list ends that has another offset.
func (r *reader) endOfElement(offset int) int {
	return cmp.Or(r.find(offset, ",", ")").Offset, len(r.Text))
}

func (r *reader) command(node *ast.Node) any {
	switch n := node.Node.(type) {
	case *ast.Node_SelectStmt:
		return r.selectInto(n.SelectStmt)
	case *ast.Node_ExplainStmt:
		return r.explain(n.ExplainStmt)
	case *ast.Node_CreateStmt:
		return r.createTable(n.CreateStmt)
	case *ast.Node_ViewStmt:
		return r.createView(n.ViewStmt)
	case *ast.Node_CreateTableAsStmt:
		return r.createAs(n.CreateTableAsStmt)
	case *ast.Node_AlterTableStmt:
		return r.alterTable(n.AlterTableStmt)
	case *ast.Node_TruncateStmt:
		return r.truncate(n.TruncateStmt)
	case *ast.Node_RefreshMatViewStmt:
		r.refuseClause(n.RefreshMatViewStmt.SkipData, "NO DATA", noDataAdvice())
		return &Refresh{r.object(n.RefreshMatViewStmt.Relation)}
	case *ast.Node_IndexStmt:
		return r.createIndex(n.IndexStmt)
	case *ast.Node_CreateSchemaStmt:
		return r.createSchema(n.CreateSchemaStmt)
	case *ast.Node_DropStmt:
		if r.form == showCreate {
			return r.showCreate(n.DropStmt)
		}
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
	r.refuse(0, r.verb()+formOf(node), insteadOfStatement(node))
	return nil
}

// formOf returns what has to follow the verb of a refused statement, because other statements begin with that too.
func formOf(node *ast.Node) string {
	switch node.Node.(type) {
	case *ast.Node_RenameStmt:
		return " … RENAME"
	case *ast.Node_AlterObjectSchemaStmt:
		return " … SET SCHEMA"
	}
	return ""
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
		return "A transaction needs a session on --sql-port. Here each statement takes effect by itself."
	case *ast.Node_RenameStmt, *ast.Node_AlterObjectSchemaStmt:
		return "The name also identifies a topic or a field in its records. Change a view with CREATE OR REPLACE, or " +
			"give a table and its columns other names in a view."
	case *ast.Node_MergeStmt:
		return "Write INSERT … ON CONFLICT, or UPDATE … FROM."
	case *ast.Node_VariableSetStmt:
		return "Only sessions on --sql-port have settings. The time zone is UTC; convert times with AT TIME ZONE."
	case *ast.Node_VariableShowStmt:
		return "SELECT name, kind FROM leat_catalog.objects shows the tables."
	case *ast.Node_GrantStmt, *ast.Node_GrantRoleStmt, *ast.Node_CreateRoleStmt:
		return "The scopes and prefixes of tokens decide who may use a table."
	case *ast.Node_PrepareStmt, *ast.Node_ExecuteStmt:
		return `Send the values of $1, $2 and so on with the statement: {"sql": …, "params": […]}.`
	}
	return "The statements are SELECT, EXPLAIN, INSERT, UPDATE, DELETE, COPY, TRUNCATE, ALTER TABLE, SHOW CREATE, and " +
		"CREATE and DROP of tables, views and schemas."
}

func (r *reader) explain(n *ast.ExplainStmt) *Explain {
	analyze := false
	for _, node := range n.Options {
		switch o := node.GetDefElem(); o.Defname {
		case "verbose", "costs":
		case "analyze":
			analyze = r.isOn(o)
		default:
			r.refuse(int(o.Location), "EXPLAIN with "+strings.ToUpper(o.Defname), "Write plain EXPLAIN, or EXPLAIN ANALYZE.")
		}
	}
	if analyze && n.Query.GetSelectStmt() == nil {
		r.refuse(0, "EXPLAIN ANALYZE of this statement",
			"Analyze a SELECT. "+howto.ShowSteps.For(howto.Placeholder)+" shows the figures of a materialized view.")
	}
	if n.Query.GetSelectStmt() != nil || n.Query.GetCreateTableAsStmt() != nil {
		command := r.command(n.Query)
		if _, copies := command.(*CreateTableAs); !copies {
			return &Explain{command, analyze}
		}
	}
	r.refuse(0, "EXPLAIN of this statement", "Explain a SELECT or CREATE MATERIALIZED VIEW.")
	return nil
}

// isOn returns the value of a boolean option of EXPLAIN.
func (r *reader) isOn(o *ast.DefElem) bool {
	text := strings.ToLower(o.Arg.GetString_().GetSval())
	if number := o.Arg.GetInteger(); number != nil {
		text = strconv.Itoa(int(number.Ival))
	}
	switch {
	case o.Arg == nil || text == "true" || text == "on" || text == "1":
		return true
	case text != "false" && text != "off" && text != "0":
		r.refuse(int(o.Location), "this value of "+strings.ToUpper(o.Defname), "Write true or false.")
	}
	return false
}

func (r *reader) object(n *ast.RangeVar) Object {
	if n.Relpersistence == "t" {
		r.refuse(int(n.Location), "a temporary table or view", "Leave out TEMPORARY, and drop it when you are done.")
	}
	return objectOf(int(n.Location), n.Catalogname, n.Schemaname, n.Relname)
}
