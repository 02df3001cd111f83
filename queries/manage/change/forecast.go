package change

import (
	"context"

	"leat/log/bus"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/overlay"
)

// forecast simulates the catalogue as it will be after a change and the resulting rebuilds. It is only in memory, and
// belongs to one goroutine.
type forecast struct {
	*compiler
	changes *overlay.Documents
}

// forecast returns a new in-memory simulation of the catalogue, initially equal to the real one.
func (c *compiler) forecast() *forecast {
	changes, own := overlay.NewDocuments(c.docs), *c
	own.catalogue = c.catalogue.Over(changes)
	own.tables = c.tables.Over(changes, own.catalogue)
	return &forecast{&own, changes}
}

// apply applies transaction t to the simulated catalogue.
func (f *forecast) apply(ctx context.Context, t bus.Txn) error {
	t.Shard = bus.MetaShard
	_, err := f.changes.Transact(ctx, t)
	return err
}

// switchTo makes v the current version of q in the simulated catalogue.
func (f *forecast) switchTo(ctx context.Context, q *catalogue.Query, v catalogue.Version) error {
	var t bus.Txn
	e := q.Entry
	e.Version, e.Rebuild = v, nil
	if err := catalogue.Put(&t, e); err != nil {
		return err
	}
	return f.apply(ctx, t)
}
