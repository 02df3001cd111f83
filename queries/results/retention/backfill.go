package retention

import (
	"context"
	"fmt"
	"math"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// A version that takes over from another one begins its logs with a backfill, which the results do not show.
//
//   - The current version keeps its backfill as a fresh run would keep these rows: within the retention, which applies
//     to its log alone. So a SELECT or a reader that comes later gets what a fresh run gives.
//   - A backfill does not count against the bytes that earlier versions may keep, and no sink holds it that passes
//     over it.
//   - A replaced version loses its backfill when it is settled, see settle.go.

// trimUnused trims the backfills of the settled versions of q, in the logs that also have visible rows.
func (t *Trimmer) trimUnused(ctx context.Context, q *catalogue.Query) error {
	for _, v := range q.Earlier {
		for _, of := range boundedLogs() {
			before := v.UnusedBefore(of)
			if before == 0 || !v.HasLog(of) || !t.leadsVersion(v) {
				continue
			}
			if err := t.trim(ctx, v, of, before); err != nil && fault.KindOf(err) != fault.NotFound {
				return fmt.Errorf("trim the recomputed %s of query %q: %w", of, q.Name, err)
			}
		}
	}
	return nil
}

// visibleBytes returns the size of the rows in a log of v that are not its backfill. p describes that log.
func (t *Trimmer) visibleBytes(v *catalogue.Query, of output.Log, p bus.Partition) (int64, error) {
	if v.Handover == nil {
		return p.Bytes, nil
	}
	saved, err := v.Bounds(t.Docs)
	from := max(p.First, v.BackfillEnd(&saved, of))
	switch {
	case err != nil || from >= p.Next:
		return 0, err
	case !t.leadsVersion(v): // this node may have no replica, so the rows are taken to be of one size
		return int64(float64(p.Bytes) * float64(p.Next-from) / float64(p.Next-p.First)), nil
	}
	return t.Storage.BytesFrom(of.Topic(v.ID), 0, from)
}

// limitOf returns the retention of a log of v, given what later versions have left of the query's. ok is false if the
// log must not be trimmed.
func (t *Trimmer) limitOf(
	v *catalogue.Query, of output.Log, left bus.Retention, p bus.Partition,
) (_ bus.Retention, ok bool) {
	if v.Role != catalogue.Building || v.Handover == nil {
		return left, true
	}
	// A backfill is written at once, so a limit of age does not bound it. It gets half of the room on the disk.
	onlyAge := left.TTLMs > 0 && left.MaxBytes <= 0 && v.Parsed != nil && !v.Parsed.Rows.HasView()
	if spare := t.Storage.Spare(); onlyAge && spare < math.MaxInt64/2 {
		left.MaxBytes = max(1, (spare+p.Bytes)/2)
	}
	return left, of == output.Results // the late rows and dead letters are compared with those of the predecessor
}
