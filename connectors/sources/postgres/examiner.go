package postgres

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/log"
)

// A table or a partition gets a new data file in Postgres for one of these reasons:
//
//   - VACUUM FULL, CLUSTER, SET TABLESPACE and SET ACCESS METHOD keep the values.
//   - ALTER COLUMN TYPE and SET EXPRESSION compute other values, and write the column's row in pg_attribute.
//   - SET UNLOGGED keeps changes out of the WAL until SET LOGGED. No row of the catalogs shows it afterwards.
//   - TRUNCATE is in the stream, unless it names only a partition.

// maxSearchedRows is the number of rows that hasRow examines.
const maxSearchedRows = 10_000

// firstChange identifies the first transaction in the stream that changed a new or truncated partition.
type firstChange struct {
	Xid    uint32     `json:"xid"`
	Offset log.Offset `json:"offset"` // the end of the topic before that change
	// DescribedTwice means that the transaction had two Relation messages for the partition, as it does after a
	// TRUNCATE.
	DescribedTwice bool `json:"again,omitempty"`
}

func (p *partitions) note(oid uint32, m firstChange) {
	if p.FirstChanges == nil {
		p.FirstChanges = map[uint32]firstChange{}
	}
	p.FirstChanges[oid] = m
}

// examiner queries an altered table to find out which of its partitions may have other rows than the table's topic.
type examiner struct {
	*session
	progress *progress
}

// findSuspectPartitions returns the partitions of t whose rows may differ from the topic. If the whole table must be
// copied instead, it returns the reason. All transactions that o sees must have arrived in the replication stream.
func (ex *examiner) findSuspectPartitions(t *table, o catalog.Observed) (suspect region, reason string, err error) {
	d := &t.detail
	switch {
	case d.Truncated != 0 && !o.Snapshot.Sees(d.Truncated): // a later TRUNCATE has deleted all observed rows
		return suspect, "", nil
	case !d.Shape.Partitioned:
		if kept, err := ex.keptRows(t, o, o.OID); !kept {
			return suspect, "the table has been rewritten", err
		}
		return suspect, "", nil
	}
	was, now := d.Shape.Versions.Files, o.Versions.Files
	for oid, m := range d.Partitions.FirstChanges {
		if o.Snapshot.Sees(m.Xid) && was[oid].Node == 0 && now[oid].Node == 0 {
			return suspect, partitionsChanged, nil // attached and detached again, so its bound is unknown
		}
	}
	if suspect, err = ex.findRegion(t, o); !suspect.isUsable() || len(suspect.bounds) > 0 && d.Shape.isKeyless() {
		reason = partitionsChanged
	}
	return suspect, reason, err
}

// findRegion returns the bounds of the partitions that may differ from the topic. An unknown bound is "".
func (ex *examiner) findRegion(t *table, o catalog.Observed) (suspect region, err error) {
	parts, was, now := &t.detail.Partitions, t.detail.Shape.Versions.Files, o.Versions.Files
	parts.checkNames(t.detail.Shape)
	suspect.since = t.writer.Next()
	var unknown []uint32 // the suspect partitions whose present bounds have to be read
	for oid, f := range was {
		if f.Node == 0 {
			continue
		}
		if stayedAttached(f, now[oid]) {
			if kept, err := ex.keptRows(t, o, oid); err != nil {
				return suspect, err
			} else if kept {
				continue
			}
			// The bounds of a default partition may have changed, so include the old and the new ones.
			unknown, suspect.since = append(unknown, oid), 0
			if !o.Storage[oid].Default {
				continue
			}
		}
		suspect.add(parts.Bounds[oid])
		suspect.since = 0
	}
	for oid, f := range now {
		if f.Node == 0 || stayedAttached(was[oid], f) {
			continue
		}
		if streamed, err := ex.wasStreamed(t, o, oid); err != nil {
			return suspect, err
		} else if streamed {
			continue
		}
		unknown = append(unknown, oid)
		if m, changed := parts.FirstChanges[oid]; changed {
			suspect.since = min(suspect.since, m.Offset)
		} else if f.Node != oid { // an old shape may lack its changes in FirstChanges
			suspect.since = 0
		}
	}
	bounds, err := ex.readBounds(o, unknown)
	for _, oid := range unknown {
		if _, read := bounds[oid]; !read && stayedAttached(was[oid], now[oid]) && !o.Storage[oid].Default {
			bounds[oid] = parts.Bounds[oid]
		}
		suspect.add(bounds[oid])
	}
	return suspect, err
}

// stayedAttached reports whether a partition was attached to its table for the whole time between two observations.
func stayedAttached(was, now introspect.File) bool {
	return was.Attached != "" && was.Attached == now.Attached
}

