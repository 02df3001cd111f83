package oracle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
)

const defaultGraphs = defaultCases * 3 / 4

// TestGraphs holds queries of several stages against the oracle. LEAT_ORACLE_CASES says over how many graphs,
// LEAT_SEED which one is the first.
func TestGraphs(t *testing.T) {
	t.Parallel()
	graphTest{generate: GenerateGraph, usual: defaultGraphs, withdrawsEvery: 20}.run(t)
}

// graphTest compares the graphs of a generator with the oracle. A run with at least the usual number of graphs also
// fails if they are too simple.
type graphTest struct {
	generate func(seed uint64) *Graph
	usual    uint64
	// withdrawsEvery is the greatest number of graphs that there may be to one whose query withdraws a row.
	withdrawsEvery uint64
	// parts names what a graph contains, and may be nil. Each name in want has to occur in some graph.
	parts func(*Graph) []string
	want  []string
}

func (test graphTest) run(t *testing.T) {
	t.Helper()
	debug.SetGCPercent(gcPercent)
	var tally graphTally
	var seen sync.Map
	cases := eachCase(t, uint64(testenv.Count(30, int(test.usual))), func(seed uint64) error {
		g := test.generate(seed)
		if test.parts != nil {
			for _, part := range test.parts(g) {
				seen.Store(part, true)
			}
		}
		if err := checkGraph(t.Context(), g, &tally); err != nil {
			return errors.New(explainGraph(t.Context(), t.Name(), g, err))
		}
		return nil
	})
	tally.check(t, cases, test)
	if cases < test.usual || t.Failed() {
		return
	}
	for _, part := range test.want {
		if _, found := seen.Load(part); !found {
			t.Errorf("no graph has %s", part)
		}
	}
}

// graphTally counts the graphs in which something has happened, to show that the generator reaches it.
type graphTally struct {
	rows, late, dead, withdrawn, restarted atomic.Uint64
	keyed                                  keyedTally
}

func (g *graphTally) add(e *caseRun, want *GraphOutcome, got *observed) {
	for count, happened := range map[*atomic.Uint64]bool{
		&g.rows: len(slices.Concat(want.Rows...)) > 0, &g.late: len(got.late) > 0, &g.dead: len(got.dead) > 0,
		&g.withdrawn: slices.ContainsFunc(got.keys, isWithdrawal), &g.restarted: e.started.Load() > 1,
	} {
		if happened {
			count.Add(1)
		}
	}
	g.keyed.add(got.keyed)
}

func (g *graphTally) check(t *testing.T, cases uint64, test graphTest) {
	t.Helper()
	rows, late, dead, withdrawn, restarted := g.rows.Load(), g.late.Load(), g.dead.Load(), g.withdrawn.Load(), g.restarted.Load()
	spilled := g.keyed.missed.Load()
	t.Logf("summary: %s: of %d graphs, %d had rows, %d late rows, %d dead letters, %d withdrawals, %d restarts, "+
		"%d state on disk", t.Name(), cases, rows, late, dead, withdrawn, restarted, spilled)
	tooFew := rows < cases/2 || min(late, dead, restarted, spilled) < cases/20 || withdrawn < cases/test.withdrawsEvery
	if cases >= test.usual && !t.Failed() && tooFew {
		t.Error("that is too few")
	}
}

// explainGraph shrinks a failing graph and prints it with the command that reruns it.
func explainGraph(ctx context.Context, test string, g *Graph, first error) string {
	last := first
	g.Shrink(func() bool {
		if errors.Is(last, context.DeadlineExceeded) { // each try would take as long
			return false
		}
		err := checkGraph(ctx, g, &graphTally{})
		if err == nil || errors.Is(err, errRefused) && err.Error() != first.Error() {
			return false
		}
		last = err
		return true
	})
	return fmt.Sprintf("seed %d: %.300v\n\nshrunk: %v\n%s%+v\n"+
		"rerun with: LEAT_SEED=%[1]d LEAT_ORACLE_CASES=1 go test -run '^%[6]s$' ./tests/oracle",
		g.Seed, first, last, g, newGraphRun(g).s, test)
}

func newGraphRun(g *Graph) *caseRun {
	c := &Case{Seed: g.Seed, Query: &Query{UntilEnd: g.UntilEnd}, Topics: g.Topics, Logs: make([][]Record, len(g.Logs))}
	e := &caseRun{Bus: fakebus.New(), c: c, s: newSchedule(c), held: &fakebus.Values{}}
	e.s.trouble, e.s.troubles = pick(e.s, 0, 0.1, 0.3, 0.6), pick(e.s, 1, 1, 2, 4)
	e.s.stepwise = !e.startsComplete() && e.s.IntN(2) == 0 // otherwise a query often gets all records while it catches up
	for key, value := range graphValues {
		e.held.Put(graphNamespace, key, value)
	}
	return e
}

