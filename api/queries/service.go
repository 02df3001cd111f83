package queries

import (
	"context"
	"encoding/json"

	"leat/internal/memory"
	"leat/log"
	"leat/queries/adhoc/browse"
	"leat/queries/engine/monitor"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/manage/preview"
	"leat/queries/manage/status"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/results/view"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
)

// Service has the parts of a manage.Manager that the API calls. They are interfaces so that tests of the API can script
// their answers. Every method is safe for concurrent use; errors are faults: NotFound "unknown_query" if there is no
// such query, Conflict "query_exists", and "invalid_query" for an invalid spec, with the members pointer, line, column
// and problems.
type Service struct {
	Changes      Changes
	Status       Statuses
	Logs         Logs
	Views        Views
	Previews     Previews
	Dependencies Dependencies
	Snapshots    Snapshots
	Tables       Tables
	SinkKinds    sink.Kinds // the kinds of sinks that specs may name
}

// ServiceOf returns the parts of m.
func ServiceOf(m *manage.Manager) *Service {
	return &Service{
		Changes: m.Changes, Status: m.Status, Logs: m.Logs, Views: m.Views, Previews: m.Previews,
		Dependencies: m.Dependencies, Snapshots: m.Snapshots, Tables: m.Tables, SinkKinds: m.SinkKinds(),
	}
}

// Changes creates, changes and deletes queries, see change.Service.
type Changes interface {
	// Create creates a query from the JSON text of a spec, which may have comments. It does not keep body. existing is
	// true if the same spec already existed.
	Create(ctx context.Context, body []byte) (name string, warnings spec.Warnings, existing bool, err error)
	// Change gives an existing query a spec; NotFound "unknown_query" if there is none.
	Change(ctx context.Context, how change.Method, body []byte) (change.Changed, error)
	// AwaitReplacement waits until a replacement has taken over or is refused, or until ctx ends.
	AwaitReplacement(ctx context.Context, name string) (rebuilding bool, err error)
	// ReplacementWarnings returns what a replacement has found out about late rows and dead letters, once it is complete.
	ReplacementWarnings(name string) spec.Warnings
	// Assess is the dry run of Change.
	Assess(ctx context.Context, how change.Method, body []byte) (change.Assessment, spec.Warnings, error)
	// BrokenViews returns a warning for each view of SQL that an edit or the deletion of a query has broken.
	BrokenViews(ctx context.Context, query string) spec.Warnings
	// AwaitBegin waits until a query that starts at the latest record has stored where it begins, or returns a warning.
	AwaitBegin(ctx context.Context, name string) spec.Warnings
	// Validate returns the errors that Create would return, but stores nothing.
	Validate(ctx context.Context, body []byte) (spec.Warnings, error)
	// Delete waits up to change.DrainTime for the sinks of the query.
	Delete(ctx context.Context, name string) error
	// These three return the error of loss.Check if the change would break something.
	CheckTopicGrowth(ctx context.Context, topic string) error
	CheckTopicDeletion(ctx context.Context, topics ...string) error
	CheckSchemaDeletion(ctx context.Context, subject string, ids []int) error
	// Pause and Resume do nothing if the query is already paused or running. Restart starts the query from the
	// beginning, with empty results, unless loss.Check refuses that.
	Pause(ctx context.Context, name string) error
	Resume(ctx context.Context, name string) error
	Restart(ctx context.Context, name string) error
	// Retry makes the sink write the rows that its target has refused once more.
	Retry(ctx context.Context, name string) (change.Retried, error)
	// ResumeWarnings returns a warning if Resume would leave a failed query as it is.
	ResumeWarnings(name string) spec.Warnings
	// RestartWarnings returns a warning for each sink that would lose keys for good if the query were restarted now.
	RestartWarnings(ctx context.Context, name string) spec.Warnings
}

