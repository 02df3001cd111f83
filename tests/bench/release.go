//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Rows once more, with the program and with the last release in turn.

// trial is a measurement that both programs can do. prepare fills a node, and returns what is measured. A measurement
// that also does work that its rate leaves out has to set busyCores itself, for the time that the rate covers.
type trial struct {
	what    string
	unit    string // of the rate
	prepare func(e *engineBench) (func() (outcome, error), error)
}

// input is a topic with events.
type input struct {
	topic              string
	partitions, events int
	sparse             bool // each event has a window of its own
}

// fillOnce creates and fills the topics that the node does not have yet.
func (e *engineBench) fillOnce(inputs ...input) error {
	for _, in := range inputs {
		if _, err := e.leat.client.Topic(e.ctx, in.topic); err == nil {
			continue
		}
		generated := newEvents()
		if in.sparse {
			generated.apart = windowMs
		}
		if err := e.fill(e.leat, in.topic, in.partitions, e.scaled(in.events), generated); err != nil {
			return err
		}
	}
	return nil
}

// queryTrial measures a bounded query. sink is the topic that it writes, "" for none.
func queryTrial(what, spec, sink string, inputs ...input) trial {
	return trial{what, "events/s", func(e *engineBench) (func() (outcome, error), error) {
		return func() (outcome, error) { return e.runQuery(e.leat, spec, sink) }, e.fillOnce(inputs...)
	}}
}

// windowTrials are the query with windows over one partition and over many.
func windowTrials(cores string) (all []trial) {
	for _, n := range []int{1, partitions} {
		in := input{topic: fmt.Sprint("events-", n), partitions: n, events: eventsToRead}
		all = append(all, queryTrial(fmt.Sprintf("query with windows, %s, %s", plural(n, "partition"), cores),
			fmt.Sprintf(windowQuery, in.topic, "10s"), "", in))
	}
	return all
}

func oneCoreTrials() []trial {
	return append(windowTrials("1 core"),
		queryTrial("join of two topics", fmt.Sprintf(joinQuery, "left", "right"), "",
			input{"left", 1, eventsToJoin, false}, input{"right", 1, eventsToJoin, false}),
		queryTrial("join with one event to a window", fmt.Sprintf(joinQuery, "sparse-left", "sparse-right"), "",
			input{"sparse-left", 1, eventsToJoin, true}, input{"sparse-right", 1, eventsToJoin, true}),
		queryTrial("join of two tables with groups", fmt.Sprintf(tablesQuery, `"until":"end",`), "",
			input{"rows-left", 1, rowsToJoin, false}, input{"rows-right", 1, rowsToJoin, false}))
}

func allCoreTrials() []trial {
	all := windowTrials("all cores")
	for _, n := range []int{1, partitions} {
		in := input{topic: fmt.Sprint("events-", n), partitions: n, events: eventsToRead}
		all = append(all, queryTrial("query that copies to a topic, "+plural(n, "partition"),
			fmt.Sprintf(filterQuery, in.topic)+fmt.Sprintf(filterSink, "copied"), "copied", in))
	}
	atOnce := func(e *engineBench) (func() (outcome, error), error) {
		return func() (outcome, error) { return e.runQueries("shared", queriesAtOnce) },
			e.fillOnce(input{"shared", 2, eventsToScan, false})
	}
	followed := func(e *engineBench) (func() (outcome, error), error) { return e.followRows, nil }
	return append(all, trial{fmt.Sprint(queriesAtOnce, " queries at once"), "events/s", atOnce},
		trial{"SELECT that filters, groups and sorts a topic of JSON", "events/s", (*engineBench).prepareSelect},
		trial{"from produce to the result row", "rows/s", followed})
}

// prepareSelect declares a table with events, and returns the measurement of groupingSelect over it.
func (e *engineBench) prepareSelect() (func() (outcome, error), error) {
	if err := e.fillOnce(input{"events", 1, eventsToScan, false}); err != nil {
		return nil, err
	}
	_, err := e.leat.client.SQL(e.ctx, eventsTable)
	return func() (outcome, error) {
		began := time.Now()
		_, err := e.countRows(e.leat, groupingSelect)
		return outcome{perSecond: float64(e.scaled(eventsToScan)) / time.Since(began).Seconds()}, err
	}, err
}

func clusterTrials() (all []trial) {
	for _, window := range []string{"10m", "10s"} {
		all = append(all, queryTrial("query in a cluster of 3 nodes, windows of "+window,
			fmt.Sprintf(windowQuery, "events", window), "", input{"events", 12, 2 * eventsToRead, false}))
	}
	return all
}

