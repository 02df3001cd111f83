package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
)

// Queries are the continuous queries of a cluster.
type Queries struct {
	client    *Client
	node      string // see On
	allowLoss bool   // see AllowingLoss
}

// Queries returns the continuous queries of the cluster.
func (c *Client) Queries() Queries { return Queries{client: c} }

// On returns queries whose Create, Rebuild and Restart put a query on the node with a name. With "", the cluster
// chooses.
func (q Queries) On(node string) Queries {
	q.node = node
	return q
}

// AllowingLoss returns queries whose changes, restarts and deletions are made even if they lose or repeat rows.
func (q Queries) AllowingLoss() Queries {
	q.allowLoss = true
	return q
}

// withNode adds the node of On to the parameters of a request.
func (q Queries) withNode(query url.Values) url.Values {
	if q.node != "" {
		query.Set("node", q.node)
	}
	return query
}

// Accepted is the response to a valid query spec.
type Accepted struct {
	Answer
	Name     string   `json:"name"`
	Warnings []string `json:"warnings"`
	// Method is none, edit, replace or rebuild after a change of an existing query.
	Method string `json:"method,omitempty"`
	// Rebuilding says whether a replacement or a rebuild is still in progress. It is nil after an edit.
	Rebuilding *bool `json:"rebuilding,omitempty"`
}

// Create creates and starts a query from a JSON spec. Creating the same query again is not an error. The Error for an
// invalid spec lists all its Problems.
func (q Queries) Create(ctx context.Context, spec []byte) (done Accepted, err error) {
	query := q.withNode(setFlags(map[string]bool{"allow_loss": q.allowLoss}))
	return q.send(ctx, http.MethodPost, "/queries", query, spec)
}

// Validate checks a spec without creating a query.
func (q Queries) Validate(ctx context.Context, spec []byte) (done Accepted, err error) {
	return q.send(ctx, http.MethodPost, "/queries/validate", nil, spec)
}

// Change gives a query a spec, so that it has the rows of a fresh run, or creates it. It edits the query if that is
// exact, and otherwise replaces it. A replacement can still be refused while Accepted.Rebuilding is true.
func (q Queries) Change(ctx context.Context, name string, spec []byte) (done Accepted, err error) {
	return q.put(ctx, Cheapest, name, spec)
}

// Edit replaces the spec of a query and keeps its state. If the state does not fit the new spec, the error has the code
// state_incompatible.
func (q Queries) Edit(ctx context.Context, name string, spec []byte) (done Accepted, err error) {
	return q.put(ctx, ByEdit, name, spec)
}

// Rebuild replaces the spec of a query after the results of the new spec have been computed from the start. Until then
// Query.Rebuild has the progress. The spec may be unchanged, but see AllowingLoss. During a rebuild with another spec,
// the spec that the query runs with cancels that rebuild.
func (q Queries) Rebuild(ctx context.Context, name string, spec []byte) (done Accepted, err error) {
	return q.put(ctx, ByRebuild, name, spec)
}

// Replace is like Rebuild, but the new spec takes over where the old one ends, so that the results and the sinks
// without a key get no row twice. If rows would be lost, the error has the code rows_lost, see AllowingLoss. An
// unchanged spec starts nothing.
func (q Queries) Replace(ctx context.Context, name string, spec []byte) (done Accepted, err error) {
	return q.put(ctx, ByReplace, name, spec)
}

func (q Queries) put(ctx context.Context, how Method, name string, spec []byte) (Accepted, error) {
	return q.send(ctx, http.MethodPut, Path("queries", name), q.parameters(how), spec)
}

// parameters returns the parameters of a change.
func (q Queries) parameters(how Method) url.Values {
	query := q.withNode(setFlags(map[string]bool{"allow_loss": q.allowLoss}))
	if how != Cheapest {
		query.Set("state", string(how))
	}
	return query
}

func (q Queries) send(ctx context.Context, method, path string, query url.Values, spec []byte) (Accepted, error) {
	return call[Accepted](ctx, q.client, Request{Method: method, Path: path, Query: query, Body: spec, Repeatable: true})
}

