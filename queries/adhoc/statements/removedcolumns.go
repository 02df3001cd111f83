package statements

import (
	"context"
	"fmt"

	"leat/queries/spec/sqltable"
	"leat/queries/sql/scalar"
)

// warnOfRemovedColumns warns if next no longer reads fields that the records of a table may have. Unlike ALTER TABLE,
// a file does not say whether its author meant to drop a column or to rename it.
func (e *execution) warnOfRemovedColumns(ctx context.Context, present, next *sqltable.Definition) error {
	removed, added := present.StoredColumnsMissingIn(next), next.StoredColumnsMissingIn(present)
	if removed == nil || next.Columns == nil || next.HasLines() { // lines have no field names
		return nil
	}
	if hasRecords, err := e.hasRecords(ctx, present.Topic); !hasRecords {
		return err
	}
	text := fmt.Sprintf("the stored values of %s can no longer be read", listed(removed))
	if present.Key != nil {
		text += ", and the next UPDATE of a row erases them"
	}
	if len(added) == 0 {
		e.warn(text + "; restore the definition to get them back")
		return nil
	}
	from, to := "old", "new"
	if len(removed) == 1 && len(added) == 1 {
		from, to = scalar.QuoteName(removed[0]), scalar.QuoteName(added[0])
	}
	remedy := fmt.Sprintf("select coalesce(%s, %s)", to, from)
	if present.Key != nil {
		remedy = fmt.Sprintf("run UPDATE %s SET %s = %s before you remove one", sqltable.QuoteTable(present.Name), to, from)
	}
	e.warn(fmt.Sprintf("%s; they are not moved to %s. To rename a column, declare both names, and %s", text,
		listed(added), remedy))
	return nil
}
