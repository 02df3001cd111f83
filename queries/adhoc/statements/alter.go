package statements

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"leat/codecs"
	"leat/internal/howto"
	"leat/internal/lists"
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// alterTable executes ALTER TABLE.
func (e *execution) alterTable(ctx context.Context, c *sql.AlterTable) error {
	o, err := e.existing(ctx, c.Object, sql.KindTable, "ALTER")
	if c.IfExists && hasState(err, sqlstate.UndefinedTable) {
		e.ignore(sqlstate.As(err).Message + ", skipping")
		return nil
	}
	if err != nil {
		return err
	}
	var notices []string
	var options sql.WithOptions // for the position of an error
	err = e.replaceTable(ctx, o.name, func(d *sqltable.Definition) error {
		var given []sql.ColumnDefinition
		notices = slices.Clone(c.Ignored)
		for _, change := range c.Changes {
			skipped, err := e.applyChange(ctx, d, change)
			if err != nil {
				return sqlstate.At(err, change.At)
			}
			if skipped != "" {
				notices = append(notices, skipped+", skipping")
			}
			if change.Action == sql.SetOptions {
				options = change.Options
			}
			given = append(given, change.Column)
		}
		return checkGenerated(d, given)
	})
	if err == nil {
		e.notify(notices...)
	}
	return e.created(err, c.Object, false, options)
}

// applyChange applies an action to a declaration. skipped says why an optional one has no effect.
func (e *execution) applyChange(
	ctx context.Context, d *sqltable.Definition, change sql.TableChange,
) (skipped string, err error) {
	given := change.Column
	column := d.Column(given.Name)
	var problem *sqlstate.Error
	switch {
	case change.Action == sql.SetOptions || change.Action == sql.ResetOptions:
		return "", changeOptions(d, change)
	case change.Action == sql.AddColumn && column != nil:
		problem = sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q of relation %q already exists", given.Name, d.Name)
	case change.Action != sql.AddColumn && column == nil:
		problem = sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", given.Name, d.Name)
	}
	if problem != nil && change.Optional {
		return problem.Message, nil
	} else if problem != nil {
		return "", problem
	}
	switch change.Action {
	case sql.AddColumn:
		added, err := e.columnOf(ctx, given)
		d.Columns = append(d.Columns, added)
		return "", err
	case sql.DropColumn:
		name := column.Name
		d.NoteDropped(column)
		d.Columns = slices.DeleteFunc(d.Columns, func(c sqltable.Column) bool { return c.Name == name })
		if len(d.Columns) == 0 { // they would be inferred
			return "", sqlstate.Errorf(sqlstate.FeatureNotSupported, "the last column of a table cannot be dropped")
		}
	case sql.SetNotNull:
		if !given.NotNull && slices.Contains(d.Key, column.Name) {
			return "", sqlstate.Errorf(sqlstate.InvalidTableDefinition, "column %q is in a primary key", column.Name)
		}
		column.NotNull = given.NotNull
	case sql.SetExpression:
		if column.Generated == "" {
			return "", sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"column %q of relation %q is not a generated column", column.Name, d.Name)
		}
		column.Generated = given.Generated
	case sql.SetType:
		column.Type, column.Inferred = given.Type, false
		_, err = e.defaultOf(ctx, *column, scalar.StoredLiterals)
		return "", sqlstate.Moved(err, -len(column.Default)-1)
	case sql.SetDefault:
		given.Type = column.Type
		checked, err := e.columnOf(ctx, given)
		column.Default = checked.Default
		return "", err
	}
	return "", nil
}

func changeOptions(d *sqltable.Definition, change sql.TableChange) error {
	if change.Options.Members["partitions"] != nil {
		return errOption(change.Options, "partitions",
			"it belongs to the topic, which "+howto.AddPartitions.For(cmp.Or(d.Option("topic"), d.Name))+" changes")
	}
	options, err := optionsOf(change.Options)
	if change.Action == sql.SetOptions {
		maps.Copy(d.Options, options)
		return err
	}
	for name := range options {
		if !slices.Contains(spec.TableOptions(), name) {
			return errOption(change.Options, name, "a table has no such option")
		}
		delete(d.Options, name)
	}
	return err
}

