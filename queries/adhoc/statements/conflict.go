package statements

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/codecs/exact"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// upsert is one attempt of an INSERT with ON CONFLICT. It collects the proposed rows, looks up their keys, and computes
// DO UPDATE for all conflicts at once. Then it goes through the rows in their order, as Postgres does.
type upsert struct {
	*writer
	clause *sql.OnConflict
	set    assignment // of DO UPDATE

	proposals []proposal
	proposed  keySet
	present   map[string][]codecs.Value // the existing rows of these keys; an entry is nil if only the key is needed
}

// proposal is a row that an INSERT wants to add. Rows have SQL values.
type proposal struct {
	key     string
	row     []codecs.Value
	updated []codecs.Value // what DO UPDATE makes of the existing row; nil if it does not apply
}

// checkConflictKey returns an error if ON CONFLICT names anything but the key of the table.
func (w *writer) checkConflictKey(c *sql.OnConflict) error {
	if c.Constraint != "" && (w.table.Key == nil || c.Constraint != constraintName(w.table)) {
		return sqlstate.At(sqlstate.Errorf(sqlstate.UndefinedObject, "constraint %q for table %q does not exist",
			c.Constraint, w.table.Name).WithHint("Name the columns of the PRIMARY KEY, as in ON CONFLICT (id)."), c.At)
	}
	named := map[string]bool{}
	for _, column := range c.Key {
		name, exists := sqltable.Match(column.Name, columnNames(w.columns))
		if !exists {
			return sqlstate.At(sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q does not exist%s", column.Name,
				codecs.Meant(column.Name, columnNames(w.columns))), column.At)
		}
		named[name] = true
	}
	missing := func(name string) bool { return !named[name] }
	if c.Key != nil && (len(named) != len(w.table.Key) || slices.ContainsFunc(w.table.Key, missing)) {
		return c.ErrNoSuchKey()
	}
	return nil
}

// newUpsert checks an ON CONFLICT, and binds its DO UPDATE, whether or not there will be a conflict.
func (w *writer) newUpsert(ctx context.Context, c *sql.OnConflict) (u *upsert, update bound, err error) {
	u = &upsert{writer: w, clause: c, present: map[string][]codecs.Value{}}
	if c.Predicate != nil {
		if _, err := w.bind(ctx, c.Predicate, nil); err != nil {
			return u, update, err
		}
	}
	if err := w.checkConflictKey(c); err != nil || c.Columns == nil {
		return u, update, err
	}
	if u.set, err = w.assign(ctx, c.Columns); err == nil && !u.replaces() {
		update, err = u.bindUpdate(ctx, nil)
	}
	return u, update, err
}

// replaces reports whether DO UPDATE makes the proposed row of any existing one, so that no row has to be looked up.
func (u *upsert) replaces() bool {
	for i, c := range u.table.Columns {
		if !slices.Contains(u.set.columns, i) && !slices.Contains(u.table.Key, c.Name) {
			return false
		}
	}
	return u.clause.CopiesExcluded()
}

// replace executes an upsert for which replaces is true.
func (u *upsert) replace(ctx context.Context, a assignment, rows bound) error {
	err := u.read(ctx, rows, func(values []codecs.Value) error {
		_, err := u.put(a.set(values))
		return err
	})
	if count, example := u.records.Repeated(); err == nil && count > 0 {
		return errAffectedTwice(string(example.Key))
	}
	return err
}

