package statements

import (
	"context"
	"fmt"

	"leat/internal/loss"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/scalar"
)

// checkRemovedColumns refuses a declaration that no longer reads columns which have values. Unlike ALTER TABLE, a file
// does not say whether its author meant to drop a column or to rename it.
func (e *execution) checkRemovedColumns(ctx context.Context, present, next *sqltable.Definition) error {
	removed, added := present.StoredColumnsMissingIn(next), next.StoredColumnsMissingIn(present)
	if removed == nil || next.HasLines() { // lines have no field names
		return nil
	}
	before, err := e.queries.SQL.Resolve(ctx, sqltable.Request{Name: present.Name})
	if err != nil {
		return err
	}
	filled, err := e.readColumns(ctx, before, removed)
	if isAboutRow(err) { // a value that cannot be read is still a value
		filled = removed
	} else if err != nil || filled == nil {
		return err
	}
	table, from := sqltable.QuoteTable(present.Name), scalar.QuoteName(filled[0])
	lost := fmt.Sprintf("the stored values of %s can no longer be read", listed(filled))
	remedy := fmt.Sprintf("to drop a column, first run ALTER TABLE %s DROP COLUMN %s", table, from)
	if added != nil {
		to := "NEW"
		if len(added) == 1 && len(removed) == 1 {
			to = scalar.QuoteName(added[0])
		}
		lost += ", and are not moved to " + listed(added)
		remedy = fmt.Sprintf("to rename a column, declare both names, and select coalesce(%s, %s)", to, from)
		if present.Key != nil {
			remedy = fmt.Sprintf("to rename a column, first apply a file with both names, and run "+
				"UPDATE %[1]s SET %[2]s = %[3]s; ALTER TABLE %[1]s DROP COLUMN %[3]s", table, to, from)
		}
	}
	warnings, err := loss.Check(ctx, loss.Damage{
		Action: fmt.Sprintf("changing table %q", present.Name), Losses: []string{lost}, Remedy: remedy,
	})
	e.warn(warnings...)
	return err
}