// Query is the status of a query.
type Query struct {
	Answer
	Name       string    `json:"name"`
	State      string    `json:"state"` // running, paused, completed or failed
	Node       string    `json:"node"`  // that runs it; "" while there is none
	Rows       RowCounts `json:"rows"`
	Partitions []struct {
		Topic     string `json:"topic"`
		Source    string `json:"source"` // that owns the topic; "" if there is none
		Partition int    `json:"partition"`
		Offset    int64  `json:"offset"`
		Lag       int64  `json:"lag"`
		LagMs     int64  `json:"lag_ms"`
		Watermark *int64 `json:"watermark"`
		Holds     bool   `json:"holds"`
		Idle      bool   `json:"idle"`
		HeldBy    *Hold  `json:"held_by,omitempty"`
		// FollowsLogTime means that the watermark moves without new records, as soon as a row waits for it.
		FollowsLogTime bool `json:"follows_log_time,omitempty"`
	} `json:"partitions"`
	Joins []Join `json:"joins"`
	// Patterns has the counters of each pattern in the query.
	Patterns []Pattern `json:"patterns"`
	// CatchingUp is nil unless the query is over tables, and has yet to read a backlog and to write what follows from it.
	CatchingUp *CatchUp `json:"catching_up"`
	Sinks      []Sink   `json:"sinks"`
	Readers    []string `json:"readers"`     // the queries that read its results
	Busy       float64  `json:"busy"`        // share of the recent time that the query was working
	StateBytes int64    `json:"state_bytes"` // memory that the state takes if none of it is on disk
	Table      bool     `json:"table"`       // the results are a table, whose rows replace and withdraw each other
	Changes    bool     `json:"changes"`     // a result may replace or withdraw an earlier one, see Queries.Changes
	Restoring  bool     `json:"restoring"`   // the query is reading its state, and then continues by itself
	// StateMemoryBytes is the memory that the state takes now, and StateDiskBytes what "max_disk_bytes" limits.
	StateMemoryBytes int64 `json:"state_memory_bytes"`
	StateDiskBytes   int64 `json:"state_disk_bytes"`
	StateMisses      int64 `json:"state_misses"`  // reads from disk
	StateSpilled     bool  `json:"state_spilled"` // some of the state is only on disk
	// StateWarning is the one of Warnings that says that the state is close to a limit at which the query fails.
	StateWarning string `json:"state_warning"`
	// StateCopy describes the local copy of the state on the node that has answered. It is zero if there is none.
	StateCopy struct {
		Bytes    int64 `json:"bytes"`    // of its files
		Lag      int64 `json:"lag"`      // records of the state's log that it lacks
		Rebuilds int64 `json:"rebuilds"` // how often it was discarded since the node started
	} `json:"state_copy"`
	// Now is the value of now() at the last checkpoint; nil if the query does not use it.
	Now *struct {
		TimeMs int64  `json:"time_ms"`
		DueMs  *int64 `json:"due_ms"` // when the next row enters or leaves; nil if none will
	} `json:"now"`
	// The disk space of the query's own logs.
	ResultsBytes int64 `json:"results_bytes"`
	LateBytes    int64 `json:"late_bytes"`
	DeadBytes    int64 `json:"dead_letter_bytes"`
	// ViewWarning is the one of Warnings that says that the view keeps growing with new keys, and how to bound it.
	ViewWarning string `json:"view_warning"`
	// Outdated is the one of Warnings that says that the query runs with an earlier definition, and NameWarning the one
	// that says that a topic has its name.
	Outdated    string `json:"outdated"`
	NameWarning string `json:"name_warning"`

	Error    any             `json:"error"`
	Waiting  []Wait          `json:"waiting"`
	Stale    *Stale          `json:"stale"` // nil if the result is fresh
	Warnings []string        `json:"warnings"`
	Spec     json.RawMessage `json:"spec"`
	// Text is the spec as it was written, if that had comments or line breaks. Only Get returns it.
	Text string `json:"text"`
	// ResultsFrom is the offset of the first row since the last rebuild.
	ResultsFrom int64 `json:"results_from"`
	// DropsLateRows means that late rows are left out although the spec states no delay, as was the default when the
	// query was created.
	DropsLateRows bool `json:"drops_late_rows"`
	// CountsSince has the fields whose aggregates were added by an edit, with the time of that edit in milliseconds.
	CountsSince map[string]int64 `json:"counts_since_ms"`
	// Rebuild is the status of the new spec during a rebuild, else nil.
	Rebuild *Query `json:"rebuild"`
}

