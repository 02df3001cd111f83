package oracle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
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
	troubles int  // how many writes may still fail
	killed   bool // no write succeeds until the next start
}

func startBubbleNode(t *testing.T, c *Case, tally *editTally) *bubbleNode {
	n := &bubbleNode{t: t, bus: fakebus.New(), s: newSchedule(c), tally: tally, luck: rand.New(rand.NewPCG(c.Seed, 72))}
	n.s.options.FixedEpochs = false
	n.sinks = n.bus.Sinks()
	n.bus.Interfere(func(int, bus.Txn) fakebus.Outcome { return n.judge() })
	n.sinks.Interfere(func(int) fakebus.Outcome { return n.judge() })
	n.start()
	return n
}

// judge decides the outcome of a write.
func (n *bubbleNode) judge() fakebus.Outcome {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.killed {
		return fakebus.Refused
	}
	if n.troubles == 0 || n.luck.Float64() >= max(n.s.trouble, 0.05) {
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

func (n *bubbleNode) restartIfKilled() {
	n.mu.Lock()
	killed := n.killed
	n.mu.Unlock()
	if killed {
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

func (n *bubbleNode) put(_, state string, spec []byte) (err error) {
	changes, ctx := n.manager.Changes, n.t.Context()
	switch state {
	case "":
		_, _, _, err = changes.Create(ctx, spec)
	case "keep":
		_, _, _, err = changes.Edit(ctx, spec)
	case replaceAnyway:
		_, _, _, err = changes.Replace(loss.WithConsent(ctx, true), spec)
	default:
		_, _, _, err = changes.Replace(ctx, spec)
	}
	return refusalOf(fault.CodeOf(err), err)
}

// refusalOf wraps an error with a code as queryNode.put describes.
func refusalOf(code string, err error) error {
	switch code {
	case "invalid_query":
		return fmt.Errorf("%w: %w", errRefused, err)
	case "state_incompatible":
		return fmt.Errorf("%w: %w", errIncompatible, err)
	case "rows_lost":
		if onlySeams.MatchString(err.Error()) {
			return fmt.Errorf("%w: %w", errSeam, err)
		}
	}
	return err
}

// onlySeams matches a refusal whose reasons are all that the two specs write their rows at different times.
var onlySeams = regexp.MustCompile(
	`lose or repeat rows: ([^;]*, so its results and sinks without a key may [^;]*; )+to replace it anyway`)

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
	return err
}

func (n *bubbleNode) status(name string) (queryStatus, error) {
	s, err := n.manager.Status.Get(n.t.Context(), name)
	if err != nil {
		return queryStatus{}, err
	}
	if s.State != "running" || s.Rebuild != nil || s.Draining || s.Restoring {
		return queryStatus{}, fmt.Errorf("the query is %s (%s), with the rebuild %+v", s.State, s.Error, s.Rebuild)
	}
	n.onDisk = n.onDisk || s.StateSpilled
	return queryStatus{s.Rows.In, s.Rows.Late, s.Rows.DeadLettered, int(s.ResultsFrom)}, nil
}

// hasReleased has nothing to check, because await lets the node run until it is idle.
func (*bubbleNode) hasReleased(string, int64) error { return nil }

func (n *bubbleNode) results(name string) (rows []string, err error) {
	for next := log.Offset(0); ; {
		page, err := fetchtest.Results(n.manager.Logs, name, next, 1000)
		if err != nil || len(page.Rows) == 0 {
			return rows, err
		}
		next, rows = page.Next, append(rows, texts(page.Rows)...)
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

// table applies all changes that the current version of a query has written, also those before it took over.
func (n *bubbleNode) table(name string) ([]string, error) {
	q, err := catalogue.New(n.bus, n.bus, nil, nil, connectors.SinkKinds()).Find(name)
	if err != nil {
		return nil, err
	}
	keys, rows, err := readLog(n.bus, output.Results.Topic(q.ID))
	last := map[string]string{}
	for i, key := range keys {
		if isWithdrawal(key) {
			delete(last, key[:1]+key[2:])
		} else {
			last[key] = rows[i]
		}
	}
	return slices.Collect(maps.Values(last)), err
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
