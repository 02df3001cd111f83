package sink

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"

	"leat/codecs"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/admission"
)

// Config has what a pump needs.
type Config struct {
	ID      string   // of the query
	Name    string   // of the query
	Shard   uint64   // of the query
	Sources []string // the topics that the query reads
	Sink    Sink
	Driver  Driver     // of the kind of Sink
	Start   log.Offset // of the first row that the target gets
	End     log.Offset // end of the log if it is final; 0 = the log still grows
	// BackfillEnd is the offset before which the rows repeat the work of an earlier version, see DifferenceWriter.
	BackfillEnd log.Offset
	// Predecessor is set if the version has taken over from another one. It returns that version, or nil if that has no
	// keyed sink to the same target, has only appended events to it, or has been deleted.
	Predecessor func(ctx context.Context) (*Version, error)
	// View is zero unless Sink.Start.View is set and results have been trimmed.
	View ViewCopy
	// FirstName identifies the query in its target, and stays the same when the query is renamed; "" = Name.
	FirstName string
	// DeadLetters is the ID of the query whose dead-letter log receives the rows that a target refuses; "" = ID.
	DeadLetters string
	// RunShard is the shard of that log, which this node leads; 0 = Shard. The two differ only after a rebuild
	// on another node.
	RunShard uint64
	Logs     bus.Topics
	Docs     bus.Documents
	Spaces   Namespaces // needed for sinks that are namespaces
	Patience *Patience  // shared by the pumps of a sink
	Clock    bus.Clock
	Logger   *slog.Logger // receives recovered panics and warnings
	// Admission limits the buffers of a ClusterWriter, and Memory counts those of other writers. Both may be nil.
	Admission *admission.Controller
	Memory    *memory.Pool
	OnRefusal Policy // see Refuse
	// RowType returns the type of the results, as far as it is known. It is needed for sinks with columns.
	RowType func(ctx context.Context) (*codecs.Type, error)
	// WidestRowType is like RowType, with the fields and the wider types that any version of a source's schema passes on
	// to the results. If it is nil, the schema of the sink does not follow these.
	WidestRowType func(ctx context.Context) (*codecs.Type, error)
	Query         // needed for sinks to files, and with Tables
	// Ended is closed when the query has completed or failed, so that rows need not wait for others. It may be nil.
	Ended <-chan struct{}
	// Flush returns the offset before which rows must not wait for others, and a channel that is closed when that may have
	// changed. It may be nil.
	Flush   func() (before log.Offset, changed <-chan struct{})
	Healthy func() // called after each write, and when nothing is left to write
	// Sweeper is nil unless the view of the query defines the keys of the target.
	Sweeper Sweeper
	Rounds  Rounds // nil unless the log has the results
	// Owner names the query across its versions, if a target outside has to note the keys that it writes; otherwise "".
	Owner string
	// Tables identifies the keys and columns of the tables of sources that the results follow from; "" if there are none.
	Tables string
	// Superseded means that a later version will write all of its rows to the target and sweep it. A target that takes
	// whole rounds skips those that are left, because they may be the reason for that version.
	Superseded bool
	Retries    Retries
	// RetryOf is set if the log has the staged rows of a retry. It is the ID of the version whose sink has refused them.
	RetryOf string

	omitted *Omitted // shared by a pump and its writer; nil without a pump
}

// MayReadAhead reports whether Writer.Write may go beyond the offset that it was given. It may not while the pump still
// examines new rows for IsOmitted.
func (c *Config) MayReadAhead() bool { return c.omitted == nil || !c.omitted.growing }

// IsOmitted reports whether the writer has to skip the record at an offset. It is always false during Writer.Open.
func (c *Config) IsOmitted(at log.Offset) bool { return c.omitted != nil && c.omitted.has(at) }

// IsElsewhere reports whether the log is in a shard that another node may lead, and of which this one may have
// no replica.
func (c *Config) IsElsewhere() bool { return c.RunShard != 0 && c.RunShard != c.Shard }

// withDefaults returns a copy in which End, DeadLetters and FirstName are not zero.
func (c Config) withDefaults() Config {
	c.End, c.DeadLetters = cmp.Or(c.End, math.MaxInt64), cmp.Or(c.DeadLetters, c.ID)
	c.FirstName = cmp.Or(c.FirstName, c.Name)
	return c
}

// NewWriter returns the writer that a pump with this configuration uses.
func (c Config) NewWriter() Writer { return c.Driver.Writer(c.withDefaults()) }

// LogTopic returns the topic that is copied.
func (c *Config) LogTopic() string { return c.Sink.Log.Topic(c.ID) }

// ends reports whether the log is final.
func (c *Config) ends() bool { return c.End != math.MaxInt64 }

// Partition returns the state of the log that is copied. Its first rows may be those of c.View.
func (c *Config) Partition() (bus.Partition, error) {
	own, err := c.Logs.Partition(c.LogTopic(), 0)
	if err != nil {
		return own, fmt.Errorf("look at %s: %w", c.LogTopic(), err)
	}
	if own.First <= c.View.Before {
		own.First = c.View.first()
	}
	return own, nil
}

// Namespaces are the key-value namespaces to write to. Errors are faults.
type Namespaces interface {
	// Space returns the present shard of a namespace and the prefix of its keys. Transactions with such keys fail once
	// the namespace has left that shard.
	Space(namespace string) (shard uint64, prefix string)
	// Check returns an error for a key or value that the namespace would not accept from a client.
	Check(key string, value []byte) error
	// Room returns an Exhausted fault if the shard currently accepts no more documents.
	Room(shard uint64) error
}

// Formats finds the formats of records. Errors are faults.
type Formats interface {
	// Sink returns the format for writing rows of a type. The type is ignored for a pinned format.
	Sink(ctx context.Context, q codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error)
}

// Query tells a writer about the version of the query whose rows it writes. Errors are faults.
type Query interface {
	// Base returns the number of rows in the logs of earlier versions.
	Base() (log.Offset, error)
	// Earlier returns the ID, Shard and Sink of the earlier versions with the same target, oldest first. It leaves out
	// those whose progress has been deleted, or is in a shard without a leader.
	Earlier() []Version
	// Identity returns how the rows are told apart; nil if they do not change.
	Identity(ctx context.Context) (*Identity, error)
	// Sample returns rows that the query computes from the last records of its topics, if it can.
	Sample(ctx context.Context) []json.RawMessage
}

// Identity says how a reader can tell the rows of a query apart, if they change.
type Identity struct {
	Paths   []codecs.Path // in the output row
	Partial bool          // different rows may have the same values at Paths
	// InDeletions has the members whose values a withdrawal has; nil if it has the whole row.
	InDeletions []string
}
