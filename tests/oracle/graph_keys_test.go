package oracle

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"leat/log"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
	"leat/queries/relation"
	"leat/queries/spec"
)

// areUniqueKeys fails if two rows of a table have the same values in the key that is declared for its stage. The oracle
// has no hidden members, so it skips keys that have some. If such a key is not unique, the query or its reader loses
// rows.
func areUniqueKeys(g *Graph, want *GraphOutcome) error {
	q, problems := plan.Names{}.Parse(g.JSON())
	if problems != nil {
		return problems.Fault()
	}
	for _, s := range g.stages() {
		declared := q
		if s != g.Root {
			declared = q.All[slices.IndexFunc(q.Stages, func(stage *spec.Query) bool { return stage.Name == s.Name })]
		}
		if rows := want.stages[s].rows; declared.Rows.IsTable() && declared.Rows.OneRow && len(rows) > 1 {
			return fmt.Errorf("stage %s is declared to have one row, and has %d", s.Name, len(rows))
		}
		key := declared.Rows.Key
		if !declared.Rows.IsTable() || slices.ContainsFunc(key, func(c relation.Column) bool { return c.Hidden || !c.IsField() }) {
			continue
		}
		seen := map[string]bool{}
		for _, r := range want.stages[s].rows {
			var parts []string
			for _, f := range key {
				v := r.record.member(f.Name) // a grouped row has a member for each path in "group_by"
				if v.kind == missing {
					v = r.record.named(f.Name)
				}
				parts = append(parts, v.key())
			}
			key := fmt.Sprintf("%q", parts)
			if seen[key] {
				return fmt.Errorf("the key of stage %s is not unique: a second row has that of %s", s.Name, r.record.json())
			}
			seen[key] = true
		}
	}
	return nil
}

// checkReader runs another query that reads the table of a graph. It tells the rows apart by the key that the graph
// declares, so it has as many rows only if that key is unique.
func (e *caseRun) checkReader(ctx context.Context, g *Graph, want *GraphOutcome, got *observed) error {
	if g.Root.shape() != changing || len(want.Rows[0]) < 2 {
		return nil
	}
	const id = "reader"
	w := e.plan.AsWriter()
	w.ID = queryID
	// On the bus of the graph, append times go back and forth. The reader gets a copy of the results with one time.
	b := fakebus.New()
	var results log.Block
	for i, key := range got.keys {
		results.Add([]byte(key), []byte(got.rows[i]))
	}
	if err := errors.Join(b.CreateTopic(w.Topic(), 1), b.AppendBlock(w.Topic(), 0, results)); err != nil {
		return err
	}
	names := plan.Names{Topics: b, Others: spec.Pinned{w}}
	p, _, problems := names.Compile(ctx, []byte(`{"name":"reader","source":{"query":"q"},"select":{"one":"1"}}`))
	if problems != nil {
		return fmt.Errorf("the reader: %w", problems.Fault())
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	topics := &stopsAtEnd{b, w.Topic(), log.Offset(len(got.rows)), stop}
	err := engine.NewJob(engine.Config{
		ID: id, Owner: id, Shard: fakebus.DataShard, Plan: p, Topics: topics, Docs: b,
		Clock: &hurry{random: rand.New(rand.NewPCG(g.Seed, 0))},
	}).Run(ctx)
	if err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("the reader: %w", err)
	}
	read, err := observe(b, id)
	if err != nil {
		return fmt.Errorf("the reader: %w", err)
	}
	rows, err := read.present(false)
	if err == nil && len(rows.rows) != len(want.Rows[0]) {
		err = fmt.Errorf("a reader has %d of %d rows, with the key %v:\nit read %q\nand wrote %q", len(rows.rows),
			len(want.Rows[0]), w.Key, got.keys, read.keys)
	}
	return err
}

// stopsAtEnd is a bus that stops a job when it waits at the end of a topic.
type stopsAtEnd struct {
	*fakebus.Bus
	topic string
	end   log.Offset
	stop  func()
}

func (s *stopsAtEnd) Wait(name string, p int32, after log.Offset) (<-chan struct{}, error) {
	if name == s.topic && after >= s.end {
		s.stop()
	}
	return s.Bus.Wait(name, p, after)
}
