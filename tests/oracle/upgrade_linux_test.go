package oracle

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

// TestEditsAfterAnUpgrade: the program in LEAT_RELEASE_PROGRAM creates random queries, and runs them over their first
// records. This program then edits and replaces them as in TestEdits. The node is killed before each round. Without the
// variable, this program also writes the first state.
func TestEditsAfterAnUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	program, dir, cases := nodetest.Tested, t.TempDir(), uint64(12)
	if release := os.Getenv("LEAT_RELEASE_PROGRAM"); release != "" {
		program, cases = nodetest.At(release), 50
	}
	var tally editTally
	var runs []*editRun
	node, first := &processNode{ctx: t.Context()}, testenv.SeedOr(t, 1)
	for n := range cases {
		c := GenerateEditable(first + n)
		c.Query.Name, c.Query.Topic = fmt.Sprint("q", n), fmt.Sprint("left", n)
		if j := c.Query.Join; j != nil {
			j.Topic = fmt.Sprint("right", n)
		}
		runs = append(runs, newEditRun(c, node, &tally))
	}
	step := (*editRun).begin
	for round := 0; round < editRounds && !t.Failed(); round++ {
		process := program.Start(t, dir)
		node.Client = nodetest.Dial(t, process.URL)
		for some := range slices.Chunk(runs, queriesAtOnce) {
			var all sync.WaitGroup
			for _, r := range some {
				all.Go(func() {
					if r.isOver() {
						return
					}
					if err := r.explain(step(r)); err != nil {
						t.Errorf("seed %d: %v", r.c.Seed, err)
					}
				})
			}
			all.Wait()
		}
		process.Kill()
		program, step = nodetest.Tested, changeAfterKill
	}
	tally.check(t, cases, []string{"an added aggregate", "an edit between rows", "a replacement between rows"})
}

// changeAfterKill first lets the query catch up. It may not have committed records that had no effect.
func changeAfterKill(r *editRun) error {
	if err := r.compare(); err != nil {
		return err
	}
	return r.change()
}

// queriesAtOnce limits the queries that are fed and compared at the same time.
const queriesAtOnce = 6

// processNode is a queryNode that is a process.
type processNode struct {
	*nodetest.Client
	ctx context.Context
	// changing is held during a call that changes a query. A busy node refuses these if many are waiting.
	changing sync.Mutex
}

func (n *processNode) createTopic(name string, partitions int) error {
	_, err := n.CreateTopic(n.ctx, name, &partitions)
	return err
}

func (n *processNode) produce(topic string, partition int, records []Record) error {
	if len(records) == 0 {
		return nil
	}
	var list []client.Record
	for _, r := range records {
		list = append(list, client.Record{Value: r.Value})
	}
	_, err := n.ProduceRecords(n.ctx, topic, list, client.ProduceOptions{Partition: &partition})
	return err
}

func (n *processNode) put(name, state string, spec []byte) (err error) {
	n.changing.Lock()
	defer n.changing.Unlock()
	switch state {
	case "":
		_, err = n.Queries().Create(n.ctx, spec)
	case "keep":
		_, err = n.Queries().Edit(n.ctx, name, spec)
	default:
		_, err = n.Queries().Replace(n.ctx, name, spec)
	}
	if answer := new(client.Error); errors.As(err, &answer) {
		return refusalOf(answer.Code, err)
	}
	return err
}

func (n *processNode) setPaused(name string, paused bool) (err error) {
	n.changing.Lock()
	defer n.changing.Unlock()
	if paused {
		_, err = n.Queries().Pause(n.ctx, name)
	} else {
		_, err = n.Queries().Resume(n.ctx, name)
	}
	return err
}

// await wants check to pass twice in a row, because no answer shows the rows that are on their way between two steps.
func (n *processNode) await(check func() error) (err error) {
	passed := false
	for start := time.Now(); time.Since(start) < testenv.Patience; passed = err == nil {
		time.Sleep(200 * time.Millisecond)
		if err = check(); err == nil && passed {
			return nil
		}
	}
	return err
}

func (n *processNode) status(name string) (queryStatus, error) {
	q, err := n.Queries().Get(n.ctx, name)
	if err == nil && (q.State != "running" || q.Rebuild != nil || q.Restoring) {
		err = fmt.Errorf("the query is %s (%v), with the rebuild %+v", q.State, q.Error, q.Rebuild)
	}
	return queryStatus{q.Rows.In, q.Rows.Late, q.Rows.Dead, int(q.ResultsFrom)}, err
}

func (n *processNode) results(name string) ([]string, error) {
	page, err := n.Queries().Rows(n.ctx, name, client.Results, 0, 0)
	return texts(page.Rows), err
}

func (n *processNode) view(name string) (rows []string, err error) {
	for order := (client.ViewOrder{Limit: 1000}); ; {
		page, err := n.Queries().ViewInOrder(n.ctx, name, order)
		rows = append(rows, texts(page.Rows)...)
		if err != nil || page.Next == "" {
			return rows, err
		}
		order.After = page.Next
	}
}

// records reads a topic with one partition.
func (n *processNode) records(topic string) (keys, values []string, err error) {
	for next := int64(0); ; {
		page, err := n.Fetch(n.ctx, client.Fetch{Topic: topic, Offset: &next, Limit: 1000})
		if err != nil || len(page.Records) == 0 {
			return keys, values, err
		}
		for _, r := range page.Records {
			keys, values = append(keys, string(r.Key)), append(values, string(r.Value))
		}
		next = page.Next
	}
}
