package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sort"
	"strconv"
	"sync"
	"time"

	"leat/api/queries"
	"leat/connectors"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/queries/adhoc/browse"
	"leat/queries/engine/monitor"
	"leat/queries/manage/change"
	"leat/queries/manage/preview"
	"leat/queries/manage/status"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/results/view"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/checkpoint"
)

// fakeQueries keeps specs and rows in memory.
type fakeQueries struct {
	mu       sync.Mutex
	queries  map[string]*fakeQuery
	statuses int  // asked for
	unheard  bool // this node knows no topic and no query
	browsed  browse.Request
	// previewing has previews work until their contexts end, each of which it takes twice:
	// at the beginning and at the end.
	previewing chan context.Context
}

type fakeQuery struct {
	alter     func(*status.Status) // if set, changes what the status says
	noRows    *monitor.Wait
	stale     *monitor.Stale
	spec      []byte
	touched   authz.Touched
	rows      []json.RawMessage
	complete  bool
	stopped   error
	paused    bool
	run       int
	watermark *int64
	trimmed   log.Offset // the first row there is
	changed   chan struct{}
}

func (q *fakeQuery) source() string { return append(slices.Clone(q.touched.Topics), "")[0] }

func newFakeQueries() *fakeQueries { return &fakeQueries{queries: map[string]*fakeQuery{}} }

type fakeSpec struct {
	Name   string `json:"name"`
	Source struct {
		Topic string `json:"topic"`
	} `json:"source"`
}

