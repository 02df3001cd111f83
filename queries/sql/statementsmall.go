package sql

import (
	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/sqlstate"
)

// This file reads the short statements about definitions.

// Truncate is TRUNCATE.
type Truncate struct{ Tables []Object }

// Refresh is REFRESH MATERIALIZED VIEW.
type Refresh struct{ Object }

// CreateIndex is CREATE INDEX, which has no effect. Its Object is the table.
type CreateIndex struct{ Object }

// CreateSchema is CREATE SCHEMA.
type CreateSchema struct {
	Name        string
	IfNotExists bool
}

// DropSchema is DROP SCHEMA.
type DropSchema struct {
	Names             []string
	IfExists, Cascade bool
}

// DropIndex is DROP INDEX, which has no effect.
type DropIndex struct{}

// ShowCreate is SHOW CREATE.
type ShowCreate struct {
	Object
	Kind ObjectKind
}

func (r *reader) truncate(n *ast.TruncateStmt) *Truncate {
	t := &Truncate{}
	for _, node := range n.Relations { // there are no foreign keys for CASCADE, and no sequences for RESTART IDENTITY
		t.Tables = append(t.Tables, r.object(node.GetRangeVar()))
	}
	return t
}

func (r *reader) createIndex(n *ast.IndexStmt) *CreateIndex {
	if n.Unique {
		r.refuse(0, "a unique index", "Producers can write any record to the topic, so only the PRIMARY KEY is unique. "+
			"Leave out UNIQUE.")
	}
	return &CreateIndex{r.object(n.Relation)}
}

func (r *reader) createSchema(n *ast.CreateSchemaStmt) *CreateSchema {
	r.refuseClause(n.Authrole != nil, "AUTHORIZATION", "The prefixes of tokens decide who may use a schema.")
	if len(n.SchemaElts) > 0 {
		r.refuse(0, "CREATE SCHEMA with further statements", "Send them separately, and write names like shop.orders.")
	}
	return &CreateSchema{n.Schemaname, n.IfNotExists}
}

// showCreate reads SHOW CREATE, for which the parser has been given a DROP, see standardText.
func (r *reader) showCreate(n *ast.DropStmt) *ShowCreate {
	d, isObject := r.drop(n).(*Drop)
	if !isObject || len(d.Objects) != 1 || d.IfExists || d.Cascade {
		r.err = nil
		r.fail(0, sqlstate.Errorf(sqlstate.SyntaxError, "SHOW CREATE takes one table, view or materialized view").
			WithHint("Write SHOW CREATE TABLE name, SHOW CREATE VIEW name or SHOW CREATE MATERIALIZED VIEW name."))
		return nil
	}
	return &ShowCreate{d.Objects[0], d.Kind}
}
