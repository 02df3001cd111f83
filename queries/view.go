package queries

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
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
	// manyRows is the number of new rows from which it is faster to find the last ones of their groups first.
	manyRows = 1 << 16
)

// views has what is kept in memory of the queries whose views were used most recently: indexes to find rows by key, and
// rankings to return them in order.
type views struct {
	most int64      // memory for the rankings in bytes; the indexes together take about half as much
	many log.Offset // manyRows, less in tests

	mu       sync.Mutex
	list     []*queryView // the most recently used one is the last
	rankings []*ranking   // the most recently used one is the last
}

func newViews(stateBytes int64) *views {
	if stateBytes <= 0 {
		return &views{most: maxViewBytes / 4, many: manyRows}
	}
	return &views{most: min(max(stateBytes/4, minViewBytes), maxViewBytes), many: manyRows}
}

func (v *views) of(topics Topics, docs Documents, shard uint64, id string) *queryView {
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
		view = newQueryView(topics, docs, shard, id)
		view.most = max(1<<16, int(v.most/8/viewGroupBytes))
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

// forget drops what is kept of a query.
func (v *views) forget(id string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.list = slices.DeleteFunc(v.list, func(view *queryView) bool { return view.id == id })
	v.rankings = slices.DeleteFunc(v.rankings, func(r *ranking) bool { return r.key.id == id })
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
func (m *Manager) View(ctx context.Context, name string, keys []string, windowStart *int64) (json.RawMessage, error) {
	q, err := m.catalogue.readable(name)
	if err != nil {
		return nil, err
	}
	if err := viewable(q.spec, len(keys), windowStart != nil); err != nil {
		return nil, err
	}
	groups, err := groupKeys(keys)
	if err != nil {
		return nil, err
	}
	none := fault.New(fault.NotFound, "not_found", "query %q has no row for that key yet", name)
	if _, ok := m.config.Topics.Topic(output.Results.Topic(q.ID)); !ok {
		return nil, none
	}
	row, found, err := m.views.of(m.config.Topics, m.config.Docs, q.Shard, q.ID).find(ctx, groups, windowStart)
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

// maxAmbiguousKeys limits the parts of a key that can be read in two ways.
const maxAmbiguousKeys = 8

// groupKeys returns the canonical keys that the parts may stand for, in the order to look for
// them.
func groupKeys(texts []string) ([][]byte, error) {
	keys := [][]byte{nil}
	ambiguous := 0
	for _, text := range texts {
		values := keyValues(text)
		if len(values) > 1 {
			if ambiguous++; ambiguous > maxAmbiguousKeys {
				return nil, fault.New(fault.Invalid, "invalid_parameter",
					`more than %d keys can be a string or another value: write strings in quotes, as "5"`,
					maxAmbiguousKeys).With("parameter", "key")
			}
		}
		longer := make([][]byte, 0, len(keys)*len(values))
		for _, key := range keys {
			for _, v := range values {
				longer = append(longer, codecs.AppendKey(key[:len(key):len(key)], v))
			}
		}
		keys = longer
	}
	return keys, nil
}

// keyValues returns the values that a part of a key may stand for, the likeliest first. A string
// in quotes is that string. Other JSON is its value or, if there is no such group, the text
// itself. Everything else is text.
func keyValues(text string) []codecs.Value {
	written := codecs.StringValue(text)
	switch v, ok := spec.ReadValue(text); {
	case !ok:
		return []codecs.Value{written}
	case v.Kind == codecs.String:
		return []codecs.Value{v}
	default:
		return []codecs.Value{v, written}
	}
}
