//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"leat/client"
	"leat/examples/nexmark"
)

// The queries of examples/nexmark on a node, beside those of testdata/flink/nexmark.sql.

// nexmarkBench has both engines, and the events that they read.
type nexmarkBench struct {
	*engineBench
	flink *driver // nil if only Leat is measured
	// checked are the events over which the rows of the engines are compared.
	checked nexmarkEvents
	// all are the measured events. The queries without bids would have too few of them, and read withoutBids.
	all, withoutBids measuredEvents
}

// measuredEvents are the events of a measurement. Flink also runs a job over start, which are the first of them. That
// time is subtracted, so that neither starting a job nor compiling its code counts.
type measuredEvents struct{ whole, start nexmarkEvents }

const (
	checkedEvents   = 100_000
	measuredNexmark = 10_000_000
	startShare      = 20 // start has one in so many events
)

// nexmarkResult has the events per second of a query in each engine.
type nexmarkResult struct {
	name        string
	leat, flink float64
	cost        queryCost // in Leat
}

func (r nexmarkResult) ratio() float64 { return r.leat / r.flink }

// withNexmarkNode calls measure with a node of its own, and removes its data afterwards.
func (e *engineBench) withNexmarkNode(measure func(*nexmarkBench) error) (err error) {
	own := *e
	n := &nexmarkBench{engineBench: &own}
	n.data = filepath.Join(e.data, "nexmark")
	defer os.RemoveAll(n.data)
	if n.leat, err = startLeat(e.ctx, e.binary, n.aloneDir()); err != nil {
		return err
	}
	defer n.leat.kill()
	return measure(n)
}

// nexmark measures the queries that the flag -queries selects.
func (e *engineBench) nexmark() error {
	specs, err := nexmarkSpecs(e.queries)
	if err != nil {
		return err
	}
	return e.withNexmarkNode(func(n *nexmarkBench) error {
		side, err := n.writeSideInput()
		if err != nil {
			return err
		}
		if n.alone {
			return n.withoutFlink(specs)
		}
		return n.besideFlink(specs, side)
	})
}

// withoutFlink reports the medians of the rounds for each query.
func (n *nexmarkBench) withoutFlink(specs []nexmark.Spec) (err error) {
	if err := n.writeEvents(specs); err != nil {
		return err
	}
	for _, spec := range specs {
		events, runs := &n.eventsOf(spec).whole, make([]queryCost, n.rounds)
		for i := range runs {
			if runs[i], err = n.runLeat(spec, events, func(*client.Query) error { return nil }); err != nil {
				return fmt.Errorf("measure %s: %w", spec.Name, err)
			}
		}
		cost := medianCost(runs...)
		n.report.add(row{what: "Nexmark " + spec.Name, detail: true, against: cost.String(),
			rate: amount(float64(events.readBy(spec))/cost.took.Seconds()) + " events/s"})
	}
	return nil
}

// besideFlink compares the rows of each query with those of Flink, which also warms up Java. Then it measures each
// once. side is the file with the side input of q13.
func (n *nexmarkBench) besideFlink(specs []nexmark.Spec, side string) error {
	source, err := n.testdata("flink")
	if err == nil {
		n.flink, err = n.startFlink("Nexmark", "Parallel", filepath.Join(source, "nexmark.sql"), side)
	}
	if n.flink == nil {
		return err
	}
	defer n.flink.stop()
	if err := n.writeEvents(specs); err != nil {
		return err
	}
	var differences error
	for _, spec := range specs {
		if err := n.check(spec); err != nil {
			differences = errors.Join(differences, fmt.Errorf("compare the rows of %s: %w", spec.Name, err))
		}
	}
	if differences != nil {
		return differences
	}
	results := make([]nexmarkResult, len(specs))
	for i, spec := range specs {
		if results[i], err = n.measure(spec); err != nil {
			return fmt.Errorf("measure %s: %w", spec.Name, err)
		}
	}
	all := row{what: "Nexmark beside Flink, all cores", against: summary(results)}
	n.report.add(all)
	if n.report.collects(all) {
		n.report.chart = chart(results)
	}
	return nil
}

// nexmarkSpecs returns the queries with the given names, separated by commas, or all for "". They count exactly.
func nexmarkSpecs(names string) ([]nexmark.Spec, error) {
	all, err := nexmark.Specs()
	for i := range all {
		all[i].JSON = bytes.ReplaceAll(all[i].JSON, []byte("approx_count_distinct"), []byte("count_distinct"))
	}
	if err != nil || names == "" {
		return all, err
	}
	var chosen []nexmark.Spec
	for name := range strings.SplitSeq(names, ",") {
		at := slices.IndexFunc(all, func(s nexmark.Spec) bool { return s.Name == name })
		if at < 0 {
			return nil, fmt.Errorf("examples/nexmark has no query %q; -queries takes names like q5,q9", name)
		}
		chosen = append(chosen, all[at])
	}
	return chosen, nil
}

// writeEvents writes the events that the queries read, and those that only a comparison with Flink needs if it runs.
func (n *nexmarkBench) writeEvents(specs []nexmark.Spec) (err error) {
	files := 0
	if n.flink != nil {
		// Each checked event has a time of its own, so that both engines agree on the first and the last of a group. Flink
		// gets them in one file, because a subtask that is done with a small file may take a second, whose events are late.
		n.checked = nexmarkEvents{name: "checked", number: checkedEvents, rate: 1000, files: 1, onNode: true}
		files, err = runtime.NumCPU(), n.write(&n.checked)
	}
	measured := func(m *measuredEvents, name string, number int, noBids bool) {
		m.whole = nexmarkEvents{name: name, number: n.scaled(number), noBids: noBids, files: files}
		m.start = m.whole
		m.start.name, m.start.number, m.whole.onNode = name+"-start", m.whole.number/startShare, true
		if slices.ContainsFunc(specs, func(s nexmark.Spec) bool { return n.eventsOf(s) == m }) {
			err = errors.Join(err, n.write(&m.whole), n.write(&m.start))
		}
	}
	measured(&n.all, "all", measuredNexmark, false)
	measured(&n.withoutBids, "without-bids", 8*measuredNexmark, true)
	syscall.Sync() // otherwise the first queries would share the disk with these events
	return err
}

