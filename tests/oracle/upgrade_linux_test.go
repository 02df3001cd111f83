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
	"leat/queries/output"
	"leat/tests/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

// TestEditsAfterAnUpgrade: the program in LEAT_RELEASE_PROGRAM creates random queries, and runs them over their first
// records. This program then edits and replaces them as in TestEdits. The node is killed before each round. Without the
// variable, this program also writes the first state. Some statements have so many keys that their state spills.
func TestEditsAfterAnUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	program, dir, cases := nodetest.Tested, t.TempDir(), uint64(12)
	release := os.Getenv("LEAT_RELEASE_PROGRAM")
	if release != "" {
		program, cases = nodetest.At(release), 50
	}
	var tally editTally
	var runs []changingRun
	node, first := &processNode{ctx: t.Context()}, testenv.SeedOr(t, 1)
	for n := range cases {
		c := GenerateEditable(first + n)
		// A process has the real time, so such event times would be ahead of any "max_ahead".
		isTooLate := func(log []Record) bool { return len(log) > 0 && log[len(log)-1].AppendMs > farAhead }
		for slices.ContainsFunc(c.Logs, isTooLate) {
			c = GenerateEditable(c.Seed + 12*cases) // keeps the kind of the query
		}
		c.Query.Name, c.Query.Topic = fmt.Sprint("q", n), fmt.Sprint("left", n)
		if j := c.Query.Join; j != nil {
			j.Topic = fmt.Sprint("right", n)
		}
		runs = append(runs, newEditRun(c, node, &tally))
	}
	for n, form := range editedForms() {
		if !form.isTotal || form.joins {
			runs = append(runs, newSpilledRun(first+uint64(n), form, node))
		}
	}
	step := changingRun.begin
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
						t.Errorf("%v: %v", r, err)
					}
				})
			}
			all.Wait()
		}
		process.Kill()
		if t.Failed() {
			t.Logf("the log of the node:\n%s", process.Logs)
		}
		program, step = nodetest.Tested, changeAfterKill
	}
	tally.check(t, cases, []string{"an added aggregate", keptState + " between rows", replacement + " between rows"})
}

// changingRun is a query that is changed between rounds of records.
type changingRun interface {
	fmt.Stringer
	begin() error
	compare() error
	change() error
	isOver() bool
	explain(error) error
}

func (r *editRun) String() string { return fmt.Sprint("seed ", r.c.Seed) }

// spilledRun is a statement whose state is on disk after its first round.
type spilledRun struct {
	*sqlEditRun
	process *processNode
}

func newSpilledRun(seed uint64, form editedForm, node *processNode) spilledRun {
	r := newSQLEditRun(seed, form, node)
	r.keys, r.perRound, r.spanMs = 5000, 3000, 4000
	r.limits += `,"max_state_bytes":60000`
	return spilledRun{r, node}
}

func (r spilledRun) String() string { return r.form.name + " on disk" }

func (r spilledRun) begin() error {
	if err := r.sqlEditRun.begin(); err != nil {
		return err
	}
	return r.node.await(func() error {
		q, err := r.process.Queries().Get(r.process.ctx, r.name)
		if err == nil && !q.StateSpilled {
			err = fmt.Errorf("%d bytes of state have not spilled", q.StateBytes)
		}
		return err
	})
}

// changeAfterKill first lets the query catch up. It may not have committed records that had no effect.
func changeAfterKill(r changingRun) error {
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

func (n *processNode) expire(topic string, partition, before int) error {
	_, err := n.DeleteBefore(n.ctx, topic, partition, int64(before))
	return err
}

func (n *processNode) create(spec []byte) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	_, err := n.Queries().Create(n.ctx, withOnError(spec))
	return refusalIn(err)
}

func refusalIn(err error) error {
	if answer, ok := errors.AsType[*client.Error](err); ok {
		return refusalOf(answer.Code, err)
	}
	return err
}

// change sends the call until its replacement has ended, because that is how a late refusal gets its code.
func (n *processNode) change(name string, call changeCall, spec []byte) (method string, err error) {
	spec = withOnError(spec)
	done, err := n.send(name, call, spec)
	method = done.Method
	for start := time.Now(); err == nil && done.Rebuilding != nil && *done.Rebuilding; {
		if time.Since(start) > testenv.Patience {
			return "", errors.New("the replacement neither takes over nor fails")
		}
		done, err = n.send(name, call, spec)
	}
	if err == nil && call.meanwhile != nil {
		err = call.meanwhile()
	}
	return method, refusalIn(err)
}

func (n *processNode) send(name string, call changeCall, spec []byte) (client.Accepted, error) {
	n.changing.Lock()
	defer n.changing.Unlock()
	queries := n.Queries()
	if call.allowLoss {
		queries = queries.AllowingLoss()
	}
	switch call.state {
	case "keep":
		return queries.Edit(n.ctx, name, spec)
	case "replace":
		return queries.Replace(n.ctx, name, spec)
	}
	return queries.Change(n.ctx, name, spec)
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

func (n *processNode) await(check func() error) (err error) {
	for start := time.Now(); time.Since(start) < testenv.Patience; time.Sleep(100 * time.Millisecond) {
		if err = check(); err == nil {
			break
		}
	}
	return err
}

// hasReleased reads the watermark of the last step. A step gets one only after those before it are done with it.
func (n *processNode) hasReleased(name string, watermark int64) error {
	steps, err := n.Queries().Steps(n.ctx, name)
	isDone := func(s client.Step) bool {
		return s.ID == output.ResultsStep && s.Watermark != nil && *s.Watermark >= watermark
	}
	if err == nil && !slices.ContainsFunc(steps, isDone) {
		err = fmt.Errorf("the results have not reached the watermark %d", watermark)
	}
	return err
}

func (n *processNode) status(name string) (queryStatus, error) {
	q, err := n.Queries().Get(n.ctx, name)
	if err == nil && (q.State != "running" || q.Rebuild != nil && q.Rebuild.Error == nil || q.Restoring) {
		err = fmt.Errorf("the query is %s (%v), with the rebuild %+v", q.State, q.Error, q.Rebuild)
	}
	return queryStatus{q.Rows.In, q.Rows.Late, q.Rows.Dead, q.ResultsFrom}, err
}

func (n *processNode) results(name string) (rows []result, err error) {
	for next := int64(0); ; {
		page, err := n.Queries().Rows(n.ctx, name, client.Results, next, 1000)
		if err != nil || len(page.Rows) == 0 {
			return rows, err
		}
		for _, row := range page.Rows {
			rows = append(rows, result{row: string(row)})
		}
		next = page.Next
	}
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
