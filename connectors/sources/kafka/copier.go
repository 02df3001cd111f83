package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"leat/codecs/recordbatch"
	"leat/connectors/kafkaconn"
	"leat/internal/taskgroup"
	"leat/internal/tick"
	"leat/log/bus"
	"leat/queries/source"
	"leat/queries/source/confirmation"
)

const (
	// Metadata is refreshed every refreshEvery, or more slowly if it is large, and after errors.
	refreshEvery        = time.Second
	refreshPerPartition = 2 * time.Millisecond
	slowestRefresh      = 10 * time.Second
	fastestRefresh      = 100 * time.Millisecond
)

// copier copies a fixed set of partitions, until the log returns an error or the set changes.
//
// One goroutine owns all state. Requests run in the background, at most one for each broker, and return a completion
// for that goroutine. The next fetch is sent before the records of the last one are stored.
type copier struct {
	*shardTask
	places     []place
	partitions []*partition
	topics     []*mirror // of the partitions

	kafka       *client
	writer      *writer
	reader      recordbatch.Fetched
	background  *taskgroup.Group
	completions chan completion
	refresh     chan struct{} // asks for new metadata

	metadata     *metadata                    // nil before the first answer
	requests     map[int32]context.CancelFunc // those in flight, by broker
	sizes        map[int32]fetchSize          // by broker
	turns        uint64                       // see partition.served
	growthChecks atomic.Int32                 // how many fetches may still check for new partitions before the next tick
	caughtUp     []caughtUp                   // to be confirmed after the next flush
	pressure     backpressure
	progressed   bool
}

// completion applies the result of background work. Its error ends the copier.
type completion func(context.Context) error

// caughtUp says that a request has found no further committed records in a partition.
type caughtUp struct {
	partition *partition
	sent      time.Time
	open      bool // a transaction is open there
}

func (c *copier) run(ctx context.Context) (err error) {
	c.writer = &writer{host: c.host, shard: c.shard, key: fenceKey(c.entry)}
	defer c.writer.count(0)
	if err := c.claim(ctx); err != nil {
		return err
	}
	if err := c.host.CheckConnection(&c.entry.Spec); err != nil {
		return err
	}
	// A client has one connection to each broker for fetches, and these wait there. So it cannot be shared.
	if c.kafka, err = c.newClient(c.entry.Spec.Connection); err != nil {
		return err
	}
	defer c.kafka.kafka.Close()
	c.background = taskgroup.New(ctx)
	defer c.background.Close()
	c.completions, c.refresh = make(chan completion), make(chan struct{}, 1)
	c.requests, c.reader.BatchBytes = map[int32]context.CancelFunc{}, kafkaconn.MaxBatchBytes
	c.sizes = map[int32]fetchSize{}
	c.growthChecks.Store(maxGrowthChecks)
	c.refreshMetadata(0)
	c.watchReaders(0)
	c.survey()
	err = c.loop(ctx)
	for _, p := range c.partitions {
		c.confirmations.Interrupt(p.topicID, p.index)
	}
	return err
}

// claim fences earlier copiers, and then loads the positions.
func (c *copier) claim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, source.StepTime)
	defer cancel()
	if err := c.host.CheckCurrent(ctx, c.entry); err != nil {
		return err
	}
	c.writer.setReport(c.report())
	if err := c.writer.flush(ctx); err != nil {
		return err
	}
	// A pause or a later revision that this check misses comes after the flush, and so fences this writer.
	if err := cmp.Or(c.host.CheckCurrent(ctx, c.entry), c.host.Topics.Barrier(ctx, c.shard)); err != nil {
		return err
	}
	confirmed := map[uint64]confirmation.Topic{}
	for _, at := range c.places {
		stored, err := c.host.Topics.Partition(at.mirror.local, at.index)
		if err != nil {
			return err
		}
		doc, err := c.host.Docs.Doc(c.shard, bus.MirrorKey(at.topicID, at.index))
		if err != nil {
			return err
		}
		p := &partition{place: at, end: stored.Next, leader: leadership{noLeader, noEpoch}}
		if p.at, err = at.mirror.positionOf(doc, at.index); err != nil {
			return err
		}
		began := p.at.Reading.begin(c.host.Node.Clock.Now().UnixMilli())
		if err := c.restoreReading(p, confirmed); err != nil {
			return err
		}
		if began || doc.Version == 0 { // queries take the age of a new partition from its document
			c.writer.add(p)
		}
		if at.mirror.translates {
			p.translator = c.translatorOf(c.entry, at.mirror)
		}
		c.partitions, c.topics = append(c.partitions, p), append(c.topics, at.mirror)
	}
	c.topics = slices.Compact(c.topics)
	return nil
}

