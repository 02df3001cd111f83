// Package source manages sources, which copy the tables or topics of another system to topics and then follow their
// changes. It stores their specs, runs their tasks on the leaders of shards, and reports their status. What is
// particular to a system is behind Kind.
package source

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"

	"leat/log/bus"
	"leat/queries/source/store"
)

// Kind describes the sources for one kind of system.
type Kind struct {
	// Name is the member of a spec that selects the kind and names the connection. The flag with the connections has
	// the same name.
	Name         string
	Address      string   // the form of a connection's address, for messages
	Members      []string // the further members of a spec
	NewSelection func() Selection
	// NewDriver is called once by each Manager. If the driver is an io.Closer, Manager.Run closes it when it ends.
	NewDriver func(*Host) Driver
}

func findKind(kinds []Kind, name string) (Kind, bool) {
	if i := slices.IndexFunc(kinds, func(k Kind) bool { return k.Name == name }); i >= 0 {
		return kinds[i], true
	}
	return Kind{}, false
}

// Selection has the members of a spec that say what to copy. It is stored as a JSON object, which must not be empty.
// It is immutable once it has been parsed.
type Selection interface {
	// ParseMember reads one of Kind.Members, and Finish reports those that are missing.
	ParseMember(p *Parser, m Member, pointer string)
	Finish(p *Parser)
	// AppendWritten appends the members as a user would write them, each after a comma.
	AppendWritten(out []byte) []byte
	// Same reports whether two selections differ at most in the order of their elements.
	Same(other Selection) bool
}

// Driver does the work of the sources of one kind. Its methods are safe for concurrent use. No error, problem or log
// entry of them has a password. It may also implement Dropper, Releaser, Resumer, Recopier and Discoverer.
type Driver interface {
	Creator
	Copier
	Observer
}

// Creator is the part of a Driver that creates and edits sources.
type Creator interface {
	// Connections returns the names of the connections that this node has, sorted.
	Connections() []string
	// Browse lists what a connection offers, sorted by name.
	Browse(ctx context.Context, connection string) ([]Offer, error)
	// Check completes the draft of an entry, which has no tables yet, and changes nothing. old is the current entry, or
	// nil. Unless all is set, it may leave out the tables that old has too.
	Check(ctx context.Context, draft, old *Entry, all bool) (Checked, error)
	// Provide creates the missing topics of a stored entry. If its error IsLasting, the change is undone. After other
	// errors and after a crash, Copier.Run has to complete the work.
	Provide(ctx context.Context, e *Entry, tables map[string]store.Table) error
}

// Checked is the result of Creator.Check.
type Checked struct {
	Entry    *Entry
	Problems []Problem
	// See Accepted for these.
	Notes     []Problem
	Tables    map[string]store.Table
	Retention []RetentionChange
}

// Copier is the part of a Driver that runs sources.
type Copier interface {
	// Run runs a source that has tables, on the leader of its shard, until ctx ends. It is called again after an error.
	// It returns nil only for a paused source.
	Run(ctx context.Context, r Run) error
	// Tasks returns the further tasks of a source. It is called several times a second, and must not block.
	Tasks(e *Entry, shard uint64) []Task
	// Paused is called after a source has been paused, and returns a warning for the user.
	Paused(ctx context.Context, e *Entry) (warning string)
	// Sweep deletes data that no source uses. Every node calls it periodically. The Manager deletes topics, and the
	// documents with the bus.SourcePrefix of a deleted source.
	Sweep(ctx context.Context) error
}

// Run has what Copier.Run needs.
type Run struct {
	Entry  *Entry
	Shard  uint64
	Logger *slog.Logger
	// Report does not block. The source is Starting until the first call.
	Report func(Condition)
}

// Condition says how a run is doing. The zero value means that it reads.
type Condition struct {
	Waiting string // what it waits for, and what helps
	Error   string // of an attempt that the run repeats by itself
	Warning string
}

// Task is work that runs on the leader of a shard until its context ends. It restarts when Revision changes.
type Task struct {
	ID              string
	Shard, Revision uint64
	Run             func(context.Context)
}

// Observer is the part of a Driver that tells how far sources are.
type Observer interface {
	// Measure asks the other system how a source is doing, whether it runs or not.
	Measure(ctx context.Context, e *Entry, shard uint64) (Measured, error)
	// Describe adds the tables and its own warnings to a status, on any node and without asking the other system.
	Describe(e *Entry, seen Observed, s *Status)
	// Await implements Manager.Await for a source that is running.
	Await(ctx context.Context, e *Entry, topics []bus.Topic) error
}

// Measured is the result of Observer.Measure.
type Measured struct {
	Database *Measurement `json:"database,omitempty"`
	Warnings []string     `json:"warnings,omitempty"`
	// ClockOffsetMs is how far the node's clock is ahead of the one in the cuts. An old report lacks it.
	ClockOffsetMs *int64          `json:"clock_offset_ms,omitempty"`
	Detail        json.RawMessage `json:"detail,omitempty"` // belongs to the driver
}

// Observed has what Observer.Describe needs.
type Observed struct {
	Docs         bus.DocReader   // the documents of the source in its shard; nil if they cannot be read
	Detail       json.RawMessage // of the last successful measurement
	MeasureError string          // of the last measurement
}

// Dropper is a Driver whose runs create something in the other system. They call Host.NoteRun before.
type Dropper interface {
	// Drop removes that. It is idempotent, and ends a run that still has a connection.
	Drop(ctx context.Context, e *Entry) error
	// Remains says what is left while a source is being deleted, and how an administrator can remove it.
	Remains(e *Entry) (warning, dropSQL string)
}

// Releaser is a Driver that keeps more in the cluster for a table than its topic and documents.
type Releaser interface {
	// Release deletes that for the tables of old that next does not own. next may be nil. It is idempotent.
	Release(ctx context.Context, old, next *Entry) error
}

// Resumer is a Driver whose stopped tables continue when their source is resumed.
type Resumer interface {
	// Resume changes the entries of these tables in e, which is a copy. With allowLoss they may skip records.
	Resume(ctx context.Context, e *Entry, allowLoss bool) (changed bool, warnings []string, err error)
}

// Recopier is a Driver that implements Manager.Copy.
type Recopier interface {
	Copy(ctx context.Context, name string, tables []string) (topics, warnings []string, err error)
}

// Discoverer is a Driver that adds tables to its sources by itself, and so implements Manager.AwaitTable.
type Discoverer interface {
	AwaitTable(ctx context.Context, e *Entry, topic string) error
}

// Offer is a table or a topic that a connection has.
type Offer struct {
	Name string `json:"name"` // as a spec has to write it
	Rows int64  `json:"rows"` // an estimate, 0 if there is none
	// Problem says why the table cannot be followed as it is; "" if it can.
	Problem string `json:"problem,omitempty"`
}

// Problem is something that has to be changed before a source can run, or that should be changed.
type Problem struct {
	Table   string `json:"table,omitempty"`   // absent if it concerns the whole connection
	Pointer string `json:"pointer,omitempty"` // to the member of the spec
	Message string `json:"message"`
	// SQL solves the problem. Message says who has to run it, and what else has to be done.
	SQL string `json:"sql,omitempty"`
	// Warning means that the source can run nevertheless.
	Warning bool `json:"warning,omitempty"`
}
