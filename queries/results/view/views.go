// Package view answers with the latest row of each group in the results of a query.
//
// The replicated logs are the truth: the result log, and the Copy of the rows that have been trimmed from it. A node
// applies them to a table, which is sorted by group and has an index for each order in use. Reads bring the table up to
// date and then use a snapshot of it. The tables of small logs are in memory. Those of large logs share one store on
// the node's disk, and follow their logs in the background. Any table may be dropped at any time.
package view

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// The memory for views is a quarter of that for the state of queries, within these limits.
const (
	minViewBytes = 64 << 20
	maxViewBytes = 1 << 30
)

// maxRunBytes limits Views.runBytes, because other requests for a view wait for a run.
const maxRunBytes = 64 << 20

// Config has what Views need.
type Config struct {
	supervisor.Node
	Catalogue *catalogue.Catalogue
	Topics    bus.Topics
	Docs      bus.Documents
	Folder    localstore.Folder // nil if all views have to fit in memory
	// HasReplica reports whether this node has a replica of a partition; nil if it has one of each.
	HasReplica func(topic string, partition int32) bool
	// Watch is called whenever a subscriber waits for changes of a query. It may be nil.
	Watch func(ctx context.Context, q *catalogue.Query)
	// StateBytes is the limit for the state of all queries on the node; 0 if there is none.
	StateBytes int64
	// Memory counts the tables in memory, and the batches of all tables. It may be nil.
	Memory *memory.Pool
	// Caches counts decoded documents. It may be nil.
	Caches *memory.Pool
}

// Views answers requests for the views of all queries. It is safe for concurrent use.
type Views struct {
	config  Config
	tables  tables
	decoded decodedDocs
	growth  growth
	// longRun is held for a run of runBytes, so that only one is in memory. Others have batchBytes meanwhile.
	longRun sync.Mutex
	// These are smaller in tests.
	largeBytes int64 // size of the logs from which a view is kept on disk
	batchBytes int   // size of the rows that are written to a table at once
	runBytes   int   // size of the rows that are added to a new index on disk at once, see table.buildIndex
	planGroups int   // number of groups at which a table stops reading ahead, see table.plan
}

// New returns the views of the queries in a catalogue.
func New(c Config) *Views {
	most := int64(maxViewBytes / 4)
	if c.StateBytes > 0 {
		most = min(max(c.StateBytes/4, minViewBytes), maxViewBytes)
	}
	v := &Views{
		config: c, tables: tables{folder: c.Folder, clock: c.Clock, memory: most, all: map[tableName]*table{}},
		largeBytes: 8 << 20, batchBytes: 4 << 20, runBytes: int(min(most/4, maxRunBytes)), planGroups: int(most / 128),
	}
	v.decoded.wholes.CountIn(c.Caches)
	v.decoded.copies.CountIn(c.Caches)
	c.Memory.Track(v.tables.memoryBytes)
	c.Memory.OnPressure(v.tables.shrink)
	return v
}

// Forget drops the tables of a version of a query. It reports whether there were any.
func (v *Views) Forget(ctx context.Context, id string) bool {
	return v.tables.dropIf(ctx, func(t *table) bool { return t.name.ID == id })
}

// View returns the last row of a group, or of a group in the window that starts at windowStart,
// in epoch ms. keys are the texts of the group_by values in their order (see keyValues); there
// are none for a query that aggregates without group_by.
//
// Errors are faults: NotFound "unknown_query"; NotFound "not_found" if there is no such row;
// Unprocessable "not_grouped" for a query without groups; Invalid "invalid_parameter" for a wrong
// number of keys; Unavailable "view_behind" if ctx ended before the log was read, or if there is no room for the
// view; and those of the log.
func (v *Views) View(ctx context.Context, name string, keys []string, windowStart *int64) (json.RawMessage, error) {
	q, err := v.rewritten(ctx, name)
	if err != nil {
		return nil, err
	}
	var row []byte
	var empty bool
	groups, err := groupsFor(q.Parsed, keys, nil, windowStart != nil)
	switch {
	case err == nil:
		row, empty, err = v.find(ctx, q, groups, windowStart)
		if err == nil && row == nil {
			row, err = v.findInOtherNotations(ctx, q, keys, windowStart, len(groups))
		}
	case windowStart == nil && isPartialKey(q.Parsed.Identity(), len(keys)):
		row, empty, err = v.findByPartialKey(ctx, q, keys)
	default:
		return nil, err
	}
	switch {
	case err != nil && !hasNoLog(err):
		return nil, fmt.Errorf("view of query %q: %w", name, err)
	case err != nil || row == nil && empty:
		return nil, fault.New(fault.NotFound, "not_found", "query %q %w", name, ErrEmpty)
	case row == nil && len(keys) == 0:
		return nil, fault.New(fault.NotFound, "not_found", "query %q has no row for that window", name)
	case row == nil:
		return nil, fault.New(fault.NotFound, "not_found", "query %q has no row for that key yet", name)
	}
	return output.Readable(row), nil
}

