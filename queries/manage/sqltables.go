package manage

import (
	"context"
	"encoding/json"
	"slices"

	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// sqlTables resolves and declares the tables of SQL statements. Its methods enforce the permissions in their context
// (see authz.WithAccess and authz.WithSchemasOf). Their errors have a fault.Kind or a SQLSTATE. It is safe for
// concurrent use.
type sqlTables struct {
	names        func(ctx context.Context) plan.Names
	topicReaders func(topics []string) ([]string, error)
	topics       TopicAdmin
	tables       *sqlcatalog.Catalog
	catalogue    *catalogue.Catalogue
}

// Tables returns the catalog in which one statement resolves its tables. once is true if the statement is evaluated a
// single time, and false if it runs continuously.
func (st *sqlTables) Tables(ctx context.Context, once bool) *sqltable.Catalog {
	return sqltable.NewCatalog(st.names(ctx).SQLTables, once)
}

// Resolve returns the definition of the table that r names.
func (st *sqlTables) Resolve(ctx context.Context, r sqltable.Request) (*sqltable.Definition, error) {
	return st.tables.Resolver(ctx, st.names(ctx)).Resolve(r)
}

// Explicit returns declaration d with its SQL rewritten so that executing it against the current tables would create
// the same object.
func (st *sqlTables) Explicit(ctx context.Context, d *sqltable.Definition) *sqltable.Definition {
	return st.tables.Explicit(ctx, st.names(ctx), d)
}

// AwaitTopic waits until this node sees all records that the topic had before the call.
func (st *sqlTables) AwaitTopic(ctx context.Context, name string) error {
	return st.topics.Barrier(ctx, bus.MetaShard, name)
}

// TableNames returns the sorted names of all topics, queries, and declared tables and views.
func (st *sqlTables) TableNames(ctx context.Context) []string { return st.tables.TableNames(ctx) }

// TableKinds returns the kind of each name in TableNames.
func (st *sqlTables) TableKinds(ctx context.Context) map[string]sqltable.Kind {
	return st.tables.TableKinds(ctx)
}

// KindsAndDeclarations returns the results of TableKinds and Declarations in one call. It omits declarations that
// cannot be decoded.
func (st *sqlTables) KindsAndDeclarations(ctx context.Context) (map[string]sqltable.Kind, []*sqltable.Definition) {
	return st.tables.KindsAndDeclarations(ctx)
}

// StoredStatement is the "sql" field of a query.
type StoredStatement struct {
	Text string
	// Tables holds the table definitions stored with the query. It is nil if the spec defines additional names in its
	// "with" or "tables" field.
	Tables *sqltable.Catalog
}

// StatementOf returns the SQL statement of a query. Its Text is empty if the query has none or cannot be read.
func (st *sqlTables) StatementOf(ctx context.Context, query string) (s StoredStatement) {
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
func (st *sqlTables) CompileSQL(ctx context.Context, tables *sqltable.Catalog, q *sql.Query) (*plan.Plan, error) {
	return st.names(ctx).CompileSQL(ctx, tables, q)
}

// Schemas returns the sorted names of the schemas that CreateSchema has made.
func (st *sqlTables) Schemas(ctx context.Context) ([]string, error) { return st.tables.Schemas(ctx) }

// CreateSchema records that a SQL schema exists.
func (st *sqlTables) CreateSchema(ctx context.Context, name string) error {
	return st.tables.CreateSchema(ctx, name)
}

// DropSchema removes the record of a SQL schema, if there is one.
func (st *sqlTables) DropSchema(ctx context.Context, name string) error {
	return st.tables.DropSchema(ctx, name)
}

// Queries returns the queries that the caller may read, sorted by name.
func (st *sqlTables) Queries(ctx context.Context) ([]*catalogue.Query, error) {
	all, err := st.catalogue.All()
	isForeign := func(q *catalogue.Query) bool { return authz.CheckQuery(ctx, q) != nil }
	return slices.DeleteFunc(all, isForeign), err
}

// Query returns a query. The error is NotFound "unknown_query" if there is none.
func (st *sqlTables) Query(ctx context.Context, name string) (*catalogue.Query, error) {
	q, err := st.catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	return q, authz.CheckQuery(ctx, q)
}

// Declaration returns the declared table or view called name, or nil if there is none.
func (st *sqlTables) Declaration(ctx context.Context, name string) (*sqltable.Definition, error) {
	return st.tables.Declaration(ctx, name)
}

// Declarations returns the declared tables and views, sorted by name.
func (st *sqlTables) Declarations(ctx context.Context) ([]*sqltable.Definition, error) {
	return st.tables.Declarations(ctx)
}

// DeclaredMembers returns the record fields that SQL table declarations define for a topic. It does not check
// permissions.
func (st *sqlTables) DeclaredMembers(topic string) ([]sqltable.Member, error) {
	return st.tables.DeclaredMembers(topic)
}

// Undeclare drops a declared table or view. If a topic was created with the table, Undeclare deletes the topic too, and
// fails if a query reads it.
func (st *sqlTables) Undeclare(ctx context.Context, name string) error {
	return st.tables.Undeclare(ctx, name, func(topic string) error {
		readers, err := st.topicReaders([]string{topic})
		if readers == nil {
			return err
		}
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop table %s because other objects depend on it",
			name).WithHint("Drop the queries that read it first.")
	})
}
