package oracle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/log"
	"leat/queries/fakebus"
	"leat/queries/plan"
)

const defaultGraphs = defaultCases * 3 / 4

// TestGraphs holds queries of several stages against the oracle. LEAT_ORACLE_CASES says over how many graphs,
// LEAT_ORACLE_SEED which one is the first.
func TestGraphs(t *testing.T) {
	t.Parallel()
	debug.SetGCPercent(gcPercent)
	var tally graphTally
	cases := eachCase(t, defaultGraphs, func(seed uint64) error {
		g := GenerateGraph(seed)
		if err := checkGraph(t.Context(), g, &tally); err != nil {
			return errors.New(explainGraph(t.Context(), g, err))
		}
		return nil
	})
	tally.check(t, cases)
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

func (g *graphTally) check(t *testing.T, cases uint64) {
	t.Helper()
	rows, late, dead, withdrawn, restarted := g.rows.Load(), g.late.Load(), g.dead.Load(), g.withdrawn.Load(), g.restarted.Load()
	spilled := g.keyed.missed.Load()
	t.Logf("summary: of %d graphs, %d had rows, %d late rows, %d dead letters, %d withdrawals, %d restarts, %d state on disk",
		cases, rows, late, dead, withdrawn, restarted, spilled)
	if cases >= defaultGraphs && !t.Failed() && (rows < cases/2 || min(late, dead, withdrawn, restarted, spilled) < cases/20) {
		t.Error("that is too few")
	}
}

// explainGraph shrinks a failing graph and prints it with the command that reruns it.
func explainGraph(ctx context.Context, g *Graph, first error) string {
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
		"rerun with: LEAT_ORACLE_SEED=%[1]d LEAT_ORACLE_CASES=1 go test -run '^TestGraphs$' ./tests/oracle",
		g.Seed, first, last, g, newGraphRun(g).s)
}

func newGraphRun(g *Graph) *caseRun {
	c := &Case{Seed: g.Seed, Query: &Query{UntilEnd: g.UntilEnd}, Topics: g.Topics, Logs: make([][]Record, len(g.Logs))}
	e := &caseRun{Bus: fakebus.New(), c: c, s: newSchedule(c), held: &fakebus.Values{}}
	e.s.trouble, e.s.troubles = pick(e.s, 0, 0.1, 0.3, 0.6), pick(e.s, 1, 1, 2, 4)
	e.s.keyed.release03 = 0 // such queries are refused during an upgrade
	return e
}

// checkGraph runs a graph and compares its results after each round. The records of a round arrive while jobs are
// killed and others continue.
func checkGraph(ctx context.Context, g *Graph, tally *graphTally) (err error) {
	e := newGraphRun(g)
	var logged strings.Builder
	e.s.options.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v\n%s\n%s", cause, strings.ReplaceAll(logged.String(), `\n`, "\n"), debug.Stack())
		}
	}()
	ctx, stop := context.WithTimeout(ctx, time.Minute) // so that a query that hangs is reported with its seed
	defer stop()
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
	e.Interfere(e.judge())
	feed := e.newFeed()
	for n, end := range g.Rounds {
		if err := e.runRound(ctx, g, feed, end); err != nil {
			return err
		}
		got, err := e.observe()
		if err != nil {
			return err
		}
		want := g.Evaluate(end)
		if err := graphDifference(g, want, got); err != nil {
			return fmt.Errorf("after round %d: %w", n, err)
		}
		if n == len(g.Rounds)-1 {
			tally.add(e, want, got)
		}
	}
	return nil
}

// runRound appends the records up to an append time, and runs the query until it has nothing more to do.
func (e *caseRun) runRound(ctx context.Context, g *Graph, feed *feeding, end int64) error {
	e.c.Logs = g.logsUntil(end)
	e.at = slices.Repeat([]log.Offset{-1}, len(g.Logs))
	for p, records := range e.c.Logs {
		feed.left += len(records) - feed.next[p]
		if !slices.ContainsFunc(e.plan.Sources, func(s plan.Source) bool { return s.Topic == g.Topics[p] }) {
			e.at[p] = log.Offset(len(records)) // a shrunk graph may not read the topic
		}
	}
	later := 0
	if !g.UntilEnd {
		later = int(float64(feed.left) * (1 - e.s.before))
	}
	if err := feed.run(func(f *feeding) bool { return f.left > later }); err != nil {
		return err
	}
	return e.run(ctx, feed)
}

