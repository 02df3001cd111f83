package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
)

// object is what DROP can remove. Its kind is "" for any other table, and if there is none.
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
	_, unknown := e.queries.Touched(name)
	if unknown != nil && fault.KindOf(unknown) != fault.NotFound {
		return object{}, unknown
	}
	switch d, err := e.queries.Declaration(ctx, name); {
	case unknown == nil && (d == nil || preferred == sql.KindMaterializedView):
		return object{sql.KindMaterializedView, name}, nil
	case d == nil:
		return object{}, err
	default:
		return objectOf(d), nil
	}
}

// dropping is one DROP statement.
type dropping struct {
	*execution
	cascade  bool
	declared []*sqltable.Definition
	named    []object
	visited  []object
	ordered  []object // each after those that depend on it
}

// drop checks all objects of a statement before it drops the first one.
func (e *execution) drop(ctx context.Context, c *sql.Drop) error {
	declared, err := e.queries.Declarations(ctx)
	if err := cmp.Or(e.Guard.Check(Read, ""), err); err != nil {
		return err
	}
	d := &dropping{execution: e, cascade: c.Cascade, declared: declared}
	var offsets []int
	for _, name := range c.Objects {
		switch o, err := d.resolve(ctx, object{c.Kind, sqltable.NameOf(name.Name)}); {
		case c.IfExists && hasState(err, sqlstate.UndefinedTable):
			e.notify(sqlstate.As(err).Message + ", skipping")
		case err != nil:
			return sqlstate.At(err, name.At)
		case !slices.Contains(d.named, o):
			d.named, offsets = append(d.named, o), append(offsets, name.At)
		}
	}
	if d.named == nil {
		e.changedNothing()
	}
	for i, o := range d.named {
		if err := d.add(ctx, o); err != nil {
			return sqlstate.At(err, offsets[i])
		}
	}
	for _, o := range d.ordered {
		remove := e.queries.Undeclare
		if o.kind == sql.KindMaterializedView {
			remove = e.queries.Delete
		}
		if err := remove(ctx, o.name); err != nil {
			return err
		}
		if !slices.Contains(d.named, o) {
			e.notify("drop cascades to " + o.String())
		}
	}
	return nil
}

func (d *dropping) resolve(ctx context.Context, want object) (object, error) {
	if want.kind != sql.KindMaterializedView { // the answer must not tell whether a table of others exists
		if err := d.Guard.Check(Read, want.name); err != nil {
			return want, err
		}
	}
	o, err := d.find(ctx, want.name, want.kind)
	if err == nil && o.kind == "" {
		missing := sqlstate.Errorf(sqlstate.UndefinedTable, "%s does not exist", want)
		name, ok := sqltable.Match(want.name, d.queries.TableNames(ctx))
		if !ok {
			return o, cmp.Or[error](ctx.Err(), missing)
		}
		if o, err = d.find(ctx, name, want.kind); err == nil && o.kind == "" {
			return o, missing.WithHint(`It is a topic that CREATE TABLE has not declared; "leat topic delete" deletes it.`)
		}
	}
	if err == nil && o.kind != want.kind {
		err = sqlstate.Errorf(sqlstate.WrongObjectType, "%q is not a %s", o.name, strings.ToLower(string(want.kind))).
			WithHint("Write DROP %s.", o.kind)
	}
	return o, err
}

// add checks that an object may be dropped, and adds it to the order after all that depend on it.
func (d *dropping) add(ctx context.Context, o object) error {
	if slices.Contains(d.visited, o) {
		return nil
	}
	d.visited = append(d.visited, o)
	var topic string // that goes with it
	var err error
	switch o.kind {
	case sql.KindTable:
		topic, err = d.checkTable(ctx, o.name)
	case sql.KindMaterializedView:
		touched, unknown := d.queries.Touched(o.name)
		err = cmp.Or(unknown, d.Guard.CheckTouched(o.name, touched))
	}
	if err != nil {
		return err
	}
	dependents, err := d.dependents(ctx, o, topic)
	for i := 0; i < len(dependents) && err == nil; i++ {
		switch other := dependents[i]; {
		case slices.Contains(d.named, other):
		case other.kind == sql.KindMaterializedView && d.audience().Hides(other.name):
			return d.errForeignDependent(o)
		case !d.cascade:
			return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop %s because %s depends on it", o, other).
				WithHint("Drop that first, or add CASCADE to drop all that depends on it.")
		}
		err = d.add(ctx, dependents[i])
	}
	d.ordered = append(d.ordered, o)
	return err
}

// errForeignDependent returns the error for an object that is read by a materialized view that the client may not know.
func (d *dropping) errForeignDependent(o object) error {
	const message = "cannot drop %s because a materialized view that the token does not cover depends on it"
	if d.cascade {
		return fault.New(fault.Forbidden, "forbidden", message, o).With("scope", "query")
	}
	return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, message, o).
		WithHint("Ask an administrator to drop that view first.")
}

// checkTable checks the right to drop a table, and returns its topic if that would be deleted.
func (d *dropping) checkTable(ctx context.Context, name string) (deleted string, _ error) {
	table, err := d.queries.Declaration(ctx, name)
	if table == nil {
		return "", err
	}
	if topic, exists := d.config.Log.Topic(table.Topic); exists && topic.ID == table.MadeTopic {
		deleted = topic.Name
	}
	return deleted, d.administer(table.Name, table.Topic)
}

// dependents returns the objects that name an object, or read the topic that goes with it.
func (d *dropping) dependents(ctx context.Context, o object, topic string) (list []object, err error) {
	var readers []string
	if o.kind == sql.KindMaterializedView {
		readers, err = d.queries.Readers(o.name)
	} else if topic != "" {
		readers, err = d.queries.TopicReaders([]string{topic})
	}
	for _, name := range append(readers, d.queries.QueriesNaming(o.name)...) {
		list = append(list, object{sql.KindMaterializedView, name})
	}
	word := strings.ToLower(o.name[strings.LastIndexByte(o.name, '.')+1:])
	for _, other := range d.declared {
		if topic != "" && other.Topic == topic && other.Name != o.name ||
			strings.Contains(strings.ToLower(other.Select), word) && d.names(ctx, other, o) {
			list = append(list, objectOf(other))
		}
	}
	return list, cmp.Or(err, ctx.Err())
}

// names reports whether a view names an object. A view that no longer works names what comes before its error.
func (d *dropping) names(ctx context.Context, view *sqltable.Definition, o object) bool {
	s, err := sql.ParseSelect(view.Select)
	if err != nil || ctx.Err() != nil {
		return false
	}
	_, named, _ := d.bindView(ctx, s, true)
	return slices.Contains(named, o)
}
