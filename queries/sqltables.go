package queries

import (
	"context"
	"encoding/json"
	"fmt"

	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/sql"
	"leat/queries/sql/sqlcatalog"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
)

// sqlTablesEnv is what sqlTables needs from the rest of the manager.
type sqlTablesEnv struct {
	presentNames func(ctx context.Context) plan.Names
	topicReaders func(topics []string) ([]string, error)
}

// sqlTables finds and declares the tables of SQL statements. Its calls apply the limits of WithAccess and
// WithSchemasOf. Their errors are faults, or have a SQLSTATE. It is safe for concurrent use.
type sqlTables struct {
	env       sqlTablesEnv
	tables    *sqlcatalog.Catalog
	catalogue *catalogue.Catalogue
	releases  releases
}

// Tables returns the catalog for one statement. once is sql.Options.Once.
func (st *sqlTables) Tables(ctx context.Context, once bool) *sqltable.Catalog {
	return sqltable.NewCatalog(st.env.presentNames(ctx).SQLTables, once)
}

// TableNames returns the sorted names of the topics, queries and declarations.
func (st *sqlTables) TableNames(ctx context.Context) []string { return st.tables.TableNames(ctx) }

// TableKinds returns what each of TableNames stands for.
func (st *sqlTables) TableKinds(ctx context.Context) map[string]sqltable.Kind {
	return st.tables.TableKinds(ctx)
}

// StoredStatement is the member "sql" of a query.
type StoredStatement struct {
	Text string
	// Tables has the tables as the query knows them. It is nil if the members "with" or "tables" of the spec say what
	// names in the text mean.
	Tables *sqltable.Catalog
}

// StatementOf returns the statement of a query. It has no Text if the query has none or cannot be read.
func (st *sqlTables) StatementOf(ctx context.Context, query string) (s StoredStatement) {
	var members struct{ SQL, With, Tables any }
	q, err := st.catalogue.Find(query)
	if err != nil || checkAccess(ctx, q.Name, touched(q)) != nil || json.Unmarshal(q.Spec, &members) != nil {
		return s
	}
	s.Text, _ = members.SQL.(string)
	lines, _ := members.SQL.([]any)
	for _, line := range lines {
		s.Text += fmt.Sprintln(line)
	}
	if members.With == nil && members.Tables == nil {
		s.Tables = sqltable.NewCatalog(q.SQL, true)
	}
	return s
}

// CompileSQL returns the plan of a statement that has been bound to a result of Tables.
func (st *sqlTables) CompileSQL(ctx context.Context, tables *sqltable.Catalog, q *sql.Query) (*plan.Plan, error) {
	return st.env.presentNames(ctx).CompileSQL(ctx, tables, q)
}

// Declare stores a table or a view, see sqlcatalog.Catalog.Declare.
func (st *sqlTables) Declare(ctx context.Context, d sqltable.Definition, replace bool) error {
	if st.releases.beside04(ctx) {
		return errBeside04(plan.LacksSQL)
	}
	return st.tables.Declare(ctx, st.env.presentNames(ctx), &d, replace)
}

// Declaration returns the declared table or view with a name, nil if there is none.
func (st *sqlTables) Declaration(ctx context.Context, name string) (*sqltable.Definition, error) {
	return st.tables.Declaration(ctx, name)
}

// Declarations returns the declared tables and views, sorted by name.
func (st *sqlTables) Declarations(ctx context.Context) ([]*sqltable.Definition, error) {
	return st.tables.Declarations(ctx)
}

// DeclaredMembers returns the members that tables declare for the records of a topic. It checks no access.
func (st *sqlTables) DeclaredMembers(topic string) ([]sqltable.Member, error) {
	return st.tables.DeclaredMembers(topic)
}

// Undeclare removes a table or a view. It deletes a topic that was created with the table, and fails if a query reads
// that topic.
func (st *sqlTables) Undeclare(ctx context.Context, name string) error {
	return st.tables.Undeclare(ctx, name, func(topic string) error {
		readers, err := st.env.topicReaders([]string{topic})
		if readers == nil {
			return err
		}
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop table %s because other objects depend on it",
			name).WithHint("Drop the queries that read it first.")
	})
}