// productLine matches the places in a stack that are outside of the runtime and the tests.
var productLine = regexp.MustCompile(`(operators|dataflow|queries|codecs)/[\w/]+\.go:\d+`)

// checkGraph runs a graph and compares its results after each round. The records of a round arrive while jobs are
// killed and others continue.
func checkGraph(ctx context.Context, g *Graph, tally *graphTally) (err error) {
	e := newGraphRun(g)
	var logged strings.Builder
	e.s.options.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	defer func() {
		if cause := recover(); cause != nil {
			lines := productLine.FindAllString(logged.String()+string(debug.Stack()), 10)
			err = fmt.Errorf("panic: %v\n%s", cause, strings.Join(lines, "\n"))
		}
	}()
	ctx, stop := context.WithTimeout(ctx, time.Minute) // so that a query that hangs is reported with its seed
	defer stop()
	if err := e.createGraph(ctx, g); err != nil {
		return err
	}
	feed := e.newFeed()
	written := 0
	for n, end := range g.Rounds {
		if err := e.runRound(ctx, g, feed, end); err != nil {
			return err
		}
		got, err := e.observe()
		if err != nil {
			return err
		}
		want := g.Evaluate(end)
		if g.SQL != nil {
			err = sqlDifference(g, end, got)
		} else {
			err = errors.Join(graphDifference(g, want, got), areUniqueKeys(g, want))
		}
		if err == nil && e.startsComplete() && readsOnlyTables(e.plan) {
			err = areNetChanges(got.keys[written:], n == 0)
		}
		written = len(got.keys)
		if err != nil {
			return fmt.Errorf("after round %d: %w", n, err)
		}
		if n == len(g.Rounds)-1 {
			tally.add(e, want, got)
			if err := e.checkOnce(ctx, g, want, got.counts); err != nil {
				return err
			}
			return e.checkReader(ctx, g, want, got)
		}
	}
	return nil
}

// createGraph creates the topics of a graph, and compiles its query.
func (e *caseRun) createGraph(ctx context.Context, g *Graph) error {
	for _, topic := range slices.Compact(slices.Clone(g.Topics)) {
		partitions := len(slices.DeleteFunc(slices.Clone(g.Topics), func(name string) bool { return name != topic }))
		if err := e.CreateTopic(topic, int32(partitions)); err != nil {
			return err
		}
	}
	compiled, _, problems := plan.Names{Topics: e}.Compile(ctx, g.JSON())
	if err := problems.Fault(); err != nil {
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	e.plan = compiled
	e.s.favourDeferral(compiled)
	e.Interfere(e.judge())
	return nil
}

// runRound appends the records up to an append time, and runs the query until it has nothing more to do.
func (e *caseRun) runRound(ctx context.Context, g *Graph, feed *feeding, end int64) error {
	e.c.Logs = g.logsUntil(end)
	before := slices.Repeat([]log.Offset{-1}, len(g.Logs))
	for p, topic := range g.Topics {
		if !slices.ContainsFunc(e.plan.Sources, func(s plan.Source) bool { return s.Topic == topic }) {
			e.c.Logs[p], before[p] = nil, 0 // a shrunk graph may not read the topic
		}
		feed.left += len(e.c.Logs[p]) - feed.next[p]
	}
	run := func() error {
		e.at = slices.Clone(before)
		return e.run(ctx, feed)
	}
	later := int(float64(feed.left) * (1 - e.s.before))
	if e.startsComplete() {
		later = 0
		e.SetTime(end) // log time does not go back with the append times
	}
	if err := feed.run(func(f *feeding) bool { return f.left > later }); err != nil {
		return err
	}
	if err := run(); err != nil || e.startsComplete() || !g.isTimed() {
		return err
	}
	e.SetTime(end) // time passes without a record
	return run()
}

// startsComplete reports whether all records of a round are there before a job starts.
func (e *caseRun) startsComplete() bool { return e.c.Query.UntilEnd || e.s.before == 1 }

func readsOnlyTables(p *plan.Plan) bool {
	return !slices.ContainsFunc(p.Sources, func(s plan.Source) bool { return !isTableTopic(s.Topic) })
}

// areNetChanges fails if a query that has caught up with its tables has written a row on the way there. keys are those
// of the results that it has written. first says that it had none before.
func areNetChanges(keys []string, first bool) error {
	seen := map[string]bool{}
	for i, key := range keys {
		if isWithdrawal(key) && (first || seen[key[:1]+key[2:]]) || seen[key] {
			return fmt.Errorf("result %d of the round changes a row again, although the tables were complete: %q", i, key)
		}
		seen[key] = true
	}
	return nil
}
