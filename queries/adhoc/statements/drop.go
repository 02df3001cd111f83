package statements

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltext"
	"leat/queries/stored/authz"
)

// dropping is one DROP statement.
type dropping struct {
	*execution
	cascade  bool
	declared []*sqltable.Definition // including those that the client may not know
	named    []object
	visited  []object
	ordered  []object // each after those that depend on it
}

func (e *execution) newDropping(ctx context.Context, cascade bool) (*dropping, error) {
	declared, err := e.queries.Tables.Declarations(authz.Unrestricted(ctx))
	return &dropping{execution: e, cascade: cascade, declared: declared}, cmp.Or(e.Guard.Check(Read, ""), err)
}

// drop checks all objects of a statement before it drops the first one.
func (e *execution) drop(ctx context.Context, c *sql.Drop) error {
	d, err := e.newDropping(ctx, c.Cascade)
	if err != nil {
		return err
	}
	var offsets []int
	for _, name := range c.Objects {
		switch o, err := e.existing(ctx, name, c.Kind, "DROP"); {
		case c.IfExists && hasState(err, sqlstate.UndefinedTable):
			e.notify(sqlstate.As(err).Message + ", skipping")
		case err != nil:
			return err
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
	return d.dropOrdered(ctx)
}

// dropOrdered drops the objects that add has checked.
func (d *dropping) dropOrdered(ctx context.Context) error {
	if err := d.checkDrop(ctx, d.ordered, d.declared); err != nil {
		return err
	}
	for _, o := range d.ordered {
		remove := d.queries.SQL.Undeclare
		if o.kind == sql.KindMaterializedView {
			remove = d.queries.Changes.Delete
		}
		err := remove(ctx, o.name)
		d.audit("drop", o, err)
		d.noteDropped(o.name)
		switch {
		case isGone(err):
		case err != nil:
			return err
		case !slices.Contains(d.named, o):
			d.notify("drop cascades to " + o.String())
		}
	}
	return nil
}

// isGone reports whether an error says that another statement has just dropped the object.
func isGone(err error) bool {
	f := fault.As(err)
	return hasState(err, sqlstate.UndefinedTable) || f != nil && f.Code == "unknown_query"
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
		touched, unknown := d.queries.Dependencies.Touched(o.name)
		err = cmp.Or(unknown, d.Guard.CheckTouched(o.name, touched))
	}
	if isGone(err) {
		return nil
	} else if err != nil {
		return err
	}
	dependents, err := d.dependents(ctx, o, topic)
	for i := 0; i < len(dependents) && err == nil; i++ {
		switch other := dependents[i]; {
		case slices.Contains(d.named, other):
		case d.isForeign(ctx, other):
			return d.errForeignDependent(o, other)
		case !d.cascade:
			return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop %s because %s depends on it", o, other).
				WithHint("Drop that first, or add CASCADE to drop all that depends on it.")
		}
		err = d.add(ctx, dependents[i])
	}
	d.ordered = append(d.ordered, o)
	return err
}

// isForeign reports whether the client may not know an object.
func (d *dropping) isForeign(ctx context.Context, o object) bool {
	if o.kind == sql.KindMaterializedView {
		return d.audience().Hides(o.name)
	}
	_, err := d.queries.Tables.Declaration(ctx, o.name)
	return fault.KindOf(err) == fault.Forbidden
}

// errForeignDependent returns the error for an object with a dependent for which isForeign is true.
func (d *dropping) errForeignDependent(o, dependent object) error {
	const message = "cannot drop %s because a %s that the token does not cover depends on it"
	kind := strings.ToLower(string(dependent.kind))
	if d.cascade {
		return fault.New(fault.Forbidden, "forbidden", message, o, kind).With("scope", "query")
	}
	return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, message, o, kind).
		WithHint("Ask an administrator to drop that first.")
}

// checkTable checks the right to drop a table, and returns its topic if that would be deleted.
func (d *dropping) checkTable(ctx context.Context, name string) (deleted string, _ error) {
	table, err := d.queries.Tables.Declaration(ctx, name)
	if table == nil {
		return "", err
	}
	if topic, exists := d.config.Log.Topic(table.Topic); exists && topic.ID == table.MadeTopic {
		deleted = topic.Name
	}
	return deleted, d.administer(table.Name, table.Topic)
}

// dependents returns the objects that name an object, or use the topic that goes with it.
func (d *dropping) dependents(ctx context.Context, o object, topic string) (list []object, err error) {
	var readers []string
	if o.kind == sql.KindMaterializedView {
		readers, err = d.queries.Dependencies.Readers(o.name)
	} else if topic != "" {
		readers, err = d.queries.Dependencies.TopicUsers([]string{topic})
	}
	for _, name := range append(readers, d.queries.Dependencies.QueriesNaming(o.name)...) {
		list = append(list, object{sql.KindMaterializedView, name})
	}
	word := sqltext.LastWord(o.name)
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
	ctx = authz.Unrestricted(ctx)
	s, err := sql.ParseSelect(d.queries.SQL.Explicit(ctx, view).Select)
	if err != nil || ctx.Err() != nil {
		return false
	}
	_, named, _ := d.bindView(ctx, s, sql.Path{}, true)
	return slices.Contains(named, o)
}