func (f *fakeQueries) parse(body []byte) (fakeSpec, error) {
	var parsed fakeSpec
	if err := json.Unmarshal(body, &parsed); err != nil || parsed.Name == "" {
		problem := map[string]any{"pointer": "/name", "message": `field "name" is missing`, "line": 1, "column": 1}
		return parsed, fault.New(fault.Invalid, "invalid_query", `field "name" is missing`).
			With("pointer", "/name").With("problems", []any{problem})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unheard {
		problems := spec.Problems{{Pointer: "/source/topic", Kind: fault.NotFound, Code: "unknown_topic", Message: "there is no topic"}}
		return parsed, problems.Fault()
	}
	return parsed, nil
}

func (f *fakeQueries) Create(
	_ context.Context, body []byte,
) (name string, warnings spec.Warnings, existing bool, err error) {
	parsed, err := f.parse(body)
	if err != nil {
		return "", nil, false, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if q := f.queries[parsed.Name]; q != nil {
		if !bytes.Equal(q.spec, body) {
			return "", nil, false, fault.New(fault.Conflict, "query_exists", "There is another query %q", parsed.Name).With("differences", []string{"/lookup"})
		}
		return parsed.Name, nil, true, nil
	}
	f.queries[parsed.Name] = &fakeQuery{
		spec: bytes.Clone(body), touched: authz.TouchedBySpec(body, connectors.SinkKinds()), changed: make(chan struct{}),
	}
	return parsed.Name, nil, false, nil
}

func (f *fakeQueries) Change(_ context.Context, how change.Method, body []byte) (change.Changed, error) {
	c := change.Changed{Method: cmp.Or(how, change.ByEdit)}
	if c.Rebuilding() {
		body, c.Warnings = bytes.ReplaceAll(body, []byte("lookup"), nil), spec.Warnings{"by " + string(how)}
	}
	parsed, err := f.parse(body)
	if err != nil {
		return c, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if bytes.Contains(body, []byte(`"lookup"`)) {
		return c, fault.New(fault.Conflict, "state_incompatible", "The state does not fit")
	}
	if how == change.Cheapest && bytes.Equal(body, f.queries[parsed.Name].spec) {
		c.Method, c.Existing = change.Unchanged, true
	}
	c.Name, f.queries[parsed.Name].spec = parsed.Name, bytes.Clone(body)
	return c, nil
}

func (f *fakeQueries) AwaitReplacement(context.Context, string) (bool, error) { return true, nil }

func (f *fakeQueries) ReplacementWarnings(string) spec.Warnings { return nil }

func (f *fakeQueries) Assess(_ context.Context, _ change.Method, body []byte) (change.Assessment, spec.Warnings, error) {
	_, err := f.parse(body)
	return change.Assessment{}, nil, err
}

func (f *fakeQueries) Validate(_ context.Context, body []byte) (spec.Warnings, error) {
	_, err := f.parse(body)
	return nil, err
}

func (f *fakeQueries) Preview(ctx context.Context, body []byte, records, limit int) (preview.Result, error) {
	if f.previewing != nil {
		f.previewing <- ctx
		<-ctx.Done()
		f.previewing <- ctx
	}
	if _, err := f.parse(body); err != nil {
		return preview.Result{}, err
	}
	row := json.RawMessage(`{"flight":"UA1545","dep_delay":42}`)
	counts := checkpoint.RowCounts{In: 2, Used: 1, Filtered: 1, Out: 1}
	return preview.Result{Rows: []json.RawMessage{row}, Counts: counts, Truncated: records*limit == 1}, nil
}

func (f *fakeQueries) Search(_ context.Context, s browse.Search) (browse.Found, error) {
	value := json.RawMessage(`{"flight":"UA1714","dep_delay":4}`)
	record := browse.Record{
		Partition: s.Partition, Offset: 1, TimeMs: 1700000000000, Key: new("UA"), Size: len(value), Value: value,
	}
	return browse.Found{Records: []browse.Record{record}, Scanned: 2, Next: -1, Oldest: 1700000000000}, nil
}

func (f *fakeQueries) Browse(_ context.Context, b browse.Request) (browse.Result, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.browsed = b
	records := []browse.Record{
		{Offset: 1, TimeMs: fakeNowMs, Key: new("UA"), Size: 33, Value: json.RawMessage(`{"flight":"UA1714","dep_delay":4}`)},
		{Partition: 1, Offset: 1, TimeMs: fakeNowMs, Size: 10, Reason: "not JSON"},
	}
	return browse.Result{Records: records, Format: "json", Scanned: 4}, nil
}

func (f *fakeQueries) get(name string) (*fakeQuery, error) {
	if q := f.queries[name]; q != nil && !f.unheard {
		return q, nil
	}
	return nil, fault.New(fault.NotFound, "unknown_query", "There is no query %q", name)
}

func (f *fakeQueries) status(name string, q *fakeQuery) status.Status {
	out := status.Status{
		Name: name, State: "running", Touched: q.touched, CreatedMs: fakeNowMs, Spec: q.spec,
		Rows:       checkpoint.RowCounts{In: 2, Used: 1, Filtered: 1, Out: 1},
		Partitions: []status.PartitionStatus{{Topic: q.source(), Offset: 2}},
		Checkpoint: status.CheckpointStatus{Epoch: 1, Generation: 1},
	}
	if q.complete {
		out.State = "completed"
	}
	if q.paused {
		out.State = "paused"
	}
	if q.alter != nil {
		q.alter(&out)
	}
	return out
}

func (f *fakeQueries) Get(_ context.Context, name string) (status.Status, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.statuses++
	q, err := f.get(name)
	if err != nil {
		return status.Status{}, err
	}
	return f.status(name, q), nil
}

func (f *fakeQueries) Touched(name string) (authz.Touched, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q, err := f.get(name)
	if err != nil {
		return authz.Touched{}, err
	}
	return f.status(name, q).Touched, nil
}

func (f *fakeQueries) List(context.Context) (out []status.Status) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, q := range f.queries {
		out = append(out, f.status(name, q))
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out
}

func (f *fakeQueries) Delete(_ context.Context, name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	q, err := f.get(name)
	if err == nil {
		close(q.changed)
		delete(f.queries, name)
	}
	return err
}

func (f *fakeQueries) CheckTopicDeletion(context.Context, ...string) error { return nil }

func (f *fakeQueries) CheckTopicGrowth(context.Context, string) error { return nil }

func (f *fakeQueries) CheckSchemaDeletion(context.Context, string, []int) error { return nil }

func (f *fakeQueries) Pause(_ context.Context, name string) error {
	return f.alter(name, func(q *fakeQuery) { q.paused = true })
}

func (f *fakeQueries) Resume(_ context.Context, name string) error {
	return f.alter(name, func(q *fakeQuery) { q.paused = false })
}

func (f *fakeQueries) Retry(_ context.Context, name string) (change.Retried, error) {
	return change.Retried{}, f.alter(name, func(*fakeQuery) {})
}

func (f *fakeQueries) ResumeWarnings(string) spec.Warnings { return nil }

func (f *fakeQueries) Restart(_ context.Context, name string) error {
	return f.alter(name, func(q *fakeQuery) { q.paused, q.run, q.rows = false, q.run+1, nil })
}

func (f *fakeQueries) RestartWarnings(_ context.Context, name string) spec.Warnings {
	if name == "lossy" {
		return spec.Warnings{"keys are lost"}
	}
	return nil
}

func (f *fakeQueries) BrokenViews(context.Context, string) spec.Warnings { return nil }

func (f *fakeQueries) AwaitBegin(_ context.Context, name string) spec.Warnings {
	if name == "lossy" {
		return spec.Warnings{"not begun"}
	}
	return nil
}

func (f *fakeQueries) alter(name string, alter func(*fakeQuery)) error {
	if _, err := f.Get(context.Background(), name); err != nil {
		return err
	}
	f.change(name, alter)
	return nil
}

func (f *fakeQueries) History(name string) ([]status.Sample, error) {
	q, err := f.Get(context.Background(), name)
	return []status.Sample{{TimeMs: 1_700_000_000_000, In: q.Rows.In, Out: q.Rows.Out}}, err
}

func (f *fakeQueries) Plan(ctx context.Context, name, format string) ([]byte, error) {
	if _, ends := ctx.Deadline(); !ends {
		return nil, fault.New(fault.Internal, "internal", "the call may go on for ever")
	}
	if format == "json" {
		return []byte(`{"name":"` + name + `","nodes":[{"id":"source","kind":"source","text":"topic in","inputs":[],` +
			`"rows_in":2,"rows_out":2,"busy":0,"state_bytes":0,"watermark":null}]}`), nil
	}
	return []byte("source -> filter\n"), nil
}

func (f *fakeQueries) Rows(
	name string, of output.Log, offset log.Offset, limit int, _ memory.Meter,
) (results.Rows, error) {
	switch of {
	case output.Late:
		return f.Late(name, offset, limit)
	case output.Dead:
		return f.DeadLetters(name, offset, limit)
	}
	return f.Results(name, offset, limit)
}

func (f *fakeQueries) Results(name string, offset log.Offset, limit int) (results.Rows, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q, err := f.get(name)
	if err != nil {
		return results.Rows{}, err
	}
	gone := max(0, q.trimmed-offset)
	offset += gone
	out := results.Rows{Next: offset, Skipped: int64(gone), Run: strconv.Itoa(q.run), Watermark: q.watermark, Stopped: q.stopped}
	if int(offset) < len(q.rows) {
		out.Rows = append(out.Rows, q.rows[offset:min(int(offset)+limit, len(q.rows))]...)
		out.Next += log.Offset(len(out.Rows))
	}
	out.PastEnd = max(0, int64(offset)-int64(len(q.rows)))
	out.Complete = q.complete && int(out.Next) >= len(q.rows)
	return out, nil
}

func (f *fakeQueries) CatchUp(context.Context, string) error { return nil }

func (f *fakeQueries) End(_ context.Context, name string, of output.Log) (log.Offset, error) {
	rows, err := f.Rows(name, of, 0, 1<<20, nil)
	return rows.Next, err
}

func (f *fakeQueries) WaitResults(name string, after log.Offset) (<-chan struct{}, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q, err := f.get(name)
	if err != nil {
		return nil, err
	}
	if int(after) < len(q.rows) {
		ready := make(chan struct{})
		close(ready)
		return ready, nil
	}
	return q.changed, nil
}

// change lets f alter a query and wakes those who wait for it.
func (f *fakeQueries) change(name string, alter func(*fakeQuery)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q := f.queries[name]
	alter(q)
	close(q.changed)
	q.changed = make(chan struct{})
}

// View finds the last row whose member "flight" is the only key.
func (f *fakeQueries) View(_ context.Context, name string, keys []string, windowStart *int64) (json.RawMessage, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q, err := f.get(name)
	if err != nil {
		return nil, err
	}
	switch {
	case len(keys) == 0:
		return nil, fault.New(fault.Unprocessable, "not_grouped", "no groups")
	case len(keys) > 1:
		return nil, fault.New(fault.Invalid, "invalid_parameter", "one key").With("parameter", "key")
	}
	for _, row := range slices.Backward(q.rows) {
		var r struct {
			Flight string `json:"flight"`
			Start  int64  `json:"window_start"`
		}
		if json.Unmarshal(row, &r) == nil && r.Flight == keys[0] && (windowStart == nil || *windowStart == r.Start) {
			return row, nil
		}
	}
	return nil, fault.New(fault.NotFound, "not_found", "There is no row for that key yet")
}

func (f *fakeQueries) OpenWindows(_ context.Context, _ string, limit int) (preview.OpenRows, error) {
	watermark := int64(1357020000000)
	row := json.RawMessage(`{"origin":"JFK","flights":3,"window_start":1357020000000,"window_end":1357023600000}`)
	return preview.OpenRows{Rows: []json.RawMessage{row}, Truncated: limit == 1, Watermark: &watermark}, nil
}

func (f *fakeQueries) ViewInOrder(_ context.Context, name string, order view.Order) (view.Page, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q, err := f.get(name)
	if err != nil {
		return view.Page{}, err
	}
	page := view.Page{Rows: q.rows[:min(len(q.rows), order.Limit)]}
	if len(page.Rows) < len(q.rows) {
		page.Next = order.By + "/" + order.After
	}
	return page, nil
}

// OpenView needs a minute for the query "large".
func (f *fakeQueries) OpenView(ctx context.Context, name string, _ view.Order) (*view.Rows, error) {
	if end, ends := ctx.Deadline(); name == "large" && ends && time.Until(end) < time.Minute {
		return nil, fault.New(fault.Unavailable, "view_behind", "no time was left")
	}
	return nil, fault.New(fault.Unprocessable, "not_grouped", "no groups")
}

func (f *fakeQueries) FollowView(_ context.Context, name string, _ view.Order, _ string) (*view.Subscription, error) {
	if name == "behind" {
		return nil, fault.New(fault.Unavailable, "view_behind", "not yet")
	}
	return nil, fault.New(fault.Unprocessable, "not_grouped", "no groups")
}

func (f *fakeQueries) Late(_ string, offset log.Offset, _ int) (results.Rows, error) {
	row := `{"topic":"flights","partition":0,"offset":4,"event_time":5,"watermark":9,"window_start":0,"window_end":8,"value_b64":"e30="}`
	return results.Rows{Rows: []json.RawMessage{json.RawMessage(row)}, Next: offset + 1}, nil
}

func (f *fakeQueries) DeadLetters(_ string, offset log.Offset, _ int) (results.Rows, error) {
	row := `{"topic":"flights","partition":0,"offset":7,"operator":"decode","reason":"not JSON","value_b64":"eA=="}`
	return results.Rows{Rows: []json.RawMessage{json.RawMessage(row)}, Next: offset + 1}, nil
}

// The fake queries leave out no rows and declare no tables. The tests of tests/commands check both with a real node.

func (f *fakeQueries) Caveats(string) []monitor.Caveat { return nil }

func (f *fakeQueries) DeclaredMembers(string) ([]sqltable.Member, error) { return nil, nil }

// fakeReadiness is ready while it holds nil.
type fakeReadiness struct {
	mu  sync.Mutex
	err error
}

func (f *fakeReadiness) Ready() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// service returns a Service of which f is every part.
func (f *fakeQueries) service() *queries.Service {
	return &queries.Service{
		Changes: f, Status: f, Logs: f, Views: f, Previews: f, Dependencies: f, Snapshots: f, Tables: f,
		SinkKinds: connectors.SinkKinds(),
	}
}
