package statements

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
)

// explainEmptyViews adds a notice for each materialized view among some tables that has never had a row. It has to be
// called after the tables have been read, so that it cannot contradict the answer.
func (e *execution) explainEmptyViews(ctx context.Context, tables []snapshot.Table, notices *snapshot.Notices) {
	for _, t := range tables {
		if e.writes || t.Kind != sqltable.Query || e.queries.Snapshots.HasWritten(t.Writer) {
			continue
		}
		// A notice that the view is stale, paused or behind has the cause already.
		view := fmt.Sprintf("view %q ", t.Writer.Name)
		hasCause := func(text string) bool {
			return strings.HasPrefix(text, view) && !strings.HasPrefix(text, view+"has left out")
		}
		if slices.ContainsFunc(*notices, hasCause) {
			continue
		}
		if why := e.queries.Status.WhyNoRows(ctx, t.Writer.Name); why != nil {
			*notices = append(*notices, view+"is empty: "+why.Message+"; "+why.Advice)
		}
	}
}
