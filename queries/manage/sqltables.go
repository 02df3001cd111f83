package manage

import (
	"context"
	"encoding/json"
	"slices"

	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// SQL resolves tables and compiles statements against the current queries. Its methods enforce the permissions in their
// context (see authz.WithAccess and authz.WithSchemasOf). Their errors have a fault.Kind or a SQLSTATE. It is safe for
// concurrent use.
type SQL struct {
	changes      *change.Service
	dependencies *dependencies.Graph
	topics       bus.Topics
	tables       *sqlcatalog.Catalog
	catalogue    *catalogue.Catalogue
}

// Tables returns the catalog in which one statement resolves its tables. once is true if the statement is evaluated a
// single time, and false if it runs continuously.
func (st *SQL) Tables(ctx context.Context, once bool) *sqltable.Catalog {
	return sqltable.NewCatalog(st.changes.PlanNames(ctx).SQLTables, once)
}

// Resolve returns the definition of the table that r names.
func (st *SQL) Resolve(ctx context.Context, r sqltable.Request) (*sqltable.Definition, error) {
	return st.tables.Resolver(ctx, st.changes.PlanNames(ctx)).Resolve(r)
}

// Explicit returns declaration d with its SQL rewritten so that executing it against the current tables would create
// the same object.
func (st *SQL) Explicit(ctx context.Context, d *sqltable.Definition) *sqltable.Definition {
	return st.tables.Explicit(ctx, st.changes.PlanNames(ctx), d)
}

// AwaitTopic waits until this node sees all records that the topic had before the call.
func (st *SQL) AwaitTopic(ctx context.Context, name string) error {
	return st.topics.Barrier(ctx, bus.MetaShard, name)
}

// StoredStatement is the "sql" field of a query.
type StoredStatement struct {
	Text string
	// Tables holds the table definitions stored with the query. It is nil if the spec defines additional names in its
	// "with" or "tables" field.
	Tables *sqltable.Catalog
}

// StatementOf returns the SQL statement of a query. Its Text is empty if the query has none or cannot be read.
func (st *SQL) StatementOf(ctx context.Context, query string) (s StoredStatement) {
	var members struct{ With, Tables any }
	q, err := st.Query(ctx, query)
	if err != nil || json.Unmarshal(q.Spec, &members) != nil {
		return s
	}
	s.Text = spec.SQLOf(q.Spec)
	if members.With == nil && members.Tables == nil {
		s.Tables = sqltable.NewCatalog(q.SQL, true)
	}
	return s
}

// CompileSQL returns the plan of statement q. The statement must have been bound against the given catalog, which must
// come from the Tables method.
func (st *SQL) CompileSQL(ctx context.Context, tables *sqltable.Catalog, q *sql.Query) (*plan.Plan, error) {
	return st.changes.PlanNames(ctx).CompileSQL(ctx, tables, q)
}

// Queries returns the queries that the caller may read, sorted by name.
func (st *SQL) Queries(ctx context.Context) ([]*catalogue.Query, error) {
	all, err := st.catalogue.All()
	isForeign := func(q *catalogue.Query) bool { return authz.CheckQuery(ctx, q) != nil }
	return slices.DeleteFunc(all, isForeign), err
}

// Query returns a query. The error is NotFound "unknown_query" if there is none.
func (st *SQL) Query(ctx context.Context, name string) (*catalogue.Query, error) {
	q, err := st.catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	return q, authz.CheckQuery(ctx, q)
}

// Undeclare drops a declared table or view. If a topic was created with the table, Undeclare deletes the topic too, and
// fails if a query reads or writes it.
func (st *SQL) Undeclare(ctx context.Context, name string) error {
	return st.tables.Undeclare(ctx, name, func(topic string) error {
		readers, err := st.dependencies.TopicUsers([]string{topic})
		if readers == nil {
			return err
		}
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop table %s because other objects depend on it",
			name).WithHint("Drop the queries that read or write it first.")
	})
}
