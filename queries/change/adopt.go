package change

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/spec"
)

// errStateMismatch refuses to adopt a change.
var errStateMismatch = fault.New(fault.Unprocessable, codeIncompatible, "its state or its sink does not fit the change")

// adoptTables lets the newest version of a query and its readers continue with their state after a change of its
// tables. old is its plan. If they cannot, the error is one for which isRefusal holds.
func (tf *tableFollower) adoptTables(
	ctx context.Context, q *catalogue.Query, old *plan.Plan, present spec.PinnedTables,
) error {
	v := newest(q)
	next := v.Version
	next.Tables = old.AdoptedTables(present)
	if v.SQL != nil {
		var err error
		if next.SQL, err = tf.compiler.widenedPins(ctx, &next); err != nil {
			return err
		}
		next.SQL = next.SQL.WithLabels(old.PresentLabels(present))
	}
	p, err := tf.catalogue.Compile(ctx, q.WithVersion(next, v.Role))
	if err != nil {
		return err
	}
	if !tf.compiler.continuesWidened(p, old) || p.ChangeOfTables(present, false).Effect != tablechange.Unaffected {
		return errStateMismatch
	}
	return tf.catalogue.Change(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		now, err := tf.catalogue.Find(q.Name)
		if err != nil || now.Revision != q.Revision { // the change of the catalogue leads to another call
			return true, nil
		}
		e := now.Entry
		e.Resumes++
		if v.Role == catalogue.Building {
			e.Rebuild = &next
		} else {
			e.Version = next
		}
		if err := tf.readerGuard.editReaders(ctx, t, q.WithVersion(next, v.Role)); err != nil {
			return true, err
		}
		return false, catalogue.Put(t, e)
	})
}

// whyNotAdopted returns the reason in a refusal of adoptTables.
func whyNotAdopted(refusal error) string {
	f := fault.As(refusal)
	if readers, _ := f.Detail["readers"].([]string); len(readers) > 0 {
		return fmt.Sprintf("query %q, which depends on its results, does not fit the change", readers[0])
	}
	return f.Message
}
