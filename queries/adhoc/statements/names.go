package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
)

// locate returns an object with the full name of the existing table that it means. Tables that the client may neither
// read nor write are passed over.
func (e *execution) locate(ctx context.Context, o sql.Object) (sql.Object, error) {
	exists := func(n sql.Name) bool {
		return e.queries.SQL.Tables(authz.WithAccess(ctx, e.checkKnown), true).Has(n)
	}
	name, ok := sql.PathOf(e.Settings).Choose(o, exists)
	if !ok {
		return o, sql.ErrEmptyPath(o)
	}
	return sql.Object{Name: name, At: o.At}, nil
}

func (e *execution) checkKnown(name string, t authz.Touched) error {
	if t.Table && !slices.ContainsFunc(t.Topics, func(topic string) bool { return !e.Guard.Allows(Write, topic) }) {
		return nil
	}
	return e.Guard.CheckTouched(name, t)
}

// locateNew is like locate for an object that is being created.
func (e *execution) locateNew(ctx context.Context, o sql.Object) (sql.Object, error) {
	path := sql.PathOf(e.Settings)
	switch names := path.Candidates(o); {
	case o.Database != "" && len(names) == 1:
		return o, sqlstate.At(sqlstate.Errorf(sqlstate.FeatureNotSupported, "%q is not the database of the session",
			o.Database).WithHint(`For a name with several dots, put the whole name in double quotes, as in "a.b.c".`), o.At)
	case o.Database != "":
		return e.locate(ctx, o)
	case len(names) == 0:
		return o, sqlstate.At(sqlstate.Errorf(sqlstate.InvalidSchemaName, "no schema has been selected to create in"), o.At)
	case len(names) == 1:
		return sql.Object{Name: names[0], At: o.At}, nil
	}
	o.Schema = pgcatalog.New(&relations{execution: e, ctx: ctx}, e.Settings).CreationSchema()
	if o.Schema == settings.PublicSchema {
		o.Schema = ""
	}
	return sql.Object{Name: o.Name, At: o.At}, nil
}

// object is what a statement can define. Its kind is "" for any other table, and if there is none.
type object struct {
	kind sql.ObjectKind
	name string
}

func (o object) String() string { return fmt.Sprintf("%s %q", strings.ToLower(string(o.kind)), o.name) }

func objectOf(d *sqltable.Definition) object {
	switch d.Kind {
	case sqltable.Declared:
		return object{sql.KindTable, d.Name}
	case sqltable.View:
		return object{sql.KindView, d.Name}
	case sqltable.Query:
		return object{sql.KindMaterializedView, d.Name}
	}
	return object{}
}

// find returns the object with a name. A query and the table over its sink may share one, so a kind is preferred.
func (e *execution) find(ctx context.Context, name string, preferred sql.ObjectKind) (object, error) {
	_, unknown := e.queries.Dependencies.Touched(name)
	if unknown != nil && fault.KindOf(unknown) != fault.NotFound {
		return object{}, unknown
	}
	switch d, err := e.queries.Tables.Declaration(ctx, name); {
	case unknown == nil && (d == nil || preferred == sql.KindMaterializedView):
		return object{sql.KindMaterializedView, name}, nil
	case d == nil:
		return object{}, err
	default:
		return objectOf(d), nil
	}
}

// existing returns the object of a kind that a name means. verb is that of the statement.
func (e *execution) existing(ctx context.Context, name sql.Object, kind sql.ObjectKind, verb string) (object, error) {
	located, err := e.locate(ctx, name)
	if err := cmp.Or(e.Guard.Check(Read, ""), err); err != nil {
		return object{}, err
	}
	o, err := e.resolve(ctx, object{kind, sqltable.NameOf(located.Name)}, verb)
	return o, sqlstate.At(err, name.At)
}

func (e *execution) resolve(ctx context.Context, want object, verb string) (object, error) {
	if want.kind != sql.KindMaterializedView { // the answer must not tell whether a table of others exists
		if err := e.Guard.Check(Read, want.name); err != nil {
			return want, err
		}
	}
	o, err := e.find(ctx, want.name, want.kind)
	if err == nil && o.kind == "" {
		missing := sqlstate.Errorf(sqlstate.UndefinedTable, "%s does not exist", want)
		name, ok := sqltable.Match(want.name, e.queries.Tables.TableNames(ctx))
		if !ok {
			return o, cmp.Or[error](ctx.Err(), missing)
		}
		if o, err = e.find(ctx, name, want.kind); err == nil && o.kind == "" {
			hint := `It is a topic that CREATE TABLE has not declared`
			if verb == "DROP" {
				hint += "; " + howto.DeleteTopic.For(name) + " deletes it"
			}
			return o, missing.WithHint("%s.", hint)
		}
	}
	if err == nil && o.kind != want.kind {
		err = sqlstate.Errorf(sqlstate.WrongObjectType, "%q is not a %s", o.name, strings.ToLower(string(want.kind))).
			WithHint("%s", otherKindAdvice(verb, o.kind))
	}
	return o, err
}

func otherKindAdvice(verb string, kind sql.ObjectKind) string {
	switch verb {
	case "ALTER":
		return fmt.Sprintf("Write CREATE OR REPLACE %s.", kind)
	case "REFRESH":
		return "Leave out the statement: a table or a view is always up to date."
	}
	return fmt.Sprintf("Write %s %s.", verb, kind)
}