// besideRelease compares the queries on nodes with those of the last release.
func (b *bench) besideRelease() error {
	sides, err := b.bothPrograms()
	if err != nil {
		return err
	}
	for _, part := range []struct {
		trials []trial
		start  func(*engineBench) (stop func(), err error)
	}{
		{oneCoreTrials(), (*engineBench).startBound},
		{allCoreTrials(), (*engineBench).startAlone},
		{clusterTrials(), (*engineBench).startCluster},
	} {
		if err := b.compare(sides, part.trials, part.start); err != nil {
			return err
		}
	}
	return b.compareMemory(sides)
}

// bothPrograms returns the sides of a comparison: the program, and the last release.
func (b *bench) bothPrograms() (sides [2]*engineBench, err error) {
	sides = [2]*engineBench{{settings: b.settings}, {settings: b.settings}}
	sides[1].binary, err = b.releaseBinary()
	return sides, err
}

// startSides starts the nodes of both sides. stop ends them and removes their data, and has to be called after an error
// too.
func (b *bench) startSides(sides [2]*engineBench, start func(*engineBench) (func(), error)) (stop func(), err error) {
	var started []func()
	for i, e := range sides {
		e.data = filepath.Join(b.data, fmt.Sprint("side-", i))
	}
	for i := 0; i < len(sides) && err == nil; i++ {
		if stop, err = start(sides[i]); err == nil {
			started = append(started, stop)
		}
	}
	return func() {
		for _, stop := range started {
			stop()
		}
		for _, e := range sides {
			for _, end := range slices.Backward(e.ends) {
				end()
			}
			e.leat, e.others, e.ends = nil, nil, nil
			_ = os.RemoveAll(e.data) // the directory of the run is removed at its end
		}
	}, err
}

// compare starts nodes of the program and of the release, and runs trials on both.
func (b *bench) compare(sides [2]*engineBench, trials []trial, start func(*engineBench) (func(), error)) error {
	trials = slices.DeleteFunc(trials, func(t trial) bool { return !strings.Contains(t.what, b.report.only) })
	if len(trials) == 0 {
		return nil
	}
	stop, err := b.startSides(sides, start)
	defer stop()
	if err != nil {
		return err
	}
	for _, t := range trials {
		now, err1 := t.prepare(sides[0])
		then, err2 := t.prepare(sides[1])
		if err := errors.Join(err1, err2); err != nil {
			return fmt.Errorf("%s: %w", t.what, err)
		}
		all, err := alternate(b.rounds, contestant{t.what, whenIdle(sides, sides[0].metered(now))},
			contestant{t.what + " in " + releaseName, whenIdle(sides, sides[1].metered(then))})
		if err != nil {
			return err
		}
		b.report.add(releaseRow(t.what, t.unit, all[0], all[1]))
	}
	return nil
}

// compareEach runs each trial on new nodes, so that the disk holds the data of only one. prepare starts the nodes, and
// adds to ends what stops them.
func (b *bench) compareEach(trials ...trial) error {
	sides, err := b.bothPrograms()
	for i := 0; i < len(trials) && err == nil; i++ {
		err = b.compare(sides, trials[i:i+1], func(*engineBench) (func(), error) { return func() {}, nil })
	}
	return err
}

// on returns a trial for compareEach that begins by starting nodes.
func (t trial) on(start func(*engineBench) (stop func(), err error)) trial {
	return trial{t.what, t.unit, func(e *engineBench) (func() (outcome, error), error) {
		stop, err := start(e)
		if err != nil {
			return nil, err
		}
		e.ends = append(e.ends, stop)
		return t.prepare(e)
	}}
}

// whenIdle returns a measurement that first lets both sides finish their background work.
func whenIdle(sides [2]*engineBench, measure func() (outcome, error)) func() (outcome, error) {
	return func() (outcome, error) {
		awaitIdle(sides[:]...)
		return measure()
	}
}

// awaitIdle waits until the processes of each side hardly use the processors, and then syncs their files. The wait is
// limited, because some nodes are never idle.
func awaitIdle(sides ...*engineBench) {
	const step, patience, idleCores = 50 * time.Millisecond, 2 * time.Second, 0.1
	pause := func() (outcome, error) {
		time.Sleep(step)
		return outcome{}, nil
	}
	for _, e := range sides {
		for range patience / step {
			if out, err := e.metered(pause)(); err != nil || out.busyCores < idleCores {
				break // the measurement reports a node that has ended
			}
		}
	}
	syscall.Sync()
}