func (c *copier) loop(ctx context.Context) (err error) {
	clock := c.host.Node.Clock
	for tick := clock.After(tickEvery); err == nil; {
		var retry <-chan time.Time
		if delayed := c.sendRequests(); delayed {
			retry = clock.After(firstRetry)
		}
		if err := c.flush(ctx); err != nil {
			return err
		}
		select {
		case complete := <-c.completions:
			err = c.completeAll(ctx, complete)
		case <-retry:
		case <-tick:
			tick, err = clock.After(tickEvery), c.tick()
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// completeAll applies a completion and all others that are ready, so that their records share a transaction.
func (c *copier) completeAll(ctx context.Context, complete completion) error {
	for {
		if err := complete(ctx); err != nil {
			return err
		}
		select {
		case complete = <-c.completions:
		default:
			return nil
		}
	}
}

// start runs work in the background. It must not touch what the goroutine of the copier changes.
func (c *copier) start(work func(context.Context) completion) {
	guarded := func(ctx context.Context) (_ completion, err error) {
		defer c.host.Node.Recover(fmt.Sprintf("a request of source %q", c.entry.Spec.Name), &err)
		return work(ctx), nil
	}
	c.background.Go(func(ctx context.Context) {
		complete, err := guarded(ctx)
		if err != nil {
			complete = func(context.Context) error { return err }
		}
		select {
		case c.completions <- complete:
		case <-ctx.Done():
		}
	})
}

// flush stores the pending records, and then confirms the partitions that have no more.
func (c *copier) flush(ctx context.Context) error {
	stores := c.writer.bytes > 0
	c.pressure.stored += int64(c.writer.bytes)
	if err := c.writer.flush(ctx); err != nil {
		return err
	}
	if stores || len(c.caughtUp) > 0 {
		c.progressed, c.failure = true, ""
	}
	for _, done := range c.caughtUp {
		p := done.partition
		c.confirmations.Confirm(p.topicID, p.index, confirmation.Fetch{Sent: done.sent, End: p.end, Open: done.open})
	}
	c.caughtUp = c.caughtUp[:0]
	return nil
}

func (c *copier) tick() error {
	if !slices.Equal(c.placement(), c.places) {
		return errPlacement
	}
	c.growthChecks.Store(min(max(c.growthChecks.Load(), 0)+growthChecksPerTick, maxGrowthChecks))
	c.pressure.stored = 0
	c.writer.setReport(c.report())
	return nil
}

func (c *copier) report() shardReport {
	r := shardReport{c.entry.Revision, c.failure, map[string]string{}, map[string]source.WaitCause{}}
	now := c.host.Node.Clock.Now()
	for _, p := range slices.Backward(c.partitions) {
		if w := p.waiting(now); w.cause != "" {
			r.Waiting[p.mirror.remote], r.Causes[p.mirror.remote] = w.reason, w.cause
		}
	}
	return r
}

// fail makes partitions try again later.
func (c *copier) fail(err error, partitions ...*partition) {
	now := c.host.Node.Clock.Now()
	for _, p := range partitions {
		p.fail(now, err)
		c.confirmations.Interrupt(p.topicID, p.index)
	}
}

// failRequest is like fail for an error of Kafka. The partitions wait for new metadata, because their leader or even
// their topic may be another one now.
func (c *copier) failRequest(err error, partitions ...*partition) {
	c.fail(err, partitions...)
	for _, p := range partitions {
		p.leader.broker = noLeader
	}
	tick.Signal(c.refresh)
}

// refreshMetadata asks for metadata after a pause, and from then on periodically.
func (c *copier) refreshMetadata(pause time.Duration) {
	c.start(func(ctx context.Context) completion {
		if pause > 0 && c.host.Node.Sleep(ctx, fastestRefresh) {
			select {
			case <-c.host.Node.Clock.After(pause - fastestRefresh):
			case <-c.refresh:
			case <-ctx.Done():
			}
		}
		sent := c.host.Node.Clock.Now()
		now, err := c.kafka.metadataOf(ctx, c.topics)
		if err == nil {
			_ = c.grow(ctx, c.topics, now) // upkeep reports the error
		}
		return func(ctx context.Context) error {
			if err != nil {
				hasLeader := func(p *partition) bool { return p.leader.broker != noLeader }
				c.fail(err, slices.DeleteFunc(slices.Clone(c.partitions), hasLeader)...)
				c.refreshMetadata(refreshEvery)
				return nil
			}
			if err := c.checkTopics(ctx, now); err != nil {
				return err
			}
			c.assignLeaders(now, sent)
			c.refreshMetadata(min(max(refreshEvery, time.Duration(len(now.leaders))*refreshPerPartition), slowestRefresh))
			return nil
		}
	})
}

// checkTopics pauses the topics that have grown, and stops those that have been replaced.
func (c *copier) checkTopics(ctx context.Context, now *metadata) error {
	for _, m := range c.topics {
		c.noteGrowth(m, now.partitions(m.remote))
	}
	return c.stopTopics(ctx, c.topics, func(m *mirror) *stop {
		if why := m.replacement(now); why != "" {
			return &stop{Reason: why}
		}
		return nil
	})
}

func (c *copier) assignLeaders(now *metadata, sent time.Time) {
	c.metadata = now
	for _, p := range c.partitions {
		leader, ok := now.leaders[p.remote()]
		cancel := c.requests[p.leader.broker]
		switch {
		case p.isSurplus(now):
			p.problem = ""
			c.caughtUp = append(c.caughtUp, caughtUp{partition: p, sent: sent})
		case !ok:
			p.leader.broker = noLeader
			c.fail(cmp.Or(c.kafka.topicError(now, p.mirror.remote), errNoLeader), p)
		case p.leader.broker != noLeader && leader.epoch < p.leader.epoch: // the answer is from a broker that is behind
		case p.isDeposed(leader, sent):
			p.leader.broker = noLeader
			c.fail(errDeposed, p)
		default:
			if p.busy && cancel != nil && leader.broker != p.leader.broker {
				cancel() // the former leader may be frozen
			}
			p.leader = leader
		}
	}
}
