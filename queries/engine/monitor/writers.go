package monitor

import (
	"context"
	"slices"

	"leat/queries/plan"
	"leat/queries/stored/catalogue"
)

// WritersByEventTime returns the plans of the direct and indirect upstream queries whose watermark p waits for, and
// that need a record in each partition to advance it. It omits queries with waiting steps of their own, because they
// get their own advice.
func WritersByEventTime(ctx context.Context, queries *catalogue.Catalogue, p *plan.Plan) (list []*plan.Plan) {
	if waits, _ := p.Waits(); !waits {
		return nil
	}
	seen := map[string]bool{}
	for pending := slices.Clone(p.Sources); len(pending) > 0; pending = pending[1:] {
		w := pending[0].Writer
		if w == nil || w.Table || pending[0].Apart || seen[w.Name] {
			continue
		}
		seen[w.Name] = true
		q, err := queries.Find(w.Name)
		if err != nil {
			continue
		}
		writer, err := queries.Compile(ctx, q)
		if err != nil { // its own status says so
			continue
		}
		if waits, _ := writer.Waits(); waits {
			continue
		}
		pending = append(pending, writer.Sources...)
		if slices.ContainsFunc(writer.Sources, func(s plan.Source) bool { return s.NeedsEachPartition() }) {
			list = append(list, writer)
		}
	}
	return list
}