// findInOtherNotations is for a key that has no row as it is written. tried is the number of groups that View has
// looked for.
func (v *Views) findInOtherNotations(
	ctx context.Context, q *catalogue.Query, keys []string, window *int64, tried int,
) ([]byte, error) {
	types, err := v.keyTypes(ctx, q)
	if err != nil {
		return nil, err
	}
	groups, err := groupsFor(q.Parsed, keys, types, window != nil)
	if err != nil || len(groups) == tried {
		return nil, err
	}
	row, _, err := v.find(ctx, q, groups, window)
	return row, err
}

// find returns the row of the first of the groups that has one, or nil. empty says that the view has no rows.
func (v *Views) find(
	ctx context.Context, q *catalogue.Query, groups [][]byte, window *int64,
) (row []byte, empty bool, err error) {
	for i := range groups {
		groups[i] = shortGroup(groups[i])
	}
	err = v.read(ctx, q, func(l *logs) error {
		rows, err := v.open(ctx, l, request{})
		if err != nil {
			return err
		}
		row = nil
		for i, group := range groups {
			r, found := rows.latest(group)
			if found && (window == nil || i == 0 && r.start == *window) {
				row = bytes.Clone(r.row)
				break
			}
		}
		if row == nil && window != nil {
			row, err = l.inWindow(*window, rows).find(ctx, groups)
		}
		empty = row == nil && rows.isEmpty()
		return cmp.Or(rows.Close(), err)
	})
	return row, empty, err
}

// ErrEmpty is wrapped in the error of View if the view has no row for any key.
var ErrEmpty = errors.New("has no rows in its view")

// hasNoLog reports whether an error means that the result log is not open yet, or has just been deleted.
func hasNoLog(err error) bool {
	return fault.CodeOf(err) == spec.CodeUnknownTopic
}

const codeBehind = "view_behind"

func errBehind(rows log.Offset) error {
	return fault.New(fault.Unavailable, codeBehind, "the view is still catching up with the query (%d rows left); try "+
		"again",
		rows)
}

// ErrNoKey is wrapped in the error of View if the rows of the query have keys and none is given.
var ErrNoKey = errors.New("no key is given")

// viewable checks whether the query has a view with this number of keys, and with windows if window is true.
func viewable(q *plan.Query, keys int, window bool) error {
	if !q.Rows.HasView() {
		return fault.New(fault.Unprocessable, "not_grouped",
			"query %q has no view, because it has no groups; read its results instead", q.Name)
	}
	fields := len(q.Identity())
	names := make([]string, fields)
	for i, field := range q.Identity() {
		names[i] = field.Name
	}
	if keys == 0 && fields > 0 {
		return fault.New(fault.Invalid, "invalid_parameter", "query %q groups by %s, and %w", q.Name,
			strings.Join(names, ", "), ErrNoKey).With("parameter", "key").With("group_by", names)
	}
	if keys != fields {
		f := fault.New(fault.Invalid, "invalid_parameter", `query %q has no "group_by", so its view takes no key`, q.Name)
		if fields > 0 {
			f = fault.New(fault.Invalid, "invalid_parameter",
				"query %q groups by %s: give one key parameter for each field, in this order (got %d)", q.Name,
				strings.Join(names, ", "), keys)
		}
		return f.With("parameter", "key").With("group_by", names)
	}
	if window && !q.Rows.Windowed {
		return fault.New(fault.Invalid, "invalid_parameter", "query %q has no windows", q.Name).
			With("parameter", "window_start")
	}
	return nil
}
