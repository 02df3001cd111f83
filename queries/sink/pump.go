// Package sink copies the logs of a query to other places, which the table Kinds lists.
//
// A Pump copies one log to one target, in order: each row exactly once, or at least once if the target cannot tell
// repeated rows. The target ensures this with a document that has its progress.
package sink

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// Logs are the logs to copy. Errors are faults.
type Logs interface {
	Topic(name string) (bus.Topic, bool)
	Partition(topic string, p int32) (bus.Partition, error)
	// Read is log.Partition.Read.
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
	// Wait returns a channel that is closed when Next is above after.
	Wait(topic string, p int32, after log.Offset) (<-chan struct{}, error)
	// CreateInternal creates a topic of one partition in a shard. It is idempotent.
	CreateInternal(ctx context.Context, name string, shard uint64) (bus.Topic, error)
	// Barrier returns once everything acknowledged before the call is visible to local reads. It skips
	// shards that are down, except for the given shard and those of the topics.
	Barrier(ctx context.Context, shard uint64, topics ...string) error
}

// Documents hold the progress of sinks. Errors are faults.
type Documents interface {
	Doc(shard uint64, key string) (bus.Doc, error)
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
}

// Formats finds the formats of records. Errors are faults.
type Formats interface {
	// Sink returns the format for writing rows of a type. The type is ignored for a pinned format.
	Sink(ctx context.Context, q codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error)
}

// Config has what a pump needs.
type Config struct {
	ID      string   // of the query
	Name    string   // of the query
	Shard   uint64   // of the query
	Sources []string // the topics that the query reads
	Sink    Sink
	End     log.Offset // end of the log if it is final; 0 = the log still grows
	// DeadLetters is the ID of the query whose dead-letter log receives the rows that a target refuses. It is in the same
	// shard; "" = ID.
	DeadLetters string
	Logs        Logs
	Docs        Documents
	Topics      Topics     // needed for sinks that are topics
	Spaces      Namespaces // needed for sinks that are namespaces
	Formats     Formats    // nil: records are JSON
	Outside                // needed for sinks outside of the cluster
	Patience    *Patience  // needed for sinks outside of the cluster; shared by the pumps of a sink
	Clock       Clock
	Logger      *slog.Logger // receives recovered panics
	// StopOnError makes the query fail when a target refuses a row.
	StopOnError bool
	// RowType returns the type of the results, as far as it is known. It is needed for sinks with columns.
	RowType   func(ctx context.Context) (*codecs.Type, error)
	FileQuery // needed for sinks to files
	// Ended is closed when the query has completed or failed, so that rows need not wait for others. It may be nil.
	Ended   <-chan struct{}
	Healthy func() // called after each write, and when nothing is left to write
	// Sweeper is nil unless the view of the query defines the keys of the target.
	Sweeper Sweeper
	Rounds  Rounds // nil unless the log has the results
	// Owner names the query across its versions, if a target outside has to note the keys that it writes; otherwise "".
	Owner string
	// Tables identifies the keys and columns of the tables of sources that the results follow from; "" if there are none.
	// If it is set, so is FileQuery.
	Tables string
	// Superseded means that a later version will write all of its rows to the target and sweep it. A target that takes
	// whole rounds skips those that are left, because they may be the reason for that version.
	Superseded bool
}

// Pump copies one log of a query to its sink.
type Pump struct {
	config     Config
	writer     writer
	progressed bool
	sweeps     bool       // a sweep is due
	sweepsFrom log.Offset // once the rows before this offset have been written
}

// writer writes a log to its target.
type writer interface {
	// open loads the stored progress, or starts at the first row.
	open(ctx context.Context) error
	// next returns the offset of the next row to write.
	next() log.Offset
	// write writes at least one row, from next on and before offset to.
	write(ctx context.Context, to log.Offset) error
	// rest is called when all rows have been written.
	rest(ctx context.Context) error
}

