package oracle

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// compare waits until the query has the outcome that the oracle computes.
func (r *editRun) compare() error {
	want, name := r.history.Evaluate(r.logs), r.query().Name
	r.read = r.logs
	r.steps = append(r.steps, fmt.Sprint("the watermarks should be ", r.history.last.reached))
	if err := r.checkExact(want); err != nil {
		return err
	}
	_, hasKeys := r.node.(*bubbleNode)
	return r.node.await(func() error {
		if err := cmp.Or(r.compareStatus(want), r.compareWatermark()); err != nil {
			return err
		}
		results, err := r.node.results(name)
		if err != nil {
			return err
		}
		err = cmp.Or(r.compareRows(want, results), r.ledger.check(r.history, results, hasKeys), r.compareReaders(want))
		if err == nil {
			r.ledger.seen = results
		}
		return err
	})
}

// checkExact checks that the edits which the node has chosen leave the view and the readers as in a fresh run.
func (r *editRun) checkExact(edited *Outcome) error {
	if !r.isExact || len(r.history.edits) == 1 || r.query().Window == 0 && !r.hasReaders {
		return nil
	}
	return sameSet("row after an edit that should be exact", r.history.Unedited().table(), edited.table())
}

func (r *editRun) compareStatus(want *Outcome) error {
	got, err := r.node.status(r.query().Name)
	switch w := want.Counts; {
	case err != nil:
		return err
	case got.in != w.In || got.late != w.Late || got.dead != w.DeadLettered:
		return fmt.Errorf("counts: want %+v, got %+v", w, got)
	case got.resultsFrom != 0:
		return fmt.Errorf("the results start over at %d", got.resultsFrom)
	}
	return nil
}

// compareRows compares the view and the sinks. Those without a key have the results, so they fold to the same rows.
func (r *editRun) compareRows(want *Outcome, results []result) (err error) {
	q := r.query()
	var view []string
	if q.Window > 0 {
		if view, err = r.node.view(q.Name); err != nil {
			return err
		}
		if err := cmp.Or(sameView(q, want, view), r.compareRecomputed(q.Name, want)); err != nil {
			return err
		}
	}
	if q.hasSinkKey() {
		return r.compareKeyedSink(want, view)
	}
	written, err := valuesOf(r.node, r.sinks...)
	return cmp.Or(err, sameList("record of the sink", rowsOf(results), written))
}

// sameView checks that a view has the latest row of each group.
func sameView(q *Query, want *Outcome, view []string) error {
	latest := map[string]string{}
	for _, g := range want.Groups {
		if g.Row != "" {
			latest[g.Group()] = g.Row
		}
	}
	if !q.Changes {
		return sameSet("row of the view", slices.Collect(maps.Values(latest)), view)
	}
	if len(view) < len(latest) { // which of its open windows is the latest depends on the commits
		return fmt.Errorf("the view has %d of %d groups", len(view), len(latest))
	}
	return sameTable("view", want.table(), view, want.failures(), q.Running)
}

// compareRecomputed compares all rows that the current version of a query has computed, also before it took over.
func (r *editRun) compareRecomputed(name string, want *Outcome) error {
	node, ok := r.node.(*bubbleNode)
	if !ok {
		return nil
	}
	rows, err := node.recomputed(name)
	switch {
	case err != nil:
		return err
	case r.query().Changes:
		return sameTable("table of "+name, byValue(want.table()), byValue(lastRows(rows)), want.failures(), true)
	}
	return sameSet("recomputed row of "+name, want.final(), rowsOf(rows))
}