// Join counts the rows for which a join of streams has found no partner so far.
type Join struct {
	Step           string `json:"step"` // ID in the plan
	UnmatchedLeft  int64  `json:"unmatched_left"`
	UnmatchedRight *int64 `json:"unmatched_right"` // nil for semi joins, anti joins and joins with a table
}

// Pattern has the counters of a pattern. It is always absent, because a pattern fails instead of losing a match.
type Pattern struct {
	Step string `json:"step"` // ID in the plan
	// SkippedAttempts is the number of rows that began no attempt, because their key had too many already.
	SkippedAttempts int64 `json:"skipped_attempts"`
}

// CatchUp says how far a query over tables is with the records that it reads before it writes anything.
type CatchUp struct {
	Records int64 `json:"records"` // the size of the backlog; it grows if new records arrive
	Left    int64 `json:"left"`    // 0 while the first rows are being written
}

// Wait is a reason why a query, or one of its sinks, does not advance, or why a query has no new rows.
type Wait struct {
	Reason  string `json:"reason"` // such as partition, sink or watermark; docs/queries/running.md has all
	Message string `json:"message"`
	Advice  string `json:"advice"`
}

// Sink is the progress of a query in copying one of its logs to a target.
type Sink struct {
	Log string `json:"log"` // results, late or dead
	// Kind and Name are those of the target, like "kv" and the namespace. In JSON, Kind is a member with the value Name.
	Kind, Name string `json:"-"`
	// Topic, KV and Webhook are Name if the target is of that kind.
	Topic   string `json:"topic"`
	KV      string `json:"kv"`
	Webhook string `json:"webhook"`
	Written int64  `json:"written"`
	Lag     int64  `json:"lag"` // rows that are still to be written
	Skipped int64  `json:"skipped"`
	Error   string `json:"error"` // why the next rows have to wait
}

// UnmarshalJSON implements json.Unmarshaler. The target is the only text besides the log and the error.
func (s *Sink) UnmarshalJSON(text []byte) error {
	type plain Sink // without this method
	if err := json.Unmarshal(text, (*plain)(s)); err != nil {
		return err
	}
	var members map[string]any
	if err := json.Unmarshal(text, &members); err != nil {
		return err
	}
	for kind, value := range members {
		if name, ok := value.(string); ok && kind != "log" && kind != "error" {
			s.Kind, s.Name = kind, name
		}
	}
	return nil
}

// RowCounts are the counters of a query: In = Used + Filtered + Late + Dead.
type RowCounts struct {
	In       int64 `json:"in"`
	Used     int64 `json:"used"`
	Filtered int64 `json:"filtered"`
	Late     int64 `json:"late"`
	Dead     int64 `json:"dead_lettered"`
	Out      int64 `json:"out"`
	// FailedPanes counts the dead letters that are rows of groups or joins, which are not in Dead.
	FailedPanes int64 `json:"failed_panes"`
	// LateWindows counts the hopping windows that rows in Used have missed.
	LateWindows int64 `json:"late_windows"`
}

// Lag returns the number of records that the query has not read yet.
func (q *Query) Lag() (lag int64) {
	for _, p := range q.Partitions {
		lag += p.Lag
	}
	return lag
}

// LagMs returns the age in ms of the oldest record that the query has not read yet.
func (q *Query) LagMs() (ms int64) {
	for _, p := range q.Partitions {
		ms = max(ms, p.LagMs)
	}
	return ms
}

// Get returns the status of a query.
func (q Queries) Get(ctx context.Context, name string) (status Query, err error) {
	return get[Query](ctx, q.client, Path("queries", name), nil)
}

// QueryList is the status of all queries.
type QueryList struct {
	Answer
	Queries []Query `json:"queries"`
}

// List returns the status of all queries.
func (q Queries) List(ctx context.Context) (list QueryList, err error) {
	return get[QueryList](ctx, q.client, "/queries", nil)
}

// Pause stops a query until it is resumed.
func (q Queries) Pause(ctx context.Context, name string) (Answer, error) {
	return q.act(ctx, name, "pause")
}

