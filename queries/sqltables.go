package queries

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/sql"
	"leat/queries/sql/sqlcatalog"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
)

// The calls in this file apply the limits of WithAccess and WithSchemasOf. Their errors are faults, or have a SQLSTATE.

func (m *Manager) newSQLCatalog() *sqlcatalog.Catalog {
	c := &m.config
	return sqlcatalog.New(sqlcatalog.Config{
		Topics: c.Topics, Docs: c.Docs, Queries: m.catalogue, Clock: c.Clock, Settings: c.Settings, Preview: m.sampleOf,
		Allow: func(ctx context.Context, name string) error {
			return checkAccess(ctx, name, Touched{Topics: []string{name}, Table: true})
		},
		AllowQuery: func(ctx context.Context, q *catalogue.Query) error { return checkAccess(ctx, q.Name, touched(q)) },
	})
}

// sampleOf returns rows of a spec, from which the types of their members are inferred.
func (m *Manager) sampleOf(ctx context.Context, body []byte) (rows [][]byte, err error) {
	ctx, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	preview, err := m.Preview(ctx, body, MaxPreviewRecords, sqltable.SampleRows)
	for _, row := range preview.Rows {
		rows = append(rows, row)
	}
	return rows, err
}

// Tables returns the catalog for one statement. once is sql.Options.Once.
func (m *Manager) Tables(ctx context.Context, once bool) *sqltable.Catalog {
	return sqltable.NewCatalog(m.compiler.presentNames(ctx).SQLTables, once)
}

// TableNames returns the sorted names of the topics, queries and declarations.
func (m *Manager) TableNames(ctx context.Context) []string { return m.tables.TableNames(ctx) }

// TableKinds returns what each of TableNames stands for.
func (m *Manager) TableKinds(ctx context.Context) map[string]sqltable.Kind {
	return m.tables.TableKinds(ctx)
}

// StoredStatement is the member "sql" of a query.
type StoredStatement struct {
	Text string
	// Tables has the tables as the query knows them. It is nil if the members "with" or "tables" of the spec say what
	// names in the text mean.
	Tables *sqltable.Catalog
}

// StatementOf returns the statement of a query. It has no Text if the query has none or cannot be read.
func (m *Manager) StatementOf(ctx context.Context, query string) (s StoredStatement) {
	var members struct{ SQL, With, Tables any }
	q, err := m.catalogue.Find(query)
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
func (m *Manager) CompileSQL(ctx context.Context, tables *sqltable.Catalog, q *sql.Query) (*plan.Plan, error) {
	return m.compiler.presentNames(ctx).CompileSQL(ctx, tables, q)
}

// Declare stores a table or a view, see sqlcatalog.Catalog.Declare.
func (m *Manager) Declare(ctx context.Context, d sqltable.Definition, replace bool) error {
	if m.releases.beside04(ctx) {
		return errBeside04(lacksSQL)
	}
	return m.tables.Declare(ctx, m.compiler.presentNames(ctx), &d, replace)
}

// Declaration returns the declared table or view with a name, nil if there is none.
func (m *Manager) Declaration(ctx context.Context, name string) (*sqltable.Definition, error) {
	return m.tables.Declaration(ctx, name)
}

// Declarations returns the declared tables and views, sorted by name.
func (m *Manager) Declarations(ctx context.Context) ([]*sqltable.Definition, error) {
	return m.tables.Declarations(ctx)
}

// DeclaredMembers returns the members that tables declare for the records of a topic. It checks no access.
func (m *Manager) DeclaredMembers(topic string) ([]sqltable.Member, error) {
	return m.tables.DeclaredMembers(topic)
}

// Undeclare removes a table or a view. It deletes a topic that was created with the table, and fails if a query reads
// that topic.
func (m *Manager) Undeclare(ctx context.Context, name string) error {
	return m.tables.Undeclare(ctx, name, func(topic string) error {
		readers, err := m.TopicReaders([]string{topic})
		if readers == nil {
			return err
		}
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop table %s because other objects depend on it",
			name).WithHint("Drop the queries that read it first.")
	})
}
