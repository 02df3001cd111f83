package view

import (
	"context"

	"leat/internal/fault"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// rewritten returns a query when its view has no rows from before its last edit, see checkpoint.Rewrite. It does not
// wait for a query that is paused or has failed.
func (v *Views) rewritten(ctx context.Context, name string) (*catalogue.Query, error) {
	for docs := v.config.Docs; ; {
		redefined := v.config.Catalogue.Changed()
		q, err := v.config.Catalogue.Readable(name)
		if err != nil || q.RewriteEdit == 0 || q.Paused {
			return q, err
		}
		progressed := docs.DocsChanged(q.Shard)
		saved, _, err := checkpoint.Load(docs, q.Shard, q.ID)
		if err != nil || saved.HasRewritten(q.RewriteEdit) || storedfailure.Exists(docs, q) {
			return q, err
		}
		select {
		case <-redefined:
		case <-progressed:
		case <-ctx.Done():
			return nil, fault.New(fault.Unavailable, codeBehind,
				"query %q is still writing its rows again after an edit; try again", name)
		}
	}
}