// Resume continues a paused or failed query where it stopped. A query that has failed because records were deleted has
// to be paused first; otherwise the response has the member "warnings".
func (q Queries) Resume(ctx context.Context, name string) (Answer, error) {
	return q.act(ctx, name, "resume")
}

// RetriedRows describes the dead letters of a query at a retry.
type RetriedRows struct {
	Answer
	Retried     int64    `json:"retried"`     // rows that the sink has refused, and gets again
	Unprocessed int64    `json:"unprocessed"` // input records that are dead letters, and are not fed back
	Warnings    []string `json:"warnings"`
}

// Retry makes the sink of a query write the rows that its target has refused once more. It does not wait for that.
func (q Queries) Retry(ctx context.Context, name string) (RetriedRows, error) {
	return call[RetriedRows](ctx, q.client, Request{Method: http.MethodPost, Path: Path("queries", name, "retry")})
}

// Restart restarts a query from the beginning, with empty state and results. It fails with "rows_lost" if
// records are gone, or if a sink would get rows twice; see AllowingLoss.
func (q Queries) Restart(ctx context.Context, name string) (Answer, error) {
	return call[Answer](ctx, q.client, Request{
		Method: http.MethodPost, Path: Path("queries", name, "restart"), Query: q.parameters(Cheapest),
	})
}

func (q Queries) act(ctx context.Context, name, action string) (done Answer, err error) {
	return call[Answer](ctx, q.client, Request{Method: http.MethodPost, Path: Path("queries", name, action)})
}

// Delete stops a query and deletes its state and results, after its sinks have written their rows. It fails with
// "rows_lost" if they cannot, and with "has_dependents" if a view reads the query; see AllowingLoss.
func (q Queries) Delete(ctx context.Context, name string) (done Answer, err error) {
	return call[Answer](ctx, q.client, Request{
		Method: http.MethodDelete, Path: Path("queries", name), Query: setFlags(map[string]bool{"allow_loss": q.allowLoss}),
	})
}

// Plan returns the plan of a query in the format json, text or mermaid.
func (q Queries) Plan(ctx context.Context, name, format string) ([]byte, error) {
	return q.client.Call(ctx, Request{Method: http.MethodGet, Path: Path("queries", name, "plan"),
		Query: url.Values{"format": {format}}})
}

// Step is a step of a query's plan, with its counters since the query was created.
type Step struct {
	ID         string   `json:"id"`
	Kind       string   `json:"kind"`
	Text       string   `json:"text"`
	RowsIn     int64    `json:"rows_in"`
	RowsOut    int64    `json:"rows_out"`
	Busy       *float64 `json:"busy"` // share of the recent time that the step was working; nil for sinks
	StateBytes int64    `json:"state_bytes"`
	Watermark  *int64   `json:"watermark"` // nil before the first event time
}

// Steps returns the steps of a query's plan, each after the steps that are its inputs.
func (q Queries) Steps(ctx context.Context, name string) ([]Step, error) {
	plan, err := get[struct{ Nodes []Step }](ctx, q.client, Path("queries", name, "plan"), nil)
	return plan.Nodes, err
}

// The logs of a query.
const (
	Results     = "results"
	Late        = "late"         // records that arrived after their window had closed
	DeadLetters = "dead-letters" // records that the query could not use
)

// Rows are consecutive rows of a query.
type Rows struct {
	Rows     []json.RawMessage
	Next     int64    // offset at which to continue
	Complete *bool    // no more rows will follow; nil for logs that have no end
	Skipped  int64    // requested rows that have been deleted
	NoRows   *Wait    // why there are no results at the offset; nil if Rows has some
	Changes  bool     // see Query.Changes
	Warnings []string // which rows the results lack, because they were late or had errors
	Stale    *Stale   // nil unless newer rows may be missing
	PastEnd  int64    // how far the offset is beyond the end of the log, as after a restart of the query
	Version  string   // of the query, for Queries.Recomputed; offsets are valid only within one version
}

// Rows returns rows from one of the query's logs, beginning at an offset: at most limit, or all existing rows if limit
// is 0.
func (q Queries) Rows(ctx context.Context, name, log string, offset int64, limit int) (Rows, error) {
	return q.rows(ctx, Path("queries", name, log), url.Values{}, offset, limit)
}