// eventsOf returns the events over which a query is measured.
func (n *nexmarkBench) eventsOf(spec nexmark.Spec) *measuredEvents {
	if spec.Reads(nexmark.Bid) {
		return &n.all
	}
	return &n.withoutBids
}

// check runs a query in both engines, and returns an error unless their rows are the same.
func (n *nexmarkBench) check(spec nexmark.Spec) error {
	var ours client.Rows
	_, err := n.runLeat(spec, &n.checked, func(q *client.Query) (err error) {
		ours, err = n.leat.client.Queries().Rows(n.ctx, q.Name, client.Results, 0, 0)
		return err
	})
	if err != nil {
		return err
	}
	var theirs [][]byte
	if _, err := n.runFlink(spec, &n.checked, func(row []byte) { theirs = append(theirs, row) }); err != nil {
		return err
	}
	return sameResults(spec.Name, ours.Rows, theirs)
}

// measure runs a query in Flink, and in Leat before and after that, because the speed of the machine drifts.
func (n *nexmarkBench) measure(spec nexmark.Spec) (r nexmarkResult, err error) {
	events := n.eventsOf(spec)
	var ourRows, theirRows int64
	count := func(q *client.Query) error { ourRows = q.Rows.Out; return nil }
	n.awaitBothIdle()
	before, err1 := n.runLeat(spec, &events.whole, count)
	n.awaitBothIdle()
	start, err2 := n.runFlink(spec, &events.start, func([]byte) {})
	whole, err3 := n.runFlink(spec, &events.whole, func([]byte) { theirRows++ })
	n.awaitBothIdle()
	after, err4 := n.runLeat(spec, &events.whole, count)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return r, err
	}
	read, cost := float64(events.whole.readBy(spec)), medianCost(before, after)
	r = nexmarkResult{name: spec.Name, leat: read / cost.took.Seconds(), flink: read / whole.Seconds(), cost: cost}
	if whole > start { // with a small -scale, the difference is only noise
		r.flink = max(r.flink, (read-float64(events.start.readBy(spec)))/(whole-start).Seconds())
	}
	n.report.add(row{what: "Nexmark " + r.name, rate: amount(r.leat) + " events/s", detail: true,
		against: fmt.Sprintf("%.1f of Flink SQL, %s events/s (%s, less %s); %d rows, and %d from Flink; %v", r.ratio(),
			amount(r.flink), latency(whole), latency(start), ourRows, theirRows, cost)})
	return r, nil
}

// awaitBothIdle keeps one engine from taking the processors while the other is measured. Java stays busy for a while
// after a job, and the node removes the files of a deleted query.
func (n *nexmarkBench) awaitBothIdle() {
	awaitIdle(&engineBench{leat: n.leat, others: []*server{{cmd: n.flink.cmd}}})
}

// runLeat runs a query to its completion. It calls inspect before it deletes the query.
func (n *nexmarkBench) runLeat(spec nexmark.Spec, events *nexmarkEvents, inspect func(*client.Query) error) (
	queryCost, error) {
	name := "nexmark_" + spec.Name
	text := bytes.ReplaceAll(spec.Bounded(), []byte(`"topic": "`), []byte(`"topic": "`+events.name+"-"))
	cost, q, err := n.costOf(n.leat, n.aloneDir(), name, text)
	if err != nil {
		return cost, err
	}
	if want := int64(events.readBy(spec)); q.Rows.In != want || q.Rows.Used+q.Rows.Filtered != want {
		return cost, fmt.Errorf("the query has not used or filtered all %d events: %+v", want, q.Rows)
	}
	if err := inspect(&q); err != nil {
		return cost, err
	}
	_, err = n.leat.client.Queries().Delete(n.ctx, name)
	return cost, err
}

// runFlink returns the time of a job, and calls each with the rows that it has committed.
func (n *nexmarkBench) runFlink(spec nexmark.Spec, events *nexmarkEvents, each func([]byte)) (time.Duration, error) {
	output, format := filepath.Join(n.data, "output"), "json"
	defer os.RemoveAll(output)
	if updatedBy(spec.Name) != "" {
		format = "debezium-json"
	}
	took, err := n.flink.run(strings.Join([]string{spec.Name, filepath.Join(n.data, events.name), output, format}, "\t"))
	if err != nil {
		return 0, err
	}
	files, err := filepath.Glob(filepath.Join(output, "results", "part-*"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return 0, fmt.Errorf("read the rows of Flink: %w", err)
		}
		for row := range bytes.Lines(text) {
			each(row)
		}
	}
	return took, err
}

// summary states the geometric mean of the ratios, and the lowest one.
func summary(results []nexmarkResult) string {
	sum, lowest := 0.0, results[0]
	for _, r := range results {
		sum += math.Log(r.ratio())
		if r.ratio() < lowest.ratio() {
			lowest = r
		}
	}
	return fmt.Sprintf("%.1f of Flink SQL in the geometric mean of %d queries, at least %.1f (%s)",
		math.Exp(sum/float64(len(results))), len(results), lowest.ratio(), lowest.name)
}
