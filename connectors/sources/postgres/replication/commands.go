package replication

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsql"
)

// FailoverVersion is the first major version of Postgres whose slots can be synchronized to standbys.
const FailoverVersion = 17

// The commands in this file can be used only before Stream.Start.

// IdentifySystem returns the system identifier, the timeline and the end of the WAL.
func (s *Stream) IdentifySystem(ctx context.Context) (pglogrepl.IdentifySystemResult, error) {
	system, err := pglogrepl.IdentifySystem(ctx, s.conn)
	if err != nil {
		return system, fmt.Errorf("identify the server: %w", err)
	}
	return system, nil
}

// TimelineEnd returns the WAL position at which oldTimeline ended, according to the history of currentTimeline. It
// returns 0 if oldTimeline is not in that history, or if the server cannot supply the history.
func (s *Stream) TimelineEnd(ctx context.Context, currentTimeline, oldTimeline int32) (pglogrepl.LSN, error) {
	history, err := pglogrepl.TimelineHistory(ctx, s.conn, currentTimeline)
	if err != nil && !pgerror.IsStatementError(err) && pgerror.SQLState(err) != pgerror.UndefinedFile {
		return 0, fmt.Errorf("read the history of timeline %d: %w", currentTimeline, err)
	}
	for line := range strings.Lines(string(history.Content)) {
		if fields := strings.Fields(line); len(fields) >= 2 && pgsql.ParseInt(fields[0]) == int64(oldTimeline) {
			return pgsql.ParseLSN(fields[1]), nil
		}
	}
	return 0, nil
}

// CreateSlot creates a logical slot, and returns the position at which it begins. Postgres first waits for all open
// transactions.
func (s *Stream) CreateSlot(ctx context.Context, name string) (pglogrepl.LSN, error) {
	options := pglogrepl.CreateReplicationSlotOptions{SnapshotAction: "NOEXPORT_SNAPSHOT"}
	if introspect.MajorVersion(s.conn) >= FailoverVersion {
		options.SnapshotAction = "(SNAPSHOT 'nothing', FAILOVER)"
	}
	created, err := pglogrepl.CreateReplicationSlot(ctx, s.conn, name, "pgoutput", options)
	if err != nil {
		return 0, fmt.Errorf("create the slot %s: %w", name, err)
	}
	return pgsql.ParseLSN(created.ConsistentPoint), nil
}

// PID returns the ID of the server process of the connection.
func (s *Stream) PID() uint32 { return s.conn.PID() }