// keptRows reports whether the table or partition oid still has the rows that the replication stream has delivered,
// even if it has a new data file. oid must exist both in t.detail.Shape and in o.
func (ex *examiner) keptRows(t *table, o catalog.Observed, oid uint32) (bool, error) {
	d, storage := &t.detail, o.Storage[oid]
	was, now := d.Shape.Versions.Files[oid], o.Versions.Files[oid]
	if was.Node == now.Node {
		return true, nil
	}
	sameColumns := d.Shape.Versions.Columns == o.Versions.Columns
	// If unaltered is true, ALTER TABLE has not changed any values, and SET UNLOGGED has not hidden any changes.
	unaltered := was.Toast != 0 && was.Toast == now.Toast || storage.Logged && sameColumns
	if d.Truncated == storage.Writer && (unaltered || was.Toast == now.Toast && sameColumns && storage.Truncated) {
		return ex.wasLoadedOnce(t, oid, d.Truncated)
	}
	if unaltered && !d.Shape.Partitioned && was.Node != 0 {
		return true, nil
	}
	// Any other rewrite sets the xmin of every row to its own ID, and TRUNCATE leaves no rows. So a single older row
	// rules out both.
	if d.Horizon == 0 {
		return false, nil
	}
	return ex.hasRow(t, oid, fmt.Sprintf("(xmin::text::bigint - %d) & 4294967295 >= "+
		"(SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint - %[1]d)", d.Horizon))
}

// wasStreamed reports whether the stream has delivered all changes of the new partition oid since it was created.
func (ex *examiner) wasStreamed(t *table, o catalog.Observed, oid uint32) (bool, error) {
	was, now := t.detail.Shape.Versions.Files, o.Versions.Files
	for p := oid; p != o.OID && !stayedAttached(was[p], now[p]); p = o.Storage[p].Parent {
		if _, known := was[p]; known || o.Storage[p].Creator == 0 {
			return false, nil
		}
	}
	if now[oid].Node != oid {
		return false, nil
	}
	return ex.wasLoadedOnce(t, oid, o.Storage[oid].Creator)
}

// wasLoadedOnce reports whether the rows that the transaction xid inserted into the partition oid survived that
// transaction. xid created the partition's data file, so it could truncate the file in place, without a trace in the
// catalogs. xid may be a subtransaction.
func (ex *examiner) wasLoadedOnce(t *table, oid, xid uint32) (bool, error) {
	m, changed := t.detail.Partitions.FirstChanges[oid]
	switch {
	case !changed || int32(xid-m.Xid) < 0:
		return true, nil
	case m.DescribedTwice:
		return false, nil
	}
	return ex.hasRow(t, oid, fmt.Sprintf("xmin IN ('%d', '%d')", xid, m.Xid))
}

// hasRow reports whether one of the first maxSearchedRows rows of the table or partition oid meets condition, which may
// use xmin. A partition is read through its root table, because the user may have no privileges on the partition
// itself.
func (ex *examiner) hasRow(t *table, oid uint32, condition string) (found bool, err error) {
	bound := t.detail.Partitions.Bounds[oid]
	if bound == "" && t.detail.Shape.Partitioned {
		bounds, err := ex.readBounds(t.seen, []uint32{oid})
		bound = bounds[oid]
		if err != nil {
			return false, err
		}
	}
	_, err = ex.probe(fmt.Sprintf(
		"SELECT FROM (SELECT xmin FROM %s WHERE tableoid = %d AND %s LIMIT %d) r WHERE %s LIMIT 1",
		t.seen.Name, oid, cmp.Or(bound, "true"), maxSearchedRows, condition), func([][]byte) { found = true })
	return found, err
}

// probe runs sql and calls visit for each row. The replication stream is blocked meanwhile, so the query has a short
// timeout. ok is false if it times out or Postgres rejects it.
func (ex *examiner) probe(sql string, visit func(row [][]byte)) (ok bool, err error) {
	const canceled = "57014"
	err = ex.control.Use(ex.ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		limit := max(1, ex.control.Timeout.Milliseconds()/10)
		results := conn.Exec(ctx, fmt.Sprintf("SET LOCAL statement_timeout = %d; %s", limit, sql))
		for results.NextResult() {
			for rows := results.ResultReader(); rows.NextRow(); {
				visit(rows.Values())
			}
		}
		return results.Close()
	})
	if pgerror.IsStatementError(err) || pgerror.SQLState(err) == canceled {
		ex.Logger.Info("a table cannot be examined", "error", err)
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("examine a table that has been altered: %w", err)
	}
	return true, nil
}