func errAffectedTwice(key string) error {
	return sqlstate.Errorf(sqlstate.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
		WithHint("Several rows of the statement have the key %s. Keep one, as with DISTINCT ON.", shownKey(key))
}

// bindUpdate binds DO UPDATE. Unless conflicts is nil, the plan has these rows of sql.ConflictTable as constants.
func (u *upsert) bindUpdate(ctx context.Context, conflicts [][]codecs.Value) (bound, error) {
	var columns []sql.Column
	for _, c := range u.columns {
		columns = append(columns, sql.Column{Name: c.Name, Type: c.Type})
	}
	table := sql.ConflictTable(columns)
	if conflicts != nil {
		table.SetConstants(conflicts)
	}
	rows := u.clause.Rows(u.name.Name, u.set.defaults)
	return u.bindWith(ctx, rows, sql.Options{Assign: u.set.types, Conflicts: table})
}

// insertOrUpdate executes an INSERT with ON CONFLICT. rows selects the values for the columns of a.
func (w *writer) insertOrUpdate(ctx context.Context, c *sql.OnConflict, a assignment, rows bound) error {
	u, update, err := w.newUpsert(ctx, c)
	if err != nil {
		return err
	}
	if u.replaces() {
		return u.replace(ctx, a, rows)
	}
	if err := w.read(ctx, rows, func(values []codecs.Value) error { return u.propose(a.set(values)) }); err != nil {
		return err
	}
	if c.Columns == nil {
		err = u.findKeys(ctx, u.proposed)
	} else {
		err = u.computeUpdates(ctx, update)
	}
	if err == nil {
		err = u.checkPresent(ctx)
	}
	if err == nil {
		err = u.apply()
	}
	if err == nil && (w.table.Options["filter"] != nil || w.table.Options["start"] != nil) {
		err = w.requireNewKeys(ctx) // the lookup has not seen the rows that the table hides
	}
	if err != nil {
		return err
	}
	return w.keepUndeclared(ctx)
}

// checkPresent returns an error if a conflicting row is newer than the moment of the transaction. As in Postgres, that
// applies even if the statement leaves the row alone.
func (u *upsert) checkPresent(ctx context.Context) error {
	if u.keptMoment() == nil || len(u.present) == 0 {
		return nil
	}
	pending := u.pendingIn(u.topic.Name)
	rows, err := u.queries.Snapshots.FindRows(ctx, snapshot.Table{Definition: u.declared}, func(yield func([]byte) bool) {
		for key := range u.present {
			if _, own := pending.Row([]byte(key)); !own && !yield([]byte(key)) {
				return
			}
		}
	})
	for _, row := range rows {
		if !isBefore(row, u.basis) {
			return errConcurrent("update", row.Key, u.declared)
		}
	}
	return err
}

// propose adds a row. As in Postgres, it has to satisfy NOT NULL even if it is not going to be inserted.
func (u *upsert) propose(row []codecs.Value) error {
	if _, _, err := u.record(row); err != nil {
		return err
	}
	row = cloneRow(row)
	u.table.RoundKey(row)
	key, err := u.addKey(&u.proposed, row)
	if err != nil {
		return err
	}
	u.proposals = append(u.proposals, proposal{key: key, row: row})
	return u.held.add(rowBytes(row) + keyBytes(key))
}

// findKeys adds the keys of a set that have a row to present.
func (u *upsert) findKeys(ctx context.Context, of keySet) error {
	return u.eachPresent(ctx, of, u.table.Key, func(key string, _ []codecs.Value) error {
		if _, known := u.present[key]; !known {
			u.present[key] = nil
		}
		return nil
	})
}

// computeUpdates sets present, and the updated rows of the proposals.
func (u *upsert) computeUpdates(ctx context.Context, update bound) error {
	err := u.eachPresent(ctx, u.proposed, columnNames(u.columns), func(key string, row []codecs.Value) error {
		u.present[key] = cloneRow(row)
		return u.held.add(2 * rowBytes(row)) // with its updated row
	})
	if err != nil || len(u.present) == 0 || update.Limit == 0 {
		return err
	}
	if err := u.generateProposed(); err != nil {
		return err
	}
	var moved keySet // the keys of the updated rows that differ from the proposed ones
	err = u.evaluate(ctx, update, func(values []codecs.Value) error {
		last := len(values) - 1
		p := &u.proposals[values[last].Int()]
		copy(u.set.row, u.present[p.key])
		p.updated = cloneRow(u.set.set(values[:last]))
		key, err := u.addKey(&moved, p.updated)
		if u.proposed.keys[key] {
			delete(moved.keys, key)
		}
		return err
	})
	if err != nil {
		return err
	}
	return u.findKeys(ctx, moved)
}

// generateProposed computes the generated columns of the proposals that conflict. Those with record functions are null,
// because there is no record yet.
func (u *upsert) generateProposed() error {
	stored := len(u.table.Columns)
	if stored == len(u.columns) {
		return nil
	}
	for _, p := range u.proposals {
		if _, conflicts := u.present[p.key]; !conflicts {
			continue
		}
		_, record, err := u.record(p.row)
		if err != nil {
			return err
		}
		row, err := u.decode(record)
		if err != nil {
			return err
		}
		copy(p.row[stored:], cloneRow(row[stored:]))
		if err := u.held.add(rowBytes(p.row[stored:])); err != nil {
			return err
		}
	}
	return nil
}

// evaluate calls take with the rows of the SELECT of DO UPDATE. Only one with subqueries needs a plan.
func (u *upsert) evaluate(ctx context.Context, update bound, take func([]codecs.Value) error) error {
	conflicts := func(yield func([]codecs.Value) bool) {
		// A later proposal never meets a row that has been updated. A plan gets all conflicts before it updates any.
		updated := map[string]bool{}
		for i := range u.proposals {
			p := &u.proposals[i]
			old, exists := u.present[p.key]
			if !exists || updated[p.key] {
				continue
			}
			if !yield(u.conflictRow(old, p.row, i)) {
				return
			}
			updated[p.key] = p.updated != nil
		}
	}
	simple := update.Simple()
	if simple == nil || simple.Table == nil {
		planned, err := u.bindUpdate(ctx, slices.Collect(conflicts))
		if err != nil {
			return err
		}
		return u.read(ctx, planned, take)
	}
	return u.project(ctx, update, simple, conflicts, take)
}

// conflictRow returns a row of sql.ConflictTable. Its parts are results of other SELECTs, in which the long numbers of
// jsonb may have become floats.
func (u *upsert) conflictRow(old, proposed []codecs.Value, number int) []codecs.Value {
	row := slices.Concat(old, proposed, []codecs.Value{codecs.IntValue(int64(number))})
	for i, c := range u.columns {
		if c.Type.Base == sqltype.JSONB {
			row[i], row[len(old)+i] = exact.Numbers(old[i]), exact.Numbers(proposed[i])
		}
	}
	return row
}

// apply adds the records.
func (u *upsert) apply() error {
	written := map[string]bool{}
	for _, p := range u.proposals {
		row := p.row
		_, exists := u.present[p.key]
		if exists || written[p.key] {
			row = p.updated
		}
		if written[p.key] && u.clause.Columns != nil {
			return errAffectedTwice(p.key)
		}
		if row == nil {
			continue
		}
		key, err := u.put(row)
		if exists {
			u.seen[p.key] = true
		} else if u.seen[p.key] { // an earlier row has moved away from the key, and takes its undeclared fields along
			u.oldKeys[p.key] = noOldKey
		}
		if err == nil && string(key) != p.key {
			err = u.rekey(row, p.key, string(key), written)
		}
		if err != nil {
			return err
		}
		written[string(key)] = true
	}
	return nil
}

// noOldKey is in writer.oldKeys for a new row. No record has this key, because it is not valid text.
const noOldKey = "\xff"

// rekey deletes the old key of a row to which DO UPDATE has given another one.
func (u *upsert) rekey(row []codecs.Value, from, to string, written map[string]bool) error {
	if _, exists := u.present[to]; exists || written[to] {
		_, record, _ := u.record(row) // put has just encoded it
		return errDuplicateKey(u.declared, record)
	}
	delete(u.present, from)
	return u.move(from, to)
}