// compareReaders checks that the readers have all rows of the current version.
func (r *editRun) compareReaders(want *Outcome) error {
	if !r.hasReaders {
		return nil
	}
	name := r.query().Name
	for _, suffix := range []string{copyReader, countReader} {
		if _, err := r.node.status(name + suffix); err != nil {
			return fmt.Errorf("%s: %w", name+suffix, err)
		}
	}
	counted, err := r.node.view(name + countReader)
	if err != nil {
		return err
	}
	got, least, most := 0, len(want.table()), len(want.table())
	if counted != nil {
		got = int(parse([]byte(counted[0])).member("n").i)
	}
	if r.query().Changes {
		most += want.failures()
	}
	if got < least || got > most {
		return fmt.Errorf("a reader counts %d of %d rows", got, least)
	}
	return r.compareCopy(want)
}

// compareCopy compares the reader that passes on all rows. Its view has all rows of a table. The results of a stream
// keep their final rows, as those of the query do.
func (r *editRun) compareCopy(want *Outcome) error {
	q := r.query()
	switch {
	case q.Changes && r.isExact:
		return r.compareRecomputed(q.Name+copyReader, want)
	case q.Changes: // after "state=keep", it keeps the fields that it has stored
		return nil
	}
	results, err := r.node.results(q.Name + copyReader)
	delivered := r.history.Delivered()
	if err == nil && len(results) < len(delivered) {
		err = errors.New("the reader lacks results")
	}
	if err != nil {
		return err
	}
	return sameSet("result of the reader", byValue(delivered), byValue(rowsOf(results[len(results)-len(delivered):])))
}

// compareWatermark notices a watermark that has gone back, even if no record happens to fall behind it. It also
// notices rows that are on their way between two steps.
func (r *editRun) compareWatermark() error {
	q, want := r.query(), r.history.last.lowest
	if !q.hasWatermark() {
		return nil
	}
	node, ok := r.node.(*bubbleNode)
	if !ok && want == unmoved {
		return nil
	} else if !ok {
		if j := q.Join; j != nil {
			want = j.progress(want, q.pairsOnArrival(j)).out
		}
		return r.node.hasReleased(q.Name, want)
	}
	got, err := node.watermark(q.Name)
	if err == nil && got != want {
		return fmt.Errorf("the watermark is %d, not %d", got, want)
	}
	return err
}

// sameTable compares the present rows of a query that emits changes. isWhole is false if they lack the earlier windows
// of each group. Each of the groups whose rows fail may still have an older one.
func sameTable(what string, rows, got []string, failures int, isWhole bool) error {
	left := slices.Sorted(slices.Values(got))
	for _, row := range rows {
		if i, found := slices.BinarySearch(left, row); found {
			left = slices.Delete(left, i, i+1)
		} else if isWhole {
			return fmt.Errorf("the %s lacks %s: %w", what, row, sameSet("row", rows, got))
		}
	}
	if len(left) > failures {
		return fmt.Errorf("the %s has %d rows too many: %s", what, len(left), left[0])
	}
	return nil
}

// valuesOf returns the values of the records of some topics.
func valuesOf(node queryNode, topics ...string) (all []string, _ error) {
	for _, topic := range topics {
		_, values, err := node.records(topic)
		if err != nil {
			return nil, err
		}
		all = append(all, values...)
	}
	return all, nil
}

// compareKeyedSink checks that the last records of the keys in the sink's topic are the rows of the view. If the row of
// a group cannot be computed, the view has an outdated one. A sink that came with an edit may lack that row.
func (r *editRun) compareKeyedSink(want *Outcome, view []string) error {
	topic := r.query().Sink
	keys, values, err := r.node.records(topic)
	if err != nil {
		return err
	}
	last := map[string]string{}
	for i, key := range keys {
		last[key] = values[i]
		if !strings.HasPrefix(values[i], "{") {
			delete(last, key)
		}
	}
	got := slices.DeleteFunc(slices.Collect(maps.Values(last)), func(row string) bool {
		return slices.Contains(r.leftovers, row) && !slices.Contains(view, row)
	})
	if topic != r.c.Query.Sink {
		current := want.table()
		view = slices.DeleteFunc(slices.Clone(view), func(row string) bool {
			return !slices.Contains(current, row) && !slices.Contains(got, row)
		})
	}
	return sameSet("row of the sink", view, got)
}
