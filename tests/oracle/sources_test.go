package oracle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/source/store"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// sourceShard has the topics of the source "db".
const sourceShard = fakebus.DataShard + 1

// TestGraphsOverASource runs the graphs that read only tables over the topics of a source. The records with one append
// time are a transaction, which is stored in pieces. Wherever a round ends, the results have to be those of a cut.
func TestGraphsOverASource(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachCase(t, defaultGraphs, func(seed uint64) error {
		g := GenerateGraph(seed)
		if slices.ContainsFunc(g.Topics, func(topic string) bool { return !isTableTopic(topic) }) {
			return nil
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if err := checkSourceGraph(t.Context(), overSource(g)); err != nil {
					t.Errorf("%v\n%s\nrerun with: LEAT_SEED=%d LEAT_ORACLE_CASES=1 go test "+
						"-run '^TestGraphsOverASource$' ./tests/oracle", err, g, seed)
				}
			})
		})
		return nil
	})
}

// overSource changes a graph so that each table is a topic of the source, with one partition.
func overSource(g *Graph) *Graph {
	topics, logs := slices.Compact(slices.Clone(g.Topics)), g.Logs
	g.Logs = make([][]Record, len(topics))
	for p, records := range logs {
		to := slices.Index(topics, g.Topics[p])
		g.Logs[to] = append(g.Logs[to], records...)
	}
	for i := range topics {
		slices.SortStableFunc(g.Logs[i], func(a, b Record) int { return cmp.Compare(a.AppendMs, b.AppendMs) })
		topics[i] = bus.SourceTopic("db", topics[i])
	}
	for _, s := range g.stages() {
		for _, in := range s.Inputs {
			if isTableTopic(in.Topic) {
				in.Topic = bus.SourceTopic("db", in.Topic)
			}
		}
	}
	g.Topics, g.outcomes = topics, nil
	g.UntilEnd = g.UntilEnd && !g.isTimed() // its now() would not be that of its cut
	return g
}

func checkSourceGraph(ctx context.Context, g *Graph) error {
	e := newGraphRun(g)
	for _, topic := range g.Topics {
		if _, err := e.CreateOwned(ctx, topic, sourceShard); err != nil {
			return err
		}
	}
	compiled, _, problems := plan.Names{Topics: e}.Compile(ctx, g.JSON())
	if len(problems) > 0 {
		return problems.Fault()
	}
	e.plan, e.s.options.FixedEpochs, e.s.troubles = compiled, false, 10
	judge := e.judge()
	e.Interfere(func(call int, t bus.Txn) fakebus.Outcome {
		if t.Shard == sourceShard {
			return fakebus.Pass
		}
		return judge(call, t)
	})
	var wholes []log.Offset
	e.Watch(func(t bus.Txn) {
		if len(t.Puts) > 0 && t.Puts[0].Key == checkpoint.Key(queryID) {
			saved, _ := bus.DecodeDoc[checkpoint.Checkpoint](t.Puts[0])
			wholes = append(wholes, *saved.Whole)
		}
	})
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- e.followSource(running) }()
	cuts, err := e.writeSource(ctx, g)
	time.Sleep(time.Minute)
	stop()
	if err := errors.Join(err, <-ended); err != nil {
		return err
	}
	got, err := observe(e.Bus, queryID)
	if err != nil {
		return err
	}
	return areStatesOfCuts(g, got, wholes, cuts)
}

// followSource runs jobs until the query has completed or ctx ends.
func (e *caseRun) followSource(ctx context.Context) error {
	for n := 0; ; n++ {
		c := engine.Config{
			ID: queryID, Owner: fmt.Sprint("owner ", n), Shard: fakebus.DataShard, Plan: e.plan, Topics: e.Bus, Docs: e.Bus,
			Values: e.held, Clock: querytest.BubbleClock{}, Options: e.s.options,
			Moments: &moments.Finder{Log: e.Bus, Topics: e.Bus, Docs: e.Bus},
		}
		e.configureKeyed(&c, n)
		switch err := engine.NewJob(c).Run(ctx); {
		case err == nil || ctx.Err() != nil:
			return nil
		case !errors.Is(err, fakebus.ErrKilled) && !fault.Retryable(err) && !bus.IsFenced(err):
			return err
		}
	}
}

// writeSource stores the logs of a graph, and returns the times of the cuts at which all tables were whole.
func (e *caseRun) writeSource(ctx context.Context, g *Graph) (cuts []int64, err error) {
	w, err := store.Open(ctx, store.Config{
		Source: "db", Shard: sourceShard, Tables: g.Topics, Topics: e.Bus, Docs: e.Bus, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}
	defer w.Close()
	flush := func(failed error) {
		err = errors.Join(err, failed, w.Flush())
		if e.s.IntN(2) == 0 {
			time.Sleep(time.Duration(e.s.IntN(2000)) * time.Millisecond) // the query comes to rest first
		}
	}
	next, last := make([]int, len(g.Logs)), g.Rounds[len(g.Rounds)-1]
	for now := int64(firstAppend); now <= last; now += 5 * (1 + e.s.Int64N(4)) {
		if now+20 > last {
			now = last
		}
		copied := -1 // the table that is not whole after this transaction
		if now < last && e.s.IntN(5) == 0 {
			copied = e.s.IntN(len(g.Logs))
		}
		for i, table := range w.Tables() {
			table.Describe(store.Table{State: store.Following})
			if i == copied {
				table.Describe(store.Table{State: store.Copying})
			}
		}
		for i, records := range g.logsUntil(now) {
			for _, r := range records[next[i]:] {
				if i == copied { // the copy has the row later
					break
				}
				w.Tables()[i].Put(nil, r.Key, r.Value)
				if e.s.IntN(3) == 0 {
					flush(w.Mark(nil))
				}
				next[i]++
			}
		}
		flush(w.Commit(nil, now))
		if copied < 0 || !e.readsTopic(g.Topics[copied]) {
			cuts = append(cuts, now)
		}
	}
	return cuts, err
}

func (e *caseRun) readsTopic(name string) bool { return slices.Contains(e.plan.Topics(), name) }

// areStatesOfCuts fails unless the results up to each Whole are those of a cut, in the order of the cuts.
func areStatesOfCuts(g *Graph, got *observed, wholes []log.Offset, cuts []int64) error {
	if !slices.IsSorted(wholes) || int(wholes[len(wholes)-1]) != len(got.rows) {
		return fmt.Errorf("there are %d results, and the checkpoints had Whole at %v", len(got.rows), wholes)
	}
	for _, whole := range slices.Compact(wholes) {
		left := cuts
		if int(whole) == len(got.rows) && !g.UntilEnd {
			left = cuts[len(cuts)-1:]
		} else if whole == 0 && len(got.rows) > 0 {
			continue
		}
		part := &observed{rows: got.rows[:whole], keys: got.keys[:whole]}
		at := slices.IndexFunc(left, func(cut int64) bool { return sameGraphRows(g, g.Evaluate(cut), part) == nil })
		if at < 0 {
			return fmt.Errorf("the results up to %d are those of none of the cuts at %v; at the first of them: %w", whole,
				left, sameGraphRows(g, g.Evaluate(left[0]), part))
		}
		cuts = left[at:]
	}
	return nil
}