// Changes is like Rows for the results. If Query.Changes is true, each row has three more members: _op is "upsert" or
// "delete", _offset is its offset, and _key is the same text in all changes of a row.
func (q Queries) Changes(ctx context.Context, name string, offset int64, limit int) (Rows, error) {
	return q.rows(ctx, Path("queries", name, Results), url.Values{"mark": {"1"}}, offset, limit)
}

// Recomputed returns a page of the results that a fresh run of the current spec would have written.
// They have offsets of their own, from 0 on. With mark, changes have the members that Changes describes.
//
// Unless version is "", the call fails with ErrReplaced if the query has another Rows.Version.
func (q Queries) Recomputed(
	ctx context.Context, name, version string, mark bool, offset int64, limit int,
) (Rows, error) {
	query := url.Values{"recomputed": {"1"}}
	if mark {
		query.Set("mark", "1")
	}
	rows, err := q.rows(ctx, Path("queries", name, Results), query, offset, limit)
	if err == nil && version != "" && rows.Version != version {
		return Rows{}, ErrReplaced
	}
	return rows, err
}

// ErrReplaced means that the pages of Queries.Recomputed would come from different versions of a query.
var ErrReplaced = errors.New("the query was replaced while its rows were being read: read them again")

func (q Queries) rows(ctx context.Context, path string, query url.Values, offset int64, limit int) (Rows, error) {
	all := Rows{Rows: []json.RawMessage{}, Next: offset}
	for limit == 0 || len(all.Rows) < limit {
		query.Set("offset", strconv.FormatInt(all.Next, 10))
		query.Set("limit", pageSize(limit, len(all.Rows)))
		page, err := get[struct {
			Rows     []json.RawMessage
			Next     int64 `json:"next_offset"`
			Complete *bool
			Skipped  int64
			PastEnd  int64 `json:"past_end"`
			NoRows   *Wait `json:"no_rows"`
			Changes  bool
			Stale    *Stale
			Warnings []string
			Version  string
		}](ctx, q.client, path, query)
		if err != nil {
			return all, err
		}
		if all.Version != "" && page.Version != all.Version {
			return all, ErrReplaced
		}
		all.Rows = append(all.Rows, page.Rows...)
		all.Next, all.Complete, all.Skipped = page.Next, page.Complete, all.Skipped+page.Skipped
		all.Changes, all.Warnings, all.Stale, all.Version = page.Changes, page.Warnings, page.Stale, page.Version
		if len(all.Rows) == 0 {
			all.NoRows, all.PastEnd = page.NoRows, page.PastEnd
		}
		if len(page.Rows) == 0 {
			break
		}
	}
	return all, nil
}

// OpenRows are the rows that the open windows of a query would give if its sources ended now.
type OpenRows struct {
	Answer
	Rows      []json.RawMessage `json:"rows"`               // the oldest window first
	Truncated bool              `json:"truncated"`          // there are more
	Watermark *int64            `json:"watermark"`          // nil before the first event time
	Warnings  []string          `json:"warnings,omitempty"` // see Rows
	Stale     *Stale            `json:"stale,omitempty"`    // see Rows
}

// Open returns at most limit rows of the windows that have not closed yet. 0 means as many as one answer can have.
func (q Queries) Open(ctx context.Context, name string, limit int) (OpenRows, error) {
	return get[OpenRows](ctx, q.client, Path("queries", name, "open"), url.Values{"limit": {pageSize(limit, 0)}})
}

// Row is a result row that a Follower returns.
type Row struct {
	Answer
	Offset  int64           `json:"offset"`
	Row     json.RawMessage `json:"row"`
	Skipped int64           `json:"-"` // rows directly before this one that have been deleted
}

// Follower returns the results of a query as they are produced.
type Follower struct {
	*resumable
	offset  int64  // of the next row
	limit   int    // rows left to return; 0 = no limit
	skipped int64  // deleted rows to be reported with the next row
	run     string // identifies the rows to which offset refers; a restarted query begins another run
	ended   bool
	noRows  *func(Wait)   // may be nil; a pointer, so that Follower is comparable
	warn    *func(string) // likewise
	onStale *func(*Stale) // likewise
	reason  string        // of the last Stale that was reported; "" = fresh
}

