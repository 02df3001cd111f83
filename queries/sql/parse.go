package sql

import (
	"errors"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"
	"github.com/sqlc-dev/oliphant/parser"

	"leat/internal/howto"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/sql/sqltype"
)

// MaxTextBytes limits the statements of one text together. The data of COPY does not count.
const MaxTextBytes = 1 << 20

// Select is a parsed SELECT, VALUES or TABLE. It is immutable, and can be bound many times.
type Select struct {
	node  *ast.SelectStmt
	isSet bool // it computes the values for the SET of an UPDATE or a DO UPDATE
}

// ParseSelect parses a text that has exactly one SELECT. Positions in errors, also in those of Bind, refer to text.
func ParseSelect(text string) (*Select, error) {
	if len(text) > MaxTextBytes {
		return nil, textTooLong()
	}
	var found *Select
	for piece := range sqltext.Split(text) {
		if found != nil {
			return nil, sqlstate.At(sqlstate.Errorf(sqlstate.SyntaxError, "a query can have only one statement").
				WithHint("Name intermediate results with WITH."), piece.Offset)
		}
		node, err := parseTree(strings.Repeat(" ", piece.Offset) + piece.Text)
		if err != nil {
			return nil, err
		}
		if node.GetSelectStmt() == nil {
			return nil, sqlstate.At(sqlstate.Errorf(sqlstate.FeatureNotSupported, "the statement of a query must be a SELECT").
				WithHint(`Write only the SELECT here, or run the statement with %s.`, howto.RunSQL), piece.Offset)
		}
		found = &Select{node: node.GetSelectStmt()}
	}
	if found == nil {
		return nil, sqlstate.Errorf(sqlstate.SyntaxError, "the statement is empty").WithHint("Write SELECT … FROM …")
	}
	return found, nil
}

func textTooLong() error {
	return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "the SQL is longer than %d MiB", MaxTextBytes>>20).
		WithHint("Send fewer statements or rows at once, or load rows with COPY … FROM STDIN.")
}

// parseTree parses one statement.
func parseTree(statement string) (*ast.Node, error) {
	if err := sqltext.Check(statement); err != nil {
		return nil, err
	}
	node, refusal := runParser(statement)
	if refusal == nil {
		return node, nil
	}
	// The parser reports an error within a subquery at its first word. Parsing from there finds the real place.
	const maxSubqueries = 6
	for range maxSubqueries {
		start := refusal.Position - 1
		if !opensSubquery(statement, start) {
			break
		}
		_, inner := runParser(statement[start:])
		if inner == nil || inner.Position <= 1 || parsesUpTo(statement[start:], inner.Position-1) {
			break
		}
		inner.Position += start
		refusal = inner
	}
	refusal.Hint = sqltext.Advice(statement, refusal.Position-1)
	return nil, refusal
}

func opensSubquery(statement string, offset int) bool {
	var previous sqltext.Token
	for t := range sqltext.Tokens(statement, 0) {
		if t.Offset >= offset {
			return previous.Text == "(" && t.Is("select", "with")
		}
		previous = t
	}
	return false
}

// parsesUpTo reports whether text has a complete statement before a closing parenthesis at an offset.
func parsesUpTo(text string, offset int) bool {
	if !strings.HasPrefix(text[offset:], ")") {
		return false
	}
	_, refusal := runParser(text[:offset])
	return refusal == nil
}

func runParser(statement string) (*ast.Node, *sqlstate.Error) {
	tree, err := parser.ParseToTree(statement)
	if err == nil && len(tree.Stmts) == 1 {
		return tree.Stmts[0].Stmt, nil
	}
	cause, ok := errors.AsType[*parser.Error](err)
	if !ok {
		return nil, sqlstate.Errorf(sqlstate.SyntaxError, "syntax error")
	}
	// The message about an unterminated string quotes all the rest of the statement.
	refusal := sqlstate.Errorf(sqlstate.SyntaxError, "%.200s", cause.Message)
	if characters := cause.Cursorpos; characters > 0 {
		refusal.Position = len(statement) + 1
		for at := range statement {
			if characters--; characters == 0 {
				refusal.Position = at + 1
				break
			}
		}
	}
	return nil, refusal
}

// typeOf returns the type that a cast or the definition of a column names.
func typeOf(name *ast.TypeName) (sqltype.Type, error) {
	at := int(name.Location)
	if name.Setof || name.PctType || len(name.ArrayBounds) > 1 {
		return sqltype.Type{}, sqlstate.At(sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"sets and arrays of several dimensions are not supported").WithHint("Use jsonb for nested values."), at)
	}
	var modifiers []int
	for _, node := range name.Typmods {
		number := node.GetAConst().GetIval()
		if number == nil {
			return sqltype.Type{}, sqlstate.At(sqlstate.Errorf(sqlstate.SyntaxError, "type modifiers must be integers"), at)
		}
		modifiers = append(modifiers, int(number.Ival))
	}
	spelled := strings.TrimPrefix(strings.Join(identifiers(name.Names), "."), "pg_catalog.")
	t, err := sqltype.Named(spelled, modifiers, len(name.ArrayBounds) > 0)
	if err != nil {
		return sqltype.Type{}, sqlstate.At(err, at)
	}
	return t, nil
}

// identifiers returns the texts of a list of names.
func identifiers(nodes []*ast.Node) []string {
	var names []string
	for _, node := range nodes {
		names = append(names, node.GetString_().GetSval())
	}
	return names
}