// replaceTable gives a declared table the declaration that edit makes of its present one.
func (e *execution) replaceTable(ctx context.Context, name string, edit func(*sqltable.Definition) error) error {
	declare := func(present *sqltable.Definition) (*sqltable.Definition, error) {
		if present == nil || present.Kind != sqltable.Declared {
			return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "table %q was dropped while the statement ran", name)
		}
		if err := e.administer(name, present.Topic); err != nil {
			return nil, err
		}
		next := present.AsGiven()
		if err := edit(next); err != nil {
			return nil, err
		}
		hasRecords, err := e.hasRecords(ctx, present.Topic)
		hasRecords = hasRecords || e.pendingIn(present.Topic) != nil
		if err = cmp.Or(err, present.CheckAlteration(next, hasRecords)); err != nil || !hasRecords {
			// The others stay, because an open transaction may still commit values for them.
			next.Dropped = slices.DeleteFunc(next.Dropped, func(member string) bool { return next.ReaderOf(member) != nil })
			return next, err
		}
		if missing := present.StoredColumnsMissingIn(next); missing != nil && e.Transaction.mayHaveCopied(present.Topic) {
			return nil, errDropAfterRead(fmt.Sprintf("column %q", missing[0]))
		}
		if err := e.checkDropped(ctx, present, next); err != nil {
			return nil, err
		}
		if err := e.checkBothOutcomes(ctx, present, next); err != nil || e.converged == nil {
			return next, err
		}
		return next, e.checkRemovedColumns(ctx, present, next)
	}
	return e.redefine(ctx, sql.KindTable, change.Redefinition{Name: name, Declare: declare, Replace: true})
}

// checkDropped returns an error if a new column would read the values of a dropped one, which the records keep. It
// brings next.Dropped up to date.
func (e *execution) checkDropped(ctx context.Context, present, next *sqltable.Definition) error {
	missing := present.StoredColumnsMissingIn(next)
	if missing == nil && next.Dropped == nil {
		return nil
	}
	before, err := e.queries.SQL.Resolve(ctx, sqltable.Request{Name: present.Name}) // it has the spelling of the records
	if err != nil {
		return err
	}
	for _, name := range missing {
		next.NoteDropped(cmp.Or(before.Column(name), present.Column(name)))
	}
	var hidden []string
	for _, member := range next.Dropped {
		c := next.ReaderOf(member)
		if c == nil {
			hidden = append(hidden, member)
			continue
		}
		switch found, err := e.hasValues(ctx, before, member); {
		case err != nil:
			return err
		case found:
			return sqlstate.Errorf(sqlstate.DuplicateColumn, "column %q of relation %q was dropped, and its rows still have "+
				"the old values, which a new column with that name would show", c.Name, next.Name).
				WithHint("Choose another name. To read the old values, declare another table with the option topic = '%s'.",
					present.Topic)
		}
	}
	next.Dropped = hidden
	return nil
}

// hasValues reports whether a row of a table may have a value other than null in a member of its record.
func (e *execution) hasValues(ctx context.Context, table *sqltable.Definition, member string) (bool, error) {
	probe := *table
	probe.Columns, probe.Options = slices.Clone(table.Columns), maps.Clone(table.Options)
	delete(probe.Options, "filter")
	c := probe.ReaderOf(member)
	if c == nil {
		probe.Columns = append(probe.Columns, sqltable.Column{Name: member, Type: sqltype.Of(sqltype.JSONB)})
		c = &probe.Columns[len(probe.Columns)-1]
	}
	filled, err := e.readColumns(ctx, &probe, []string{c.Name})
	if filled == nil && err == nil && e.pendingIn(table.Topic) != nil { // a rollback would bring deleted rows back
		defer func(t *Transaction) { e.Transaction = t }(e.Transaction)
		e.Transaction = nil
		filled, err = e.readColumns(ctx, &probe, []string{c.Name})
	}
	if isAboutRow(err) {
		return true, nil
	}
	return filled != nil, err
}