// verifier is a writer whose target may lose rows while there is nothing to write.
type verifier interface {
	// nextVerification returns a channel that is ready when verify is due.
	nextVerification() <-chan time.Time
	// verify returns a retryable error if the target has lost rows. The next pump writes them again.
	verify(ctx context.Context) error
}

// Limits of one write. They are doubled for a topic with positions. A single row may exceed them.
const (
	batchRows  = 4096
	batchBytes = 512 << 10
)

// New returns a pump. It does nothing before Run.
func New(c Config) *Pump {
	c.End, c.DeadLetters = cmp.Or(c.End, math.MaxInt64), cmp.Or(c.DeadLetters, c.ID)
	return &Pump{config: c, writer: c.Sink.writer(c)}
}

// log returns the topic that is copied.
func (c *Config) log() string { return c.Sink.Log.Topic(c.ID) }

// ends reports whether the log is final.
func (c *Config) ends() bool { return c.End != math.MaxInt64 }

// partition returns the state of the log that is copied.
func (c *Config) partition() (bus.Partition, error) {
	own, err := c.Logs.Partition(c.log(), 0)
	if err != nil {
		return own, fmt.Errorf("look at %s: %w", c.log(), err)
	}
	return own, nil
}

// Progressed reports whether the pump has written something.
func (p *Pump) Progressed() bool { return p.progressed }

// Run copies until ctx ends or an error occurs. After any error, another pump may continue. A
// panic is returned as an error. It returns nil when everything before Config.End has been written.
func (p *Pump) Run(ctx context.Context) (err error) {
	defer func() {
		if r := recover(); fault.LogPanic(p.config.Logger, "a sink of query "+p.config.Name, r) {
			err = fault.New(fault.Internal, "internal", "write to a sink: %v", r)
		}
	}()
	logs := p.config.Logs
	if err := output.Open(ctx, logs, p.config.log(), p.config.Shard); err != nil {
		return err
	}
	if err := logs.Barrier(ctx, p.config.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	if err := p.writer.open(ctx); err != nil {
		return err
	}
	if err := p.openSweep(ctx); err != nil {
		return err
	}
	for {
		own, err := p.config.partition()
		if err != nil {
			return err
		}
		if rounds, err := p.hasRounds(); err != nil {
			return err
		} else if rounds {
			return p.copyRounds(ctx, p.writer.(roundWriter))
		}
		if err := p.sweepIfReady(ctx); err != nil {
			return err
		}
		if next := min(own.Next, p.config.End); next > p.writer.next() {
			if err := p.writer.write(ctx, next); err != nil {
				return err
			}
			p.progressed = true
			p.config.Healthy()
			continue
		}
		if err := p.writer.rest(ctx); err != nil {
			return err
		}
		p.config.Healthy()
		if p.writer.next() >= p.config.End {
			return nil
		}
		if err := p.wait(ctx); err != nil {
			return err
		}
	}
}

func errShort(topic string, end, to log.Offset) error {
	return fault.New(fault.Corrupt, "corrupt_record", "%s ends at offset %d, before %d", topic, end, to)
}

func (p *Pump) wait(ctx context.Context) error {
	grown, err := p.config.Logs.Wait(p.config.log(), 0, p.writer.next())
	if err != nil {
		return fmt.Errorf("wait for %s: %w", p.config.log(), err)
	}
	return p.await(ctx, grown)
}

// await waits for the events, one after the other. It returns sooner if a sweep or a verification may be due.
func (p *Pump) await(ctx context.Context, events ...<-chan struct{}) error {
	var again, verify <-chan time.Time
	if p.sweeps {
		again = p.config.Clock.After(sweepEvery)
	}
	w, verifies := p.writer.(verifier)
	if verifies {
		verify = w.nextVerification()
	}
	for _, event := range events {
		select {
		case <-event:
		case <-again:
			return nil
		case <-verify:
			return w.verify(ctx)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
