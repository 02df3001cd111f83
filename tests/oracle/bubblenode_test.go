package oracle

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
)

// bubbleNode is a queryNode in virtual time. While time passes, commits and the writes of sinks fail, and the
// node is killed and started again.
type bubbleNode struct {
	t      *testing.T
	bus    *fakebus.Bus
	sinks  *fakebus.Sinks
	values fakebus.Values
	s      *schedule
	tally  *editTally
	copies sync.Map // by the ID of the query

	manager *manage.Manager
	stop    func()
	starts  int
	onDisk  bool // a query has read state from disk

	mu       sync.Mutex
	luck     *rand.Rand
	troubles int       // how many writes may still fail
	killed   bool      // no write succeeds until the next start
	sabotage *sabotage // nil unless a query is being changed
}

func startBubbleNode(t *testing.T, c *Case, tally *editTally) *bubbleNode {
	n := &bubbleNode{t: t, bus: fakebus.New(), s: newSchedule(c), tally: tally, luck: rand.New(rand.NewPCG(c.Seed, 72))}
	n.s.options.FixedEpochs = false
	n.sinks = n.bus.Sinks()
	n.bus.Interfere(func(_ int, t bus.Txn) fakebus.Outcome { return n.judge(t) })
	n.sinks.Interfere(func(int) fakebus.Outcome { return n.judge(bus.Txn{}) })
	n.start()
	return n
}

// judge decides the outcome of a write. t is empty for that of a sink.
func (n *bubbleNode) judge(t bus.Txn) fakebus.Outcome {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.killed {
		return fakebus.Refused
	}
	if n.sabotage != nil && n.judgeChange(t) || n.troubles == 0 || n.luck.Float64() >= max(n.s.trouble, 0.05) {
		return fakebus.Pass
	}
	n.troubles--
	n.killed = n.luck.IntN(2) == 0
	return pick(n.luck, fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Refused)
}

func (n *bubbleNode) setTroubles(count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.troubles = count
}

func (n *bubbleNode) isKilled() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.killed
}

func (n *bubbleNode) restartIfKilled() {
	if n.isKilled() {
		n.stop()
		n.start()
	}
}

func (n *bubbleNode) start() {
	n.mu.Lock()
	n.killed = false
	n.mu.Unlock()
	n.starts++
	c := manage.ManagerConfig{
		Topics: n.bus, Docs: n.bus, Moments: n.bus, Values: &n.values, Clock: querytest.BubbleClock{},
		Sinks: n.sinks, SinkKinds: connectors.SinkKinds(), Owner: fmt.Sprint("node ", n.starts), Options: n.s.options,
		Storage: n.bus.Storage(),
	}
	c.Options.Workers = pick(n.s, 1, 2, 7)
	if n.s.keyed.copies {
		if n.s.IntN(3) == 0 {
			n.copies.Clear()
		}
		c.HoldCopy = func(id string) engine.Copy {
			held, _ := n.copies.LoadOrStore(id, &fakebus.Copy{Bus: n.bus, ID: id})
			return held.(*fakebus.Copy)
		}
	}
	manager := manage.NewManager(c)
	ctx, cancel := context.WithCancel(n.t.Context())
	done := make(chan error)
	go func() { done <- manager.Run(ctx) }()
	n.manager, n.stop = manager, func() {
		cancel()
		if err := <-done; err != nil {
			n.t.Error(err)
		}
	}
}

func (n *bubbleNode) close() {
	n.stop()
	if n.starts > 1 {
		n.tally.add("kills")
	}
	if n.onDisk {
		n.tally.add("state on disk")
	}
}

func (n *bubbleNode) createTopic(name string, partitions int) error {
	return n.bus.CreateTopic(name, int32(partitions))
}

func (n *bubbleNode) produce(topic string, partition int, records []Record) error {
	for _, r := range records {
		var block log.Block
		block.Add(r.Key, r.stored())
		n.bus.SetTime(r.AppendMs)
		if err := n.bus.AppendBlock(topic, int32(partition), block); err != nil {
			return err
		}
	}
	return nil
}

func (n *bubbleNode) expire(topic string, partition, before int) error {
	return n.bus.Trim(topic, int32(partition), log.Offset(before))
}

// withOnError returns a spec whose groups may fail, as they do in the model.
func withOnError(spec []byte) []byte {
	return append([]byte(`{"on_error":{"topic":"errors"},`), spec[1:]...)
}

