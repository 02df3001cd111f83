// Package view finds the latest row of each group in the results of a query.
package view

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/spec"
)

const (
	// maxViews is the maximum number of queries for which a node keeps indexes to find rows by key.
	maxViews = 16
	// minViewBytes and maxViewBytes limit the memory for views. Within these limits it is a quarter of that for the state
	// of queries.
	minViewBytes = 64 << 20
	maxViewBytes = 1 << 30
	// manyRows is the number of new rows above which a ranking asks the index for the last row of each group, because
	// that is faster than sorting in all rows.
	manyRows = 1 << 16
)

// Views answers requests for the views of all queries. For the most recently used ones it caches indexes, which find
// rows by key, and rankings, which return them in order. It is safe for concurrent use.
type Views struct {
	topics    engine.Topics
	docs      catalogue.Documents
	catalogue *catalogue.Catalogue
	most      int64      // memory for the rankings in bytes; the indexes together take about half as much
	many      log.Offset // manyRows, less in tests

	mu       sync.Mutex
	list     []*queryView // the most recently used one is the last
	rankings []*ranking   // the most recently used one is the last
}

// New returns the views of the queries in a catalogue. Their memory limit is derived from stateBytes, the limit for the
// state of all queries on the node, which is 0 if there is none.
func New(topics engine.Topics, docs catalogue.Documents, queries *catalogue.Catalogue, stateBytes int64) *Views {
	v := &Views{topics: topics, docs: docs, catalogue: queries, most: maxViewBytes / 4, many: manyRows}
	if stateBytes > 0 {
		v.most = min(max(stateBytes/4, minViewBytes), maxViewBytes)
	}
	return v
}

// of returns the indexes of a version, and drops the least recently used ones if there are too many.
func (v *Views) of(shard uint64, id string) *queryView {
	v.mu.Lock()
	defer v.mu.Unlock()
	at := slices.IndexFunc(v.list, func(view *queryView) bool { return view.id == id })
	var view *queryView
	switch {
	case at >= 0 && v.list[at].shard == shard:
		view = v.list[at]
		v.list = slices.Delete(v.list, at, at+1)
	case at >= 0: // the query has moved
		v.list = slices.Delete(v.list, at, at+1)
		fallthrough
	default:
		view = newQueryView(v.topics, v.docs, shard, id)
		view.most = max(1<<16, int(v.most/8/groupBytes))
		view.results.most = view.most
	}
	total := view.bytes.Load()
	for i, other := range slices.Backward(v.list) {
		if total += other.bytes.Load(); total > v.most/2 || len(v.list)-i >= maxViews {
			v.list = slices.Delete(v.list, 0, i+1)
			break
		}
	}
	v.list = append(v.list, view)
	return view
}

// Forget drops the indexes and rankings of a version of a query. It reports whether there were any.
func (v *Views) Forget(id string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	before := len(v.list) + len(v.rankings)
	v.list = slices.DeleteFunc(v.list, func(view *queryView) bool { return view.id == id })
	v.rankings = slices.DeleteFunc(v.rankings, func(r *ranking) bool { return r.key.id == id })
	return len(v.list)+len(v.rankings) < before
}

// View returns the last row of a group, or of a group in the window that starts at windowStart,
// in epoch ms. keys are the texts of the group_by values in their order (see keyValues); there
// are none for a query that aggregates without group_by.
//
// The first call reads this node's whole copy of the result log, later calls only new rows.
//
// Errors are faults: NotFound "unknown_query"; NotFound "not_found" if there is no such row;
// Unprocessable "not_grouped" for a query without groups; Invalid "invalid_parameter" for a wrong
// number of keys; Unavailable "view_behind" if ctx ended before the log was read; and those of
// the log.
func (v *Views) View(ctx context.Context, name string, keys []string, windowStart *int64) (json.RawMessage, error) {
	q, err := v.catalogue.Readable(name)
	if err != nil {
		return nil, err
	}
	if err := viewable(q.Parsed, len(keys), windowStart != nil); err != nil {
		return nil, err
	}
	groups, err := groupKeys(keys)
	if err != nil {
		return nil, err
	}
	none := fault.New(fault.NotFound, "not_found", "query %q has no row for that key yet", name)
	if _, ok := v.topics.Topic(output.Results.Topic(q.ID)); !ok {
		return nil, none
	}
	row, found, err := v.of(q.Shard, q.ID).find(ctx, groups, windowStart)
	if f := fault.As(err); f != nil && f.Code == spec.CodeUnknownTopic {
		return nil, none // the topic exists but is not open yet, or has just been deleted
	}
	if err != nil {
		return nil, fmt.Errorf("view of query %q: %w", name, err)
	}
	if !found {
		return nil, none
	}
	return output.Readable(row), nil
}

// viewable checks whether the query has a view with this number of keys, and with windows if window is true.
func viewable(q *spec.Query, keys int, window bool) error {
	if !q.HasView() {
		return fault.New(fault.Unprocessable, "not_grouped",
			"query %q has no groups, and so no view; read its results", q.Name)
	}
	fields := len(q.Identity())
	names := make([]string, fields)
	for i, field := range q.Identity() {
		names[i] = field.Text
	}
	if keys != fields {
		f := fault.New(fault.Invalid, "invalid_parameter", `query %q has no "group_by": the view takes no key`, q.Name)
		if fields > 0 {
			f = fault.New(fault.Invalid, "invalid_parameter",
				"query %q groups by %s: give key once for each, in this order, not %d times in all", q.Name,
				strings.Join(names, ", "), keys)
		}
		return f.With("parameter", "key").With("group_by", names)
	}
	if window && (q.Window == nil || q.Running()) {
		return fault.New(fault.Invalid, "invalid_parameter", "query %q has no windows", q.Name).
			With("parameter", "window_start")
	}
	return nil
}
