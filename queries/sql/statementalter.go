package sql

import (
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/sqlstate"
)

// AlterTable is ALTER TABLE.
type AlterTable struct {
	Object
	IfExists bool
	Changes  []TableChange
	Ignored  []string // see CreateTable
}

// TableChange is one action of ALTER TABLE.
type TableChange struct {
	Action TableAction
	At     int
	// Column has the name of the column, and what the action gives it.
	Column ColumnDefinition
	// Optional is IF NOT EXISTS for AddColumn, and IF EXISTS for DropColumn.
	Optional bool
	Options  WithOptions // ResetOptions uses only their names
}

// TableAction is the kind of a TableChange.
type TableAction uint8

// The actions. DROP DEFAULT is SetDefault without an expression, and DROP NOT NULL is SetNotNull with false.
const (
	AddColumn TableAction = iota
	DropColumn
	SetType
	SetDefault
	SetNotNull
	SetExpression
	SetOptions
	ResetOptions
)

const alterAdvice = "ALTER TABLE adds and drops columns, changes their TYPE, DEFAULT, NOT NULL and EXPRESSION, " +
	"and sets options."

func (r *reader) alterTable(n *ast.AlterTableStmt) *AlterTable {
	if n.Objtype != ast.ObjectType_OBJECT_TABLE {
		r.refuse(0, r.verb(), "Change a view with CREATE OR REPLACE VIEW or CREATE OR REPLACE MATERIALIZED VIEW.")
		return nil
	}
	s := &AlterTable{Object: r.object(n.Relation), IfExists: n.MissingOk}
	at := r.find(s.At+1, "add", "drop", "alter", "set", "reset").Offset // the actions have no positions in the tree
	for _, node := range n.Cmds {
		if r.err == nil {
			r.addAction(s, node.GetAlterTableCmd(), at)
		}
		at = r.tokenAfter(r.find(at, ",").End()).Offset
	}
	return s
}

func (r *reader) addAction(s *AlterTable, n *ast.AlterTableCmd, at int) {
	c := TableChange{At: at, Column: ColumnDefinition{Name: n.Name}, Optional: n.MissingOk}
	added := &CreateTable{Object: s.Object}
	switch n.Subtype {
	case ast.AlterTableType_AT_AddColumn:
		r.addColumn(added, n.Def.GetColumnDef())
		c.Action, c.Column = AddColumn, added.Columns[0]
	case ast.AlterTableType_AT_AddConstraint:
		r.addAlteredConstraint(s, n.Def.GetConstraint())
		return
	case ast.AlterTableType_AT_DropColumn:
		c.Action = DropColumn
		r.refuseClause(n.Behavior == ast.DropBehavior_DROP_CASCADE, "CASCADE in ALTER TABLE",
			"First replace or drop the views that use the column.")
	case ast.AlterTableType_AT_AlterColumnType:
		column := n.Def.GetColumnDef()
		r.refuseClause(column.RawDefault != nil, "USING",
			"No record is rewritten: values are converted when they are read. Compute other values in a view.")
		c.Action, c.Column.Type = SetType, r.columnType(column)
	case ast.AlterTableType_AT_ColumnDefault:
		c.Action = SetDefault
		if n.Def != nil {
			c.Column.DefaultAt = r.find(at, "default").End()
			c.Column.Default = r.Text[c.Column.DefaultAt:r.endOfElement(c.Column.DefaultAt)]
		}
	case ast.AlterTableType_AT_SetNotNull, ast.AlterTableType_AT_DropNotNull:
		c.Action, c.Column.NotNull = SetNotNull, n.Subtype == ast.AlterTableType_AT_SetNotNull
	case ast.AlterTableType_AT_SetExpression:
		c.Action = SetExpression
		r.readGenerated(&c.Column, at)
	case ast.AlterTableType_AT_SetRelOptions:
		c.Action, c.Options = SetOptions, r.options(n.Def.GetList().GetItems())
	case ast.AlterTableType_AT_ResetRelOptions:
		c.Action, c.Options = ResetOptions, r.options(n.Def.GetList().GetItems())
	default:
		r.refuse(at, "this action of ALTER TABLE", alterAdvice)
	}
	if added.Key != nil {
		r.fail(at, ErrOtherKey(s.Table))
	}
	s.Changes, s.Ignored = append(s.Changes, c), append(s.Ignored, added.Ignored...)
}

func (r *reader) addAlteredConstraint(s *AlterTable, n *ast.Constraint) {
	switch at := int(n.Location); {
	case r.isUnenforced(at):
		s.Ignored = append(s.Ignored, unenforcedNotice(n))
	case n.Contype == ast.ConstrType_CONSTR_PRIMARY:
		r.fail(at, ErrOtherKey(s.Table))
	case n.Contype == ast.ConstrType_CONSTR_NOTNULL:
		r.refuse(at, "this form of NOT NULL", "Write ALTER COLUMN name SET NOT NULL.")
	default:
		r.addConstraint(&CreateTable{Object: s.Object}, n, nil)
	}
}

// ErrOtherKey returns the error for a change of the key of a table.
func ErrOtherKey(table string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "the key of table %q cannot be changed", table).
		WithHint("Its records are stored by that key. Create another table, and copy the rows with INSERT … SELECT.")
}

// isUnenforced reports whether the constraint of a table that begins at an offset is marked NOT ENFORCED.
func (r *reader) isUnenforced(at int) bool {
	for end := r.endOfElement(at); ; {
		not := r.find(at, "not")
		if not.Text == "" || not.Offset > end {
			return false
		}
		if r.tokenAfter(not.End()).Is("enforced") {
			return true
		}
		at = not.End()
	}
}

func unenforcedNotice(n *ast.Constraint) string {
	kind := strings.TrimPrefix(n.Contype.String(), "CONSTR_")
	if kind == "PRIMARY" {
		return "PRIMARY KEY … NOT ENFORCED has no effect: leave out NOT ENFORCED if a row is to replace the one with its key"
	}
	return "the " + strings.Replace(kind, "FOREIGN", "FOREIGN KEY", 1) + " constraint is NOT ENFORCED, and has no effect"
}
