// Package snapshot gives a single SELECT the present rows of its tables, and runs its plan over them. It sees all
// tables and views at one cut, see package moments.
//
// It first waits until views have processed earlier writes (await.go), and then chooses the cut (moment.go). A view or
// an index that is already past the cut undoes its newer changes (indexundo.go), so that no job waits for a reader.
//
// Plans read only topics. So views, namespaces and the results of lookups by key are presented as virtual topics
// (topics.go) to engine.RunScratch. A statement that only filters the result of a lookup needs no plan.
package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/readscope"
	"leat/internal/usertext"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/engine/activity"
	"leat/queries/engine/monitor"
	"leat/queries/node/workload"
	"leat/queries/plan"
	"leat/queries/results/view"
	"leat/queries/results/writers"
	"leat/queries/sink"
	"leat/queries/source"
	"leat/queries/source/mirrors"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
	"leat/queries/stored/sqlcatalog"
	"leat/queries/stored/storedfailure"
	"leat/queries/stored/summaries"
)

// Config has the parts of a node that a Reader uses.
type Config struct {
	Topics    bus.Topics
	Docs      bus.Documents
	Spaces    sink.Namespaces // nil if there are none
	Catalogue *catalogue.Catalogue
	Tables    *sqlcatalog.Catalog
	Views     *view.Views
	Writers   *writers.Index
	Moments   *moments.Finder
	Jobs      Jobs
	Clock     bus.Clock
	Options   engine.Options
	Memory    *memory.Pool // for indexes and zones
	// IndexBytes limits the memory of the indexes of tables with keys. Zones may take another quarter of that.
	IndexBytes int64
	// ZoneBytes is the size of the records that a scan skips together; 0 for the default.
	ZoneBytes int32
	// Confirm returns when this node has applied all that a shard had acknowledged before the call.
	Confirm func(ctx context.Context, shard uint64) error
	// Values are the namespaces for lookups, or nil if there are none.
	Values engine.Namespaces
	// Mirrors is nil if there are no Kafka sources.
	Mirrors *mirrors.Reader
	// SourceProgress is source.Manager.Progress. It may be nil.
	SourceProgress func(name string) (source.Progress, error)
}

// Jobs reports on the continuous queries. status.Reader, in the layer above, implements it.
type Jobs interface {
	// Activity returns what the job of a query has last reported. local is false unless it runs on this node.
	Activity(q *catalogue.Query) (a activity.Activity, local bool)
	StaleOf(q *catalogue.Query) *monitor.Stale
	SinkCause(topic string) monitor.Wait
}

// Reader reads the tables of statements. It is safe for concurrent use.
type Reader struct {
	config  Config
	indexes indexes
	zones   zoneMaps
	sources catalogue.TableCache

	summaries *summaries.Store
}

// NewReader returns a reader of the tables of a node.
func NewReader(c Config) *Reader {
	r := &Reader{
		config: c, indexes: indexes{most: int(c.IndexBytes / indexedKeyBytes)},
		zones: zoneMaps{most: int(c.IndexBytes / 4 / zoneMemory)}, summaries: summaries.New(c.Docs, c.Clock),
	}
	r.sources.CountIn(c.Memory)
	c.Memory.Track(func() int64 { return r.indexes.bytes() + r.zones.bytes() })
	c.Memory.OnPressure(func(excess int64) { r.zones.shrink(r.indexes.shrink(excess)) })
	return r
}

// Table is a table that a statement reads.
type Table struct {
	*sqltable.Definition
	// Needed maps column numbers to values. The statement needs only the rows that have one of these values in each such
	// column.
	Needed map[int][]codecs.Value
	// Keys takes the place of Needed if it is not nil. It has distinct record keys of rows for which HasOneKey is true.
	Keys  [][]byte
	Times *Times // nil if the statement may need rows with any times
	// Present is set if the table has a key, but the plan treats each record as a row. The plan then gets only the
	// records of the current rows. MayBeIndexed must be true for the table as it is declared.
	Present   bool
	Versioned bool // the statement needs the earlier versions of its rows too
	Starred   bool // the statement may select all columns with *
	// Ends has the offsets at which to stop reading some partitions of the topic. None is above the stable offset.
	Ends map[int32]log.Offset
	// Pending has the records that the statement's transaction has written to the topic. It is nil if there are none.
	Pending *Pending
}

// Notices are messages for the client that explain why a result may be stale or unexpected.
type Notices []string

func (n *Notices) add(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(*n, text) {
		*n = append(*n, text)
	}
}

// AwaitCatalogue returns when this node knows the tables that were created or dropped through any node.
func (r *Reader) AwaitCatalogue(ctx context.Context) error {
	return r.config.Confirm(ctx, bus.MetaShard)
}