func (n *bubbleNode) create(spec []byte) error {
	_, _, _, err := n.manager.Changes.Create(n.t.Context(), withOnError(spec))
	return refusalOf(fault.CodeOf(err), err)
}

func (n *bubbleNode) setPaused(name string, paused bool) error {
	defer synctest.Wait()
	if paused {
		return n.manager.Changes.Pause(n.t.Context(), name)
	}
	return n.manager.Changes.Resume(n.t.Context(), name)
}

// runFor lets time pass, during which some writes fail.
func (n *bubbleNode) runFor(d time.Duration) {
	const steps = 8
	n.setTroubles(6)
	for range steps {
		time.Sleep(d / steps)
		n.restartIfKilled()
	}
	n.setTroubles(0)
	n.restartIfKilled()
}

func (n *bubbleNode) await(check func() error) (err error) {
	n.runFor(4 * time.Second)
	for pause := 2 * time.Second; pause < 2*time.Minute; pause *= 2 {
		time.Sleep(pause)
		synctest.Wait()
		if err = check(); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w\n%s", err, n.describe())
}

// describe returns the state, the progress and the warnings of each query.
func (n *bubbleNode) describe() (text string) {
	for _, d := range n.bus.Stored(bus.MetaShard, catalogue.EntryPrefix) {
		s, err := n.manager.Status.Get(n.t.Context(), strings.TrimPrefix(d.Key, catalogue.EntryPrefix))
		text += fmt.Sprintf("%s is %s: %+v %q %v\n", s.Name, s.State, s.Rows, s.Warnings, err)
	}
	return text
}

func (n *bubbleNode) status(name string) (queryStatus, error) {
	s, err := n.manager.Status.Get(n.t.Context(), name)
	if err != nil {
		return queryStatus{}, err
	}
	if s.State != "running" || s.Rebuild != nil && s.Rebuild.Error == "" || s.Draining || s.Restoring {
		return queryStatus{}, fmt.Errorf("the query is %s (%s), with the rebuild %+v", s.State, s.Error, s.Rebuild)
	}
	n.onDisk = n.onDisk || s.StateSpilled
	return queryStatus{s.Rows.In, s.Rows.Late, s.Rows.DeadLettered, int64(s.ResultsFrom)}, nil
}

// hasReleased has nothing to check, because await lets the node run until it is idle.
func (*bubbleNode) hasReleased(string, int64) error { return nil }

func (n *bubbleNode) results(name string) ([]result, error) { return n.rows(name, output.Results) }

// recomputed returns all rows that the current version of a query has written, also those before it took over.
func (n *bubbleNode) recomputed(name string) ([]result, error) {
	return n.rows(name, results.Recomputed)
}

func (n *bubbleNode) rows(name string, of output.Log) (rows []result, err error) {
	for next := log.Offset(0); ; {
		page, err := n.manager.Logs.Rows(name, of, next, 1000, memory.Unmetered)
		if err != nil || len(page.Rows) == 0 {
			return rows, err
		}
		for i, row := range page.Rows {
			rows = append(rows, result{string(row), parse(output.AppendKeyText(nil, page.Keys[i], false)).key()})
		}
		next = page.Next
	}
}

func (n *bubbleNode) view(name string) ([]string, error) {
	page, err := n.manager.Views.ViewInOrder(n.t.Context(), name, view.Order{Limit: maxViewRows})
	if err == nil && len(page.Rows) == maxViewRows {
		err = errors.New("the view has more than a page")
	}
	return texts(page.Rows), err
}

const maxViewRows = 10_000

// watermark returns the lowest watermark of the partitions of a query, or unmoved.
func (n *bubbleNode) watermark(name string) (int64, error) {
	s, err := n.manager.Status.Get(n.t.Context(), name)
	lowest := int64(math.MaxInt64)
	for _, p := range s.Partitions {
		if p.Watermark == nil {
			return unmoved, err
		}
		lowest = min(lowest, *p.Watermark)
	}
	return lowest, err
}

func texts[Row ~[]byte](rows []Row) (list []string) {
	for _, row := range rows {
		list = append(list, string(row))
	}
	return list
}

func (n *bubbleNode) records(name string) (keys, values []string, err error) {
	topic, _ := n.bus.Topic(name)
	for p := range topic.Partitions {
		moreKeys, moreValues, err := readPartition(n.bus, name, p)
		if err != nil {
			return nil, nil, err
		}
		keys, values = append(keys, moreKeys...), append(values, moreValues...)
	}
	return keys, values, nil
}
