package kafka

import (
	"context"
	"time"

	"leat/connectors/kafkaconn"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
	"leat/queries/sink"
	"leat/queries/sink/records"
	"leat/queries/sink/remote"
	"leat/queries/spec"
)

// fenceMaxAge is the longest time between storing the progress and beginning to send a batch.
const fenceMaxAge = time.Second

// writer writes the results of one version of a query.
type writer struct {
	remote.Writer
	driver     Driver
	connection *kafkaconn.Connection
	producer   *producer // nil if the writer is not connected
	encoder    *records.Encoder
	keyIDs     *keyIDs
	swept      []*sweptKeys // the results of KeysOf for the next Sweep

	next          log.Offset
	positionsFrom int64     // see remote.Progress.PositionsFrom, for next
	stored        time.Time // when the last store of the progress began

	maxBytes int         // of the next batch
	tooLarge *log.Offset // a row that the broker has refused in a batch of its own
	// pacedBytes also limits the next batch. It doubles after each quick commit.
	pacedBytes int
}

var (
	_ sink.DifferenceWriter = (*writer)(nil)
	_ sink.Closer           = (*writer)(nil)
)

// waits converts an error of Kafka or its registry to one after which the sink tries again.
func waits(err error) error {
	if err == nil {
		return nil
	}
	return fault.New(fault.Unavailable, "not_ready", "%v", err)
}

// producerOf returns a producer with the transactional ID of a run, under the names in its progress.
func producerOf(ctx context.Context, c *kafkaconn.Connection, s *sink.Sink, run *remote.Writer) (*producer, error) {
	n := storedNames(&run.Saved)
	return newProducer(ctx, c, s, n, n.transactionalID(run.FirstName, run.ID+run.Saved.Run))
}

func (w *writer) Open(ctx context.Context) (err error) {
	if err := w.loadRun(ctx); err != nil || w.next >= w.End {
		return err
	}
	if w.Sink.HasSchema() && w.Sink.Format.Pin == "" && w.Sink.KeyFormat.Pin == "" {
		return fault.New(fault.Unprocessable, spec.CodeInvalid, "the sink has no schema, because the query no longer fit "+
			"its input or Kafka's registry when it started over: %s says why", howto.RebuildWithSpec.For(w.Name))
	}
	if w.connection, err = w.driver.Connections.Get(w.Sink.Connection); err != nil {
		return waits(err)
	}
	if err := w.driver.Check(&w.Sink.Target, nil); err != nil {
		return waits(err)
	}
	if err := w.adoptNames(ctx); err != nil {
		return err
	}
	// Fencing comes first, since it ends a transaction that blocks consumers, and the registry may be down.
	if err := w.connect(ctx); err != nil {
		return err
	}
	w.keyIDs = newKeyIDs(&w.Sink, w.driver.Schemas, w.connection.Registry())
	w.encoder, err = records.NewEncoder(ctx, w.Config, w.driver.Formats(&w.Sink.Target))
	return waits(err)
}

// loadRun loads the progress. After a restore it begins a new run, because the position in Kafka then counts rows that
// the restored log lacks, and that may be computed again in another order.
func (w *writer) loadRun(ctx context.Context) error {
	if _, err := w.Begin(ctx); err != nil {
		return err
	}
	w.next, w.positionsFrom = w.Saved.From, w.Saved.PositionsFrom
	restored, err := w.Restored()
	if err != nil || w.Saved.Run != "" && !restored {
		return err
	}
	progress := w.Saved
	progress.Run, progress.PositionsFrom = remote.NewRun(), unwritten
	w.positionsFrom = unwritten
	return w.Store(ctx, progress, log.Block{})
}

// connect replaces the producer, and takes over with the new one.
func (w *writer) connect(ctx context.Context) (err error) {
	w.Close()
	if w.producer, err = producerOf(ctx, w.connection, &w.Sink, &w.Writer); err != nil {
		return waits(err)
	}
	p := w.producer
	if err := p.ensureAll(ctx, &w.Sink); err != nil {
		return waits(err)
	}
	config, err := p.loadConfig(ctx, p.target)
	if err != nil {
		return waits(err)
	}
	p.config.Store(&config)
	return w.takeOver(ctx)
}

// takeOver fences all other producers, and continues at the position in Kafka.
func (w *writer) takeOver(ctx context.Context) error {
	p := w.producer
	if err := w.store(ctx, nil); err != nil {
		return err
	}
	if err := p.fence(ctx); err != nil || p.id == "" {
		return waits(err)
	}
	end, err := p.findEnd(ctx)
	if err != nil {
		return waits(err)
	}
	positions := positionReader{topics: p.topics, id: p.id, next: w.positionsFrom}
	if err := positions.readTo(ctx, end); err != nil {
		return waits(err)
	}
	// Another node may have written rows that this replica has yet to apply.
	if err := w.Logs.Barrier(ctx, w.Shard); err != nil {
		return err
	}
	w.next, w.positionsFrom = max(w.next, positions.last.Next), positions.next
	return w.store(ctx, positions.last.Skipped)
}

func (w *writer) Close() {
	if w.producer != nil {
		w.producer.close()
		w.producer = nil
	}
}

func (w *writer) Next() log.Offset { return w.next }

func (w *writer) Rest(ctx context.Context) error {
	if w.Saved.From == w.next {
		return nil
	}
	return w.store(ctx, nil)
}

// store moves the progress to next, together with dead letters for the skipped rows that it passes. It fails if another
// writer has stored the progress, which makes it Leat's fence.
func (w *writer) store(ctx context.Context, skipped []sink.Skip) error {
	progress := w.Saved
	progress.From, progress.End = w.next, w.next
	progress.PositionsFrom = w.positionsFrom
	var letters log.Block
	for _, skip := range skipped {
		if skip.Offset < w.Saved.From {
			continue
		}
		progress.Skipped++
		progress.LastSkip = &skip
		if err := w.AddLetterOf(&letters, skip); err != nil {
			return err
		}
	}
	w.stored = w.Clock.Now()
	return w.Store(ctx, progress, letters)
}

// checkFence stores the progress unless that was done a moment ago. A node that was frozen notices its successor here.
func (w *writer) checkFence(ctx context.Context) error {
	if w.Clock.Now().Sub(w.stored).Abs() < fenceMaxAge {
		return nil
	}
	return w.store(ctx, nil)
}
