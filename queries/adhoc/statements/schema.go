package statements

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/sqlcatalog"
)

func (e *execution) createSchema(ctx context.Context, c *sql.CreateSchema) error {
	if err := e.Guard.Check(Read, ""); err != nil {
		return err
	}
	err := sqlstate.Errorf(sqlstate.DuplicateSchema, "schema %q already exists", c.Name)
	if !sqlcatalog.IsBuiltIn(c.Name) { // a token with any prefix may say that such a schema has to exist
		failure := e.queries.Tables.CreateSchema(ctx, c.Name)
		if !hasState(failure, sqlstate.DuplicateSchema) {
			return failure
		}
	}
	switch {
	case e.converged != nil:
	case c.IfNotExists:
		e.ignore(err.Message + ", skipping")
	default:
		return err
	}
	return nil
}

// dropSchemas executes DROP SCHEMA. CASCADE drops only what DROP can, so topics and the tables of sources stay.
func (e *execution) dropSchemas(ctx context.Context, c *sql.DropSchema) error {
	d, err := e.newDropping(ctx, c.Cascade)
	marked, other := e.queries.Tables.Schemas(ctx)
	all, third := e.queries.SQL.Queries(ctx)
	if err := cmp.Or(err, other, third); err != nil {
		return err
	}
	var objects []object
	for _, declared := range d.declared {
		if o := objectOf(declared); !d.isForeign(ctx, o) {
			objects = append(objects, o)
		}
	}
	for _, q := range all {
		objects = append(objects, object{sql.KindMaterializedView, q.Name})
	}
	var schemas []string
	for _, schema := range c.Names {
		switch err := e.checkDroppable(ctx, schema, slices.Contains(marked, schema), c.Cascade); {
		case c.IfExists && hasState(err, sqlstate.InvalidSchemaName):
			e.notify(sqlstate.As(err).Message + ", skipping")
			continue
		case err != nil:
			return err
		}
		schemas = append(schemas, schema)
		for _, o := range objects {
			if strings.HasPrefix(o.name, schema+".") {
				err = cmp.Or(err, d.add(ctx, o))
			}
		}
	}
	if schemas == nil {
		e.changedNothing()
	}
	if err == nil {
		err = d.dropOrdered(ctx)
	}
	for i := 0; i < len(schemas) && err == nil; i++ {
		err = e.queries.Tables.DropSchema(ctx, schemas[i])
		if left := e.tablesIn(ctx, schemas[i]); len(left) > 0 {
			e.notify("DROP does not remove the tables of sources, or topics that CREATE TABLE did not create, so the schema " +
				"keeps " + spec.QuotedList(left[:min(len(left), maxListed)]))
		}
	}
	return err
}

// maxListed limits the names in a message.
const maxListed = 10

func (e *execution) checkDroppable(ctx context.Context, schema string, marked, cascade bool) error {
	if sqlcatalog.IsBuiltIn(schema) {
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop schema %s, because it is built in", schema).
			WithHint("Drop its tables and views by their names.")
	}
	if err := e.Guard.Check(Read, schema+"."); err != nil {
		return err
	}
	switch tables := e.tablesIn(ctx, schema); {
	case len(tables) == 0 && !marked:
		return sqlstate.Errorf(sqlstate.InvalidSchemaName, "schema %q does not exist", schema)
	case len(tables) > 0 && !cascade:
		return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop schema %s because it has %q", schema,
			tables[0]).WithHint("Add CASCADE to drop its tables and views, and all that depends on them.")
	}
	return nil
}

func (e *execution) tablesIn(ctx context.Context, schema string) []string {
	return slices.DeleteFunc(e.queries.Tables.TableNames(ctx), func(name string) bool {
		return !strings.HasPrefix(name, schema+".")
	})
}
