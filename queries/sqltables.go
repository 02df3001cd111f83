package queries

import (
	"context"
	"encoding/json"
	"slices"

	"leat/log/bus"
	"leat/queries/authz"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqlcatalog"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
)

// sqlTables finds and declares the tables of SQL statements. Its calls apply the limits of authz.WithAccess and
// authz.WithSchemasOf. Their errors are faults, or have a SQLSTATE. It is safe for concurrent use.
type sqlTables struct {
	names        func(ctx context.Context) plan.Names
	topicReaders func(topics []string) ([]string, error)
	topics       Topics
	tables       *sqlcatalog.Catalog
	catalogue    *catalogue.Catalogue
}

// Tables returns the catalog for one statement. once is sql.Options.Once.
func (st *sqlTables) Tables(ctx context.Context, once bool) *sqltable.Catalog {
	return sqltable.NewCatalog(st.names(ctx).SQLTables, once)
}

// Resolve returns one table.
func (st *sqlTables) Resolve(ctx context.Context, r sqltable.Request) (*sqltable.Definition, error) {
	return st.tables.Resolver(ctx, st.names(ctx)).Resolve(r)
}

// Explicit returns declaration d in the form that would create the same object if it were executed now.
func (st *sqlTables) Explicit(ctx context.Context, d *sqltable.Definition) *sqltable.Definition {
	return st.tables.Explicit(ctx, st.names(ctx), d)
}

// AwaitTopic waits until this node sees all records that the topic had before the call.
func (st *sqlTables) AwaitTopic(ctx context.Context, name string) error {
	return st.topics.Barrier(ctx, bus.MetaShard, name)
}

// TableNames returns the sorted names of the topics, queries and declarations.
func (st *sqlTables) TableNames(ctx context.Context) []string { return st.tables.TableNames(ctx) }

// TableKinds returns the kind of each name in TableNames.
func (st *sqlTables) TableKinds(ctx context.Context) map[string]sqltable.Kind {
	return st.tables.TableKinds(ctx)
}

// KindsAndDeclarations returns the results of TableKinds and Declarations, without those that cannot be decoded.
func (st *sqlTables) KindsAndDeclarations(ctx context.Context) (map[string]sqltable.Kind, []*sqltable.Definition) {
	return st.tables.KindsAndDeclarations(ctx)
}

// StoredStatement is the "sql" field of a query.
type StoredStatement struct {
	Text string
	// Tables has the tables that the query has pinned. It is nil if the spec defines names of its own, in "with" or
	// "tables".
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

// CompileSQL returns the plan of statement q. It must have been bound to tables, which is a result of Tables.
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

// DeclaredMembers returns the fields that tables declare for the records of a topic. It does not check permissions.
func (st *sqlTables) DeclaredMembers(topic string) ([]sqltable.Member, error) {
	return st.tables.DeclaredMembers(topic)
}

// Undeclare removes a table or a view. It deletes a topic that was created with the table, and fails if a query reads
// that topic.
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