// CatalogueChanged returns a channel that is closed when a query or a declaration may have changed.
func (r *Reader) CatalogueChanged() <-chan struct{} { return r.config.Catalogue.Changed() }

// Run describes one run of a plan.
type Run struct {
	Plan        *plan.Plan
	Tables      []Table
	Moment      *Moment
	MemoryBytes int64
	// Alone says that no other statement is running, so that this one may use all workers.
	Alone bool
	// Row gets each row of the result as JSON, which is valid during the call. An error ends the run.
	Row func(row []byte) error
	// DeadLetter, if not nil, gets each row that fails, and the run continues as far as engine.Strictness lets it.
	DeadLetter func(letter []byte) error
	// TakesFields reports whether the statement can still be bound again, with the fields that * leaves out. The run then
	// ends with a MisfitError, and otherwise adds a notice. It may be nil.
	TakesFields func() bool
	// FailsFirst withholds the rows of the epoch in which a row fails.
	FailsFirst bool
	// Counts, if not nil, receives the counters at the end of the run.
	Counts *checkpoint.RowCounts
	// Steps is engine.Output.Steps. It may be nil.
	Steps func(map[string]engine.StepTotal)
}

// Run runs a plan over the present rows of its tables. The first row that fails ends it with a *sqlstate.Error, except
// as badRecords and Run.DeadLetter say. Its memory counts for the workload.Task of ctx.
func (r *Reader) Run(ctx context.Context, run Run, notices *Notices) error {
	c := &r.config
	topics, err := r.open(ctx, run, notices)
	if err != nil {
		return explainDeleted(err)
	}
	defer r.close(topics)
	ctx = readscope.Without(ctx) // a record may look up a value that is newer than the statement
	options := c.Options
	options.FixedEpochs, options.StateLimit = true, run.MemoryBytes
	if !run.Alone {
		options.Workers = 1
	}
	bad := newBadRecords(topics, run.Tables)
	out := bad.output(topics.rowFunc(run))
	out.Steps, out.DeadLettersFirst = run.Steps, run.FailsFirst
	var strictness *engine.Strictness // bad is stricter
	if run.DeadLetter != nil {
		out.DeadLetters, strictness = run.DeadLetter, &engine.Strictness{}
	}
	account := workload.NewAccount(ctx)
	defer account.Release()
	last, err := engine.RunScratch(ctx, engine.Config{
		Plan: run.Plan.Once(), Clock: c.Clock, Options: options, Meter: account.Set, Values: engine.BindValues(ctx, c.Values),
		Strictness: strictness,
	}, topics, out)
	if run.Counts != nil {
		*run.Counts = last.Rows
	}
	if ctx.Err() == nil { // also if Row has stopped the run because it has enough rows
		err = cmp.Or(topics.checkFields(run), bad.finish(ctx, notices), err)
	}
	for _, w := range topics.watches {
		w.report(notices)
	}
	for _, warning := range append(run.Plan.MissingVersions(topics), last.RecordWarnings()...) {
		notices.add("%s", warning)
	}
	if late := last.Rows.Late; late > 0 {
		notices.add("rows were left out because they came too late for the order of event times (%s in all); "+
			"declare the table with a higher max_out_of_orderness", usertext.Thousands(late))
	}
	return explainDeleted(err)
}

// explainDeleted converts the error of a read whose records were deleted into one that allows the statement to be
// retried.
func explainDeleted(err error) error {
	if f := fault.As(err); f != nil && (f.Kind == fault.OutOfRange || f.Code == "deletions_removed") {
		return errChanged("records were deleted")
	}
	return err
}

// errChanged returns the error for a statement whose snapshot is no longer available.
func errChanged(what string) error {
	return sqlstate.Errorf(sqlstate.SerializationFailure, "%s while the statement was reading", what).
		WithHint("Run the statement again.")
}

// CheckVersions returns an error if any query among tables was rebuilt or restarted after it was looked up, or if an
// edit has changed its rows. The statement must then be bound again.
func (r *Reader) CheckVersions(tables []Table) error {
	for _, t := range tables {
		if t.Kind != sqltable.Query {
			continue
		}
		if _, err := r.boundVersion(t); err != nil {
			return err
		}
	}
	return nil
}

// version returns the version of a query to which a statement has been bound.
func (r *Reader) version(w *spec.Writer) (*catalogue.Query, error) {
	q, err := r.config.Catalogue.Readable(w.Name)
	if err == nil && q.ID != w.ID {
		return nil, errChanged(fmt.Sprintf("query %q was rebuilt", w.Name))
	}
	return q, err
}

func (r *Reader) hasFailed(q *catalogue.Query) bool { return storedfailure.Exists(r.config.Docs, q) }
