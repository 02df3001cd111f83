package sqlcatalog

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"leat/log/bus"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// A schema is the text before the first dot of a name, and needs no declaration. CREATE SCHEMA stores the document
// sql-schema/{name} in the metadata shard, so that the catalogue lists the schema while it is empty.
const schemaPrefix = "sql-schema/"

// IsBuiltIn reports whether a schema exists without CREATE SCHEMA, and cannot be dropped.
func IsBuiltIn(schema string) bool {
	return kindPrefixes[schema] != "" ||
		slices.Contains([]string{settings.PublicSchema, "pg_catalog", "information_schema"}, schema)
}

// Schemas returns the sorted names of the schemas that CREATE SCHEMA has made and whose names the caller may read.
func (c *Catalog) Schemas(ctx context.Context) (names []string, _ error) {
	docs, err := c.config.Docs.Docs(bus.MetaShard, schemaPrefix)
	for _, doc := range docs {
		if name := strings.TrimPrefix(doc.Key, schemaPrefix); authz.CheckTable(ctx, name+".") == nil {
			names = append(names, name)
		}
	}
	return names, err
}

// CreateSchema stores the marker of a schema. The error has the state DuplicateSchema if there is one.
func (c *Catalog) CreateSchema(ctx context.Context, name string) error {
	if err := cmp.Or(checkName(name), authz.CheckTable(ctx, name+".")); err != nil {
		return err
	}
	if strings.Contains(name, ".") {
		return sqlstate.Errorf(sqlstate.InvalidName, "the name of a schema cannot have a dot")
	}
	return c.config.Queries.Change(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		docs, err := c.config.Docs.Docs(bus.MetaShard, schemaPrefix)
		switch {
		case IsBuiltIn(name), slices.ContainsFunc(docs, func(d bus.Doc) bool { return d.Key == schemaPrefix+name }):
			return true, sqlstate.Errorf(sqlstate.DuplicateSchema, "schema %q already exists", name)
		case len(docs) >= maxDeclarations:
			return true, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "the limit of %d schemas has been reached",
				maxDeclarations)
		}
		t.Puts = []bus.Doc{{Key: schemaPrefix + name, Value: []byte("{}")}}
		return false, err
	})
}

// DropSchema removes the marker of a schema, if it has one.
func (c *Catalog) DropSchema(ctx context.Context, name string) error {
	if err := authz.CheckTable(ctx, name+"."); err != nil {
		return err
	}
	return c.config.Queries.Change(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		t.Deletes = []string{schemaPrefix + name}
		return false, nil
	})
}