// metered returns a measurement that also finds out how many cores the nodes have kept busy, unless measure does.
func (e *engineBench) metered(measure func() (outcome, error)) func() (outcome, error) {
	cpu := func() (all time.Duration, err error) {
		if e.leat == nil {
			return 0, nil
		}
		for _, node := range append([]*server{e.leat}, e.others...) {
			used, failed := node.cpu()
			all, err = all+used, errors.Join(err, failed)
		}
		return all, err
	}
	return func() (outcome, error) {
		before, err1 := cpu()
		began := time.Now()
		out, err2 := measure()
		took := time.Since(began)
		after, err3 := cpu()
		out.busyCores = cmp.Or(out.busyCores, (after-before).Seconds()/took.Seconds())
		return out, errors.Join(err1, err2, err3)
	}
}

// repeated returns a measurement that calls do for the time of a run. Each call handles a number of things.
func (o *options) repeated(things int, do func() error) func() (outcome, error) {
	return func() (out outcome, err error) {
		began, calls := time.Now(), 0
		for ; err == nil && (calls == 0 || time.Since(began) < o.run); calls++ {
			err = do()
		}
		return outcome{perSecond: float64(calls*things) / time.Since(began).Seconds()}, err
	}
}

// thenDelete meters a measurement, and then deletes the topic that it has filled. All rounds together would write too
// much for the disk.
func (e *engineBench) thenDelete(topic string, measure func() (outcome, error)) (outcome, error) {
	out, err := e.metered(measure)()
	if err == nil {
		_, err = e.leat.client.DeleteTopic(e.ctx, topic)
	}
	return out, err
}

// asBench returns a bench that measures the node of this side.
func (e *engineBench) asBench() *bench { return &bench{settings: e.settings, leat: e.leat} }

func releaseRow(what, unit string, now, then series) row {
	r := row{what: "beside " + releaseName + ": " + what, rate: amount(now.perSecond()) + " " + unit,
		against: fmt.Sprintf("%.2f of %s", now.ratio(then), releaseName)}
	if now[0].busyCores > 0 {
		perCore := func(o outcome) float64 { return o.perSecond / o.busyCores }
		r.against += fmt.Sprintf(", %.2f by processor time", now.median(perCore)/then.median(perCore))
	}
	return r
}

func (e *engineBench) startBound() (stop func(), err error) {
	e.leat, err = e.startOnOneCore()
	return e.leat.kill, err
}

// aloneDir is the data directory of startAlone.
func (e *engineBench) aloneDir() string { return filepath.Join(e.data, "node") }

func (e *engineBench) startAlone() (stop func(), err error) {
	e.leat, err = startLeat(e.ctx, e.binary, e.aloneDir())
	return e.leat.kill, err
}

// startCluster starts three nodes, of which two lead shards. Each process runs Go code on one processor.
func (e *engineBench) startCluster() (stop func(), err error) {
	c := &clusterBench{settings: e.settings}
	t, err := c.startTrio("trio", [3]int{2, 2, 1}, func(t *trio) { t.procs = 1 })
	if err != nil {
		return nil, err
	}
	e.leat, e.others = t.nodes[0], t.nodes[1:]
	return t.kill, nil
}

// compareMemory measures the rows about memory. They are medians, because the memory of a node depends on when its
// garbage was last collected.
func (b *bench) compareMemory(sides [2]*engineBench) error {
	for _, m := range []struct {
		what, spec string
		events     int
		topics     []string
	}{
		{"memory for the join of two tables", fmt.Sprintf(tablesQuery, ""), rowsToJoin, []string{"rows-left", "rows-right"}},
		{"memory for the groups of a window", groupsQuery, heldGroups, []string{"events"}},
	} {
		if !strings.Contains(m.what, b.report.only) {
			continue
		}
		var mib [2][]float64
		for range b.rounds {
			for i, e := range sides {
				used, _, err := e.memory(e.scaled(m.events), m.spec, m.topics...)
				if err = errors.Join(err, os.RemoveAll(e.data)); err != nil {
					return fmt.Errorf("%s: %w", m.what, err)
				}
				mib[i] = append(mib[i], float64(used)/(1<<20))
			}
		}
		now, then := median(mib[0]), median(mib[1])
		b.report.add(row{what: "beside " + releaseName + ": " + m.what, rate: fmt.Sprintf("%.0f MiB", now),
			against: fmt.Sprintf("%s takes %.2f times as much", releaseName, then/now)})
	}
	return nil
}