// graphDifference says in what the engine departs from the oracle, nil if in nothing.
func graphDifference(g *Graph, want *GraphOutcome, got *observed) error {
	if err := sameGraphRows(g, want, got); err != nil {
		return err
	}
	var late []string
	for _, text := range got.late {
		l, err := parseGraphLetter(text)
		if err != nil {
			return err
		}
		late = append(late, lateText(l.place(), l.EventTime, l.Watermark))
	}
	if err := sameSet("late row", want.Late, late); err != nil {
		return err
	}
	if err := sameGraphDead(g, want, got); err != nil {
		return err
	}
	n := got.counts
	switch {
	case n.In != n.Used+n.Filtered+n.Late+n.DeadLettered || min(n.Used, n.Filtered, n.Waiting) < 0:
		return fmt.Errorf("rows got lost: %+v", n)
	case n.In < want.In || n.In > want.In+want.Extra+n.Late+n.DeadLettered:
		return fmt.Errorf("%d records with %d further elements are counted as %+v", want.In, want.Extra, n)
	case n.Out != int64(len(got.rows)) || n.Late != int64(len(late)) || n.DeadLettered+n.FailedPanes != int64(len(got.dead)):
		return fmt.Errorf("%d rows, %d late rows and %d dead letters are counted as %+v", len(got.rows), len(late),
			len(got.dead), n)
	case g.UntilEnd && (n.Waiting != 0 || got.stateBytes != 0 && g.Root.shape() != changing):
		return fmt.Errorf("%d rows wait at the end, and %d bytes of state are left", n.Waiting, got.stateBytes)
	}
	return nil
}

func sameSet(what string, want, got []string) error {
	return sameList(what+", sorted,", slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got)))
}

func sameGraphRows(g *Graph, want *GraphOutcome, got *observed) error {
	switch root := g.Root; {
	case root.shape() == changing:
		// A group with "ttl" that ends is withdrawn if "having" drops it, although it may never have had a row.
		mayBeUnknown := root.Running && root.Window != endless
		p, err := got.present(mayBeUnknown)
		if err != nil {
			return err
		}
		return sameSet("present row", want.Rows[0], p.rows)
	case len(want.Rows) == 1:
		return sameList("row", want.Rows[0], got.rows)
	}
	return sameShuffle(want.Rows, got.rows)
}

// graphLetter is a record of the late or dead-letter log.
type graphLetter struct {
	letter
	Stage     string `json:"stage"`
	EventTime int64  `json:"event_time"`
	Watermark int64  `json:"watermark"`
}

func parseGraphLetter(text string) (l graphLetter, err error) {
	if err := json.Unmarshal([]byte(text), &l); err != nil || l.Topic == nil {
		return l, fmt.Errorf("the letter %s has no topic: %v", text, err)
	}
	return l, nil
}

func (l graphLetter) place() string {
	if l.Partition == nil {
		return ""
	}
	return placeText(*l.Topic, *l.Partition, int(*l.Offset))
}

// sameGraphDead compares the dead letters of streams. Of tables it only expects one for each stage that fails now.
func sameGraphDead(g *Graph, want *GraphOutcome, got *observed) error {
	name := func(s *Stage) string {
		if s == g.Root {
			return ""
		}
		return s.Name
	}
	overTables := map[string]bool{}
	for _, s := range g.stages() {
		overTables[name(s)] = s.inputShape() == changing
	}
	var dead, wanted []string
	failing, byStage := map[string]bool{}, map[Letter]int{}
	for _, text := range got.dead {
		l, err := parseGraphLetter(text)
		if err != nil {
			return err
		}
		failing[l.Stage] = true
		if l.Partition == nil && overTables[l.Stage] || l.Partition != nil && isTableTopic(*l.Topic) {
			continue
		}
		dead = append(dead, l.Operator+" "+l.place())
		byStage[Letter{Operator: l.Stage + " " + l.Operator, Place: l.place()}]++
	}
	for _, l := range want.Dead {
		wanted = append(wanted, l.Operator+" "+l.Place)
	}
	if err := sameSet("dead letter", wanted, dead); err != nil {
		return fmt.Errorf("%w\nall are:\n%.2000s", err, strings.Join(got.dead, "\n"))
	}
	for _, l := range want.Dead {
		if l.Stage == nil {
			continue
		}
		in := Letter{Operator: name(l.Stage) + " " + l.Operator, Place: l.Place}
		if byStage[in]--; byStage[in] < 0 {
			return fmt.Errorf("the dead letter %s %s is not one of the stage %q:\n%.2000s", l.Operator, l.Place, name(l.Stage),
				strings.Join(got.dead, "\n"))
		}
	}
	for _, s := range want.Failing {
		if !failing[name(s)] && !readsTopic(s) {
			return fmt.Errorf("a row of a table fails in the stage %q, which has no dead letter", name(s))
		}
	}
	return nil
}

func isTableTopic(name string) bool { return slices.Contains(tableTopics, name) }

// readsTopic reports whether a stage has a source that it may share with others, whose dead letters are not its own.
func readsTopic(s *Stage) bool {
	return slices.ContainsFunc(s.Inputs, func(in *Input) bool { return in.Stage == nil && (in.Where != nil || in.Unnest != nil) })
}