// partitionsOf returns the partitions of a topic with all records that have been acknowledged.
func (e *execution) partitionsOf(ctx context.Context, name string) (list []bus.Partition, _ error) {
	if err := e.queries.SQL.AwaitTopic(ctx, name); err != nil {
		return nil, err
	}
	topic, _ := e.config.Log.Topic(name) // one that has been deleted has no partitions
	for number := range topic.Partitions {
		p, err := e.config.Log.Partition(name, number)
		if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

func (e *execution) hasRecords(ctx context.Context, topic string) (bool, error) {
	partitions, err := e.partitionsOf(ctx, topic)
	return slices.ContainsFunc(partitions, func(p bus.Partition) bool { return p.End() > p.First }), err
}

// checkBothOutcomes is checkRecords for the rows that the table has after a commit of the transaction, and for those
// after a rollback. The alteration stays in both cases.
func (e *execution) checkBothOutcomes(ctx context.Context, present, next *sqltable.Definition) error {
	if err := e.checkRecords(ctx, present, next); err != nil || e.pendingIn(present.Topic) == nil {
		return err
	}
	defer func(t *Transaction) { e.Transaction = t }(e.Transaction)
	e.Transaction = nil
	err := e.checkRecords(ctx, present, next)
	if isAboutRow(err) {
		return sqlstate.As(err).WithHint("ALTER TABLE takes effect at once, so commit the changes of the rows first.")
	}
	return err
}

// checkRecords returns an error if the table has a row that could be read so far, and does not fit the next columns, or
// makes a generated one fail.
func (e *execution) checkRecords(ctx context.Context, present, next *sqltable.Definition) error {
	stricter := present.Stricter(next)
	if stricter == nil {
		return nil
	}
	before, err := e.queries.SQL.Resolve(ctx, sqltable.Request{Name: present.Name})
	if err != nil {
		return err
	}
	after := *before
	after.Columns, after.Options = slices.Clone(next.Columns), next.Options
	var existing []string
	for i := range after.Columns {
		if c := before.Column(after.Columns[i].Name); c != nil {
			after.Columns[i].Member = c.Member
			if slices.Contains(stricter, c.Name) {
				existing = append(existing, c.Name)
			}
		}
	}
	_, misfit := e.readColumns(ctx, &after, stricter)
	if isAboutRow(misfit) && existing != nil {
		if _, earlier := e.readColumns(ctx, before, existing); isAboutRow(earlier) {
			return nil
		}
	}
	return misfit
}

// isAboutRow reports whether an error, which may be nil, is a data exception or the violation of a constraint.
func isAboutRow(err error) bool {
	e := sqlstate.As(err)
	return e != nil && (e.Code[:2] == "22" || e.Code[:2] == "23")
}

// readColumns decodes some columns in all rows of a table. It returns those that are not null in some row.
func (e *execution) readColumns(
	ctx context.Context, d *sqltable.Definition, columns []string,
) (filled []string, _ error) {
	longest := func(name string) string { return "max(octet_length(" + scalar.QuoteName(name) + "::text))" }
	s, err := sql.ParseSelect("SELECT " + lists.Join(columns, ", ", longest) + " FROM t")
	if err != nil {
		return nil, err
	}
	only := sqltable.ResolverFunc(func(sqltable.Request) (*sqltable.Definition, error) { return d, nil })
	q := bound{catalog: sqltable.NewCatalog(only, true), pending: e.pendingIn}
	if q.Query, err = sql.Bind(s, sql.Options{Catalog: q.catalog, Once: true, Now: e.now}); err == nil {
		e.writes, e.readsNewest = true, true
		_, err = e.rows(ctx, q, func(row []codecs.Value) error {
			for i, name := range columns {
				if row[i].Kind != codecs.Null {
					filled = append(filled, name)
				}
			}
			return nil
		})
	}
	return filled, sqlstate.Moved(err, math.MinInt32)
}
