package cdc

import (
	"context"
	"fmt"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/source"
)

func pausedWarning(name string) string {
	return fmt.Sprintf("while source %q is paused, the database retains its log (WAL), which can fill its disk: resume "+
		"the source soon, or delete it", name)
}

func deletingWarning(e *source.Entry) string {
	if e.Deletion.Abandon {
		return "the slot stays in the database and retains its log (WAL) until you drop it with the SQL in drop_sql"
	}
	return "the deletion continues until the database has released the slot. To give up, run " +
		howto.AbandonSource.For(e.Spec.Name) + ", and drop the slot with the SQL in drop_sql if the database still exists"
}

func (d *driver) Paused(_ context.Context, e *source.Entry) string { return pausedWarning(e.Spec.Name) }

// Drop releases the slot of a source.
func (d *driver) Drop(ctx context.Context, e *source.Entry) error {
	s, err := d.source(ctx, entryOf(e))
	if err != nil {
		return err
	}
	if err = d.host.CheckConnection(&e.Spec); err == nil {
		err = d.db.Drop(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("the slot could not be dropped: %w", err)
	}
	return nil
}

func (d *driver) Remains(e *source.Entry) (warning, dropSQL string) {
	if restored, err := d.host.Docs.Doc(bus.MetaShard, bus.RestoredKey); err == nil {
		dropSQL = d.db.DropSQL(entryOf(e).source(restored.Version))
	}
	return deletingWarning(e), dropSQL
}