// Statuses reports on queries, see status.Reader.
type Statuses interface {
	Get(ctx context.Context, name string) (status.Status, error)
	List(ctx context.Context) []status.Status // sorted by name
	// History returns samples of the last hour, oldest first.
	History(name string) ([]status.Sample, error)
	// Plan returns the query plan in the format json, text or mermaid, or the type of its rows for "types".
	Plan(ctx context.Context, name, format string) ([]byte, error)
	// WhyNoRows explains why the results have no next row; nil if there is nothing to say.
	WhyNoRows(ctx context.Context, name string) *monitor.Wait
	// Stale says how old the result is, and why; nil if it is fresh. It is cheap enough for every read of a view.
	Stale(name string) *monitor.Stale
}

// Logs reads the results, late rows and dead letters of queries, see fetch.Fetcher.
type Logs interface {
	// Rows returns at most limit results, late rows or dead letters from offset on, and none if offset is at or past the
	// end. It returns fewer if the rows are large, or if meter has no memory to spare. Here and in End, of may be
	// results.Recomputed.
	Rows(name string, of output.Log, offset log.Offset, limit int, meter memory.Meter) (results.Rows, error)
	// CatchUp returns when this node has all rows of a query that were committed before the call.
	CatchUp(ctx context.Context, name string) error
	// End returns the offset after the last row that was committed before the call.
	End(ctx context.Context, name string, of output.Log) (log.Offset, error)
	// WaitResults returns a channel that is closed once there is a row with an offset of at least after, or the query
	// has ended permanently.
	WaitResults(name string, after log.Offset) (<-chan struct{}, error)
}

// Views serves the latest row of each key, see view.Views.
type Views interface {
	// View returns the latest row of a group; if windowStart is not nil, that of the window that starts there. Errors:
	// NotFound "not_found" if there is no such row, Unprocessable "not_grouped" if the query has no groups, Invalid
	// "invalid_parameter" if the number of keys is wrong; if there are none, it wraps view.ErrNoKey.
	View(ctx context.Context, name string, keys []string, windowStart *int64) (json.RawMessage, error)
	// ViewInOrder returns the latest rows of all groups, sorted. Errors are those of View.
	ViewInOrder(ctx context.Context, name string, order view.Order) (view.Page, error)
	// OpenView is like ViewInOrder, but returns a snapshot of all rows.
	OpenView(ctx context.Context, name string, order view.Order) (*view.Rows, error)
	// FollowView returns the rows and then their changes, or the changes since an offset. Errors are those of View, and
	// OutOfRange "changes_gone".
	FollowView(ctx context.Context, name string, order view.Order, offset string) (*view.Subscription, error)
}

// Previews runs jobs that store nothing, see preview.Previewer.
type Previews interface {
	// Preview runs a spec over the last records of its source and stores nothing. When ctx ends, it returns the rows
	// found so far.
	Preview(ctx context.Context, body []byte, records, limit int) (preview.Result, error)
	// OpenWindows returns at most limit rows of windows that are not closed yet. Errors: Unprocessable "not_grouped" if
	// the query has no groups, and "state_too_large".
	OpenWindows(ctx context.Context, name string, limit int) (preview.OpenRows, error)
}

// Dependencies finds what queries read and write, see dependencies.Graph.
type Dependencies interface {
	// Touched returns everything that a query reads and writes.
	Touched(name string) (authz.Touched, error)
}

// Snapshots reports the rows that results lack, see snapshot.Reader.
type Snapshots interface {
	// Caveats says which rows the query and those that it reads have left out. It is as cheap as Statuses.Stale.
	Caveats(name string) []monitor.Caveat
}

// Tables has the declarations of SQL tables, see sqlcatalog.Catalog.
type Tables interface {
	// DeclaredMembers returns what CREATE TABLE has declared for the records of a topic.
	DeclaredMembers(topic string) ([]sqltable.Member, error)
}

// Browser returns decoded records of a topic. Errors are faults.
type Browser interface {
	Browse(ctx context.Context, r browse.Request) (browse.Result, error)
	// Search finds records of a partition, the newest first.
	Search(ctx context.Context, r browse.Search) (browse.Found, error)
}