// OnNoRows sets a function that Next calls when no row has come for a few seconds, and again when the reason changes.
func (f *Follower) OnNoRows(explain func(Wait)) { f.noRows = &explain }

// OnWarning sets a function that Next calls when the query first leaves out a kind of row, once for each connection.
func (f *Follower) OnWarning(warn func(text string)) { f.warn = &warn }

// OnStale sets a function that Next calls when the results become stale or the reason changes, and with nil when they
// are fresh again. Outages go to Options.OnStale instead.
func (f *Follower) OnStale(report func(*Stale)) { f.onStale = &report }

// Follow follows the results of a query from an offset on, until the query is complete or limit rows were returned; 0
// means no limit.
func (q Queries) Follow(ctx context.Context, name string, offset int64, limit int) (f *Follower, err error) {
	f = &Follower{offset: offset, limit: limit}
	f.resumable, err = q.client.resumable(ctx, Path("queries", name, Results), f.rest)
	return f, err
}

func (f *Follower) rest() url.Values {
	q := url.Values{"follow": {"1"}, "offset": {strconv.FormatInt(f.offset, 10)}}
	if f.limit > 0 {
		q.Set("limit", strconv.Itoa(f.limit))
	}
	return q
}

// followLine is a line of a followed result, see api/follow.go.
type followLine struct {
	Row
	Meta *struct {
		Run      string
		Warnings []string
	} `json:"meta"`
	Complete bool     `json:"complete"`
	Warnings []string `json:"warnings"` // with Complete
	Deleted  *struct {
		Rows int64 `json:"rows"`
		Next int64 `json:"next_offset"`
	} `json:"skipped"`
	Heartbeat struct {
		NoRows   *Wait    `json:"no_rows"`
		Warnings []string `json:"warnings"`
	} `json:"heartbeat"`
}

// Next waits for a row. The error is io.EOF after the last one. It reconnects if the connection breaks or the node
// stops, and misses and repeats no row. After another error the next call tries again.
func (f *Follower) Next() (Row, error) {
	for !f.ended {
		var line followLine
		if err := f.next(&line); err != nil {
			return f.report(Row{}), err
		}
		f.noteStale(f.stream.stale)
		switch {
		case line.Meta != nil:
			if f.run != "" && line.Meta.Run != f.run {
				f.disconnect()
				return f.report(Row{}), &Error{Status: http.StatusConflict, Code: "query_restarted",
					Message: "the query was restarted while the connection was broken", Suggestion: "follow it again from offset 0"}
			}
			f.run = line.Meta.Run
			f.tell(line.Meta.Warnings)
		case line.Deleted != nil:
			f.skipped, f.offset = f.skipped+line.Deleted.Rows, line.Deleted.Next
		case line.Row.Row != nil:
			f.offset = line.Offset + 1
			if f.limit > 0 {
				f.limit--
				f.ended = f.limit == 0
			}
			return f.report(line.Row), nil
		case line.Heartbeat.Warnings != nil:
			f.tell(line.Heartbeat.Warnings)
		case line.Heartbeat.NoRows != nil && f.noRows != nil && *f.noRows != nil:
			(*f.noRows)(*line.Heartbeat.NoRows)
		default:
			f.ended = line.Complete // else it is a heartbeat
			f.tell(line.Warnings)
		}
	}
	return f.report(Row{}), io.EOF
}

// noteStale calls the function of OnStale if the state of the results has changed.
func (f *Follower) noteStale(s *Stale) {
	reason := ""
	if s != nil {
		reason = s.Reason
	}
	if reason != f.reason && !s.IsOutage() && f.onStale != nil && *f.onStale != nil {
		f.reason = reason
		(*f.onStale)(s)
	}
}

// tell passes warnings to the function of OnWarning.
func (f *Follower) tell(warnings []string) {
	if f.warn == nil || *f.warn == nil {
		return
	}
	for _, text := range warnings {
		(*f.warn)(text)
	}
}

// report adds the number of deleted rows to the value that Next returns.
func (f *Follower) report(r Row) Row {
	r.Skipped, f.skipped = f.skipped, 0
	return r
}
