package change

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// errStateMismatch says that a query cannot keep its state after a change of its source tables.
var errStateMismatch = fault.New(fault.Unprocessable, codeIncompatible, "its state or its sink is incompatible with "+
	"the change")

// adoptTables updates the newest version of q to the current definitions of its source tables, without a rebuild. old
// is the plan of that version before the update. Both q and its downstream queries must be able to keep their state.
// Otherwise adoptTables returns a permanent error (see isRefusal).
func (rb *rebuilder) adoptTables(
	ctx context.Context, q *catalogue.Query, old *plan.Plan, present spec.PinnedTables,
) error {
	v := newest(q)
	next := v.Version
	next.Tables = old.AdoptedTables(present)
	if v.SQL != nil {
		var err error
		if next.SQL, err = rb.compiler.widenedTableDefs(ctx, &next); err != nil {
			return err
		}
		next.SQL = next.SQL.WithLabels(old.PresentLabels(present))
	}
	p, err := rb.catalogue.Compile(ctx, q.WithVersion(next, v.Role))
	if err != nil {
		return err
	}
	if !p.ContinuesWidened(old) || p.ChangeOfTables(present, false).Effect != tablechange.Unaffected {
		return errStateMismatch
	}
	return rb.catalogue.ChangeUnmodified(ctx, q, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		e := q.Entry
		e.Resumes++
		if v.Role == catalogue.Building {
			e.Rebuild = &next
		} else {
			e.Version = next
		}
		if _, err := rb.readerGuard.editReaders(ctx, t, q.WithVersion(next, v.Role)); err != nil {
			return true, err
		}
		return false, catalogue.Put(t, e)
	})
}

// whyNotAdopted explains to the user why a query cannot keep its state. refusal is the error from adoptTables.
func whyNotAdopted(refusal error) string {
	f := fault.As(refusal)
	if readers, _ := f.Detail["readers"].([]string); len(readers) > 0 {
		return fmt.Sprintf("query %q, which depends on its results, is incompatible with the change", readers[0])
	}
	return f.Message
}
