package change

import (
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/catalogue"
)

// editInPlace returns the catalogue entry of q after an edit to the spec in text. ok is false if q has to be computed
// again instead, because its state does not fit, or because the edit is neither exact nor requested with FromNow.
// isValid means that a new query could have the spec.
func (c *cascade) editInPlace(q *catalogue.Query, text []byte, isValid bool) (e catalogue.Entry, ok bool, err error) {
	var readers bus.Txn
	edited, compatible, err := c.planEdit(q, text, &readers)
	switch {
	case !compatible && c.change.FromNow && err == nil:
		c.warn(fmt.Sprintf("the change cannot be applied to new records only, so %q is recomputed", q.Name))
		return e, false, nil
	case !compatible || err != nil:
		return e, false, err
	}
	isRead, err := c.isRead(q)
	if err != nil || !c.change.FromNow && !edited.isExact(isRead) {
		c.rootEditable = true
		return e, false, err
	}
	// A paused query would write its groups again only when it is resumed, but it can be replaced at once.
	// Inherited values are not those of a fresh run.
	prefersReplace := q.Paused && edited.RewriteEdit > q.RewriteEdit || q.Inherited != ""
	if prefersReplace && !c.change.FromNow && isValid && c.replacesWithoutLoss(q, text) {
		return e, false, nil
	}
	if !c.dryRun {
		if err := edited.pinSinkSchema(c.ctx, q); err != nil {
			return e, false, err
		}
	}
	next := q.WithEntry(edited.Entry)
	c.rootChanges, c.pendingEdit = edited.changes, c.newPendingEdit(q, next)
	c.txn.Puts = append(c.txn.Puts, readers.Puts...)
	c.result.Warnings = slices.Concat(c.result.Warnings, oldRowsWarning(q, next), retypedRowsWarning(q, next),
		edited.warnings)
	return edited.Entry, true, nil
}

// replacesWithoutLoss reports whether a version with the spec in text can replace q, and loses or repeats no row.
func (c *cascade) replacesWithoutLoss(q *catalogue.Query, text []byte) bool {
	trial := *c
	trial.result = Redefined{}
	_, err := trial.recompute(q, text, c.rootPlan)
	return err == nil && trial.result.Method == ByReplace && len(trial.rootLosses) == 0
}

// isRead reports whether all rows of q have to follow from its newest spec, even if it has no view. That is so if other
// queries read them, and for a materialized view, which SELECT reads.
func (c *cascade) isRead(q *catalogue.Query) (bool, error) {
	readers, err := c.catalogue.Readers(q.Name)
	return len(readers) > 0 || q.Parsed.Statement != nil, err
}

// planEdit returns the catalogue entry that q would have after an in-place edit to the spec in text. It adds the
// updated entries of the downstream queries to t. The boolean result is false if q or a dependent is incompatible with
// the edit and needs a rebuild.
func (c *cascade) planEdit(
	q *catalogue.Query, text []byte, t *bus.Txn,
) (e editedEntry, compatible bool, err error) {
	e.Entry = q.Entry
	if c.compiler.tables.Outdated(q) != "" {
		return e, false, nil
	}
	if err = c.edit(c.ctx, q, &e, text); err == nil {
		e.narrowsReaders, err = c.readerGuard.editReaders(c.ctx, t, q.WithEntry(e.Entry))
	}
	if err == nil {
		compatible, err = c.editSuitsDependents(q, q.WithEntry(e.Entry))
	}
	// These errors only mean that an edit is impossible, for example because the new spec does not match the schemas
	// stored with q. A rebuild may still work.
	if fault.KindOf(err) == fault.Invalid {
		c.editRefusal = err
	}
	if err != nil && !fault.Retryable(err) && c.ctx.Err() == nil {
		return e, false, nil
	}
	return e, compatible, err
}

// editSuitsDependents reports whether the views and queries whose SQL refers to q stay correct after an edit of q. An
// edit does not resolve their column references again. So if q has such dependents, the names and types of its columns
// must stay the same.
func (c *cascade) editSuitsDependents(q, edited *catalogue.Query) (bool, error) {
	views, err := c.compiler.tables.ViewsMentioning(q.Name)
	if err != nil || views == nil && c.dependencies.QueriesNaming(q.Name) == nil {
		return err == nil, err
	}
	before, _, err := describe(c.ctx, c.catalogue, q)
	if err != nil {
		return false, err
	}
	after, _, err := describe(c.ctx, c.catalogue, edited)
	if err != nil {
		return false, err
	}
	sameColumn := func(a, b sqltable.Column) bool { return a.Name == b.Name && a.Type == b.Type }
	return slices.EqualFunc(sqltable.OfResults(sqltable.Query, before).Columns,
		sqltable.OfResults(sqltable.Query, after).Columns, sameColumn), nil
}
