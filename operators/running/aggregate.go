// Package running aggregates rows in running groups, which have no window. The groups are in the keyed store, so there
// can be more of them than fit in memory.
package running

import (
	"fmt"
	"slices"
	"sync"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// Config configures an Aggregate.
type Config struct {
	TTLMs      int64                // up to dataflow.MaxEventTime; 0 = groups end only with the final watermark
	Keys       []int                // columns that form the group key
	Computed   []operators.Computed // those of Keys that are computed here
	Types      []*codecs.Type       // by key, for codecs.Type.Decimals; nil = no decimals
	Aggregates []aggregates.Spec
	Having     dataflow.Expr // condition on the grouped row; nil = every row is emitted
	Partitions int           // number of source partitions, 0 after an exchange
	Changes    bool          // also emit the current rows of groups, see OnChanges
	// Output identifies what later operators make of the grouped rows. If the state was written with another one,
	// OnChanges emits all groups again.
	Output uint64
	// Hashes is set if a Project with these settings gets the batches, see dataflow.Batch.Written.
	Hashes *operators.RowHashes
	// Table is for groups without TTLMs whose rows can be retracted, see dataflow.Batch. A group is removed with its last
	// row, unless there are no Keys.
	Table bool
	// OnlyAdds promises that no row of the Table is retracted. Aggregates such as max then keep less.
	OnlyAdds bool
	// Transient says that the state is never saved. So groups may stay in the cache until it is full, and their keys
	// have no size limit.
	Transient bool
	// Starts is for callers of OldestStart. It must be the same whenever the state is used.
	Starts bool
	// Marks records which groups have a row in the results even without Having, because an edit has removed that.
	Marks bool
	// MarkedSince is the aggregates.Place.Edit of the edit that has added the first Having, or 0. Groups from before it
	// are taken to have a row in the results.
	MarkedSince int
	// EvenIfEmpty creates the one group of an Aggregate without Keys before it has rows, as for a Table.
	EvenIfEmpty bool
}

// Aggregate aggregates by running groups. With a time to live, the rows of a group form sessions, and are late, exactly
// as for sessions.Aggregate with that gap. Without one a group has a single session, and no row is late. When the
// watermark has reached the end of a session, its row is emitted, in the order of (end, canonical key).
//
// The groups are divided among owners, see dataflow.Receiver.
type Aggregate struct {
	grouping.Grouper
	shared
	root    *aggregates.Stored // a.List, of which each owner has a fork
	specs   []aggregates.Spec
	sources int
	output  uint64
	hashes  *operators.RowHashes
	total   bool // see total.go
	creates bool // the group without keys exists even if it has no rows

	owners []*owner // nil until it is used

	mu     sync.Mutex // held by Process
	routes dataflow.Routes

	changes  changes
	ends     ends
	chunk    chunk
	restored *restored // nil unless Restore has been called, and Open has not
}

// shared is what all owners of an Aggregate use.
type shared struct {
	spaces
	compute      *operators.Compute
	ttl          dataflow.Time
	table        bool
	retracts     bool // rows can be retracted from the aggregates
	emitsChanges bool
	ordered      bool // see aggregates.Stored.HasOrdered
	hasBags      bool
	withdraws    bool // rows may have to be withdrawn
	onlyMarks    bool // but not with the present spec
	markedSince  int  // see Config

	limit int64 // memory above which the cache of an owner is emptied

	transient bool          // see Config
	oldest    *oldestStarts // nil unless spaces.starts is used
}

// New makes an Aggregate without state. It fails if the time to live is out of range, or if an aggregate has an unknown
// function or lacks an argument.
func New(c Config) (*Aggregate, error) {
	if c.TTLMs < 0 || c.TTLMs > dataflow.MaxEventTime {
		return nil, fmt.Errorf("a time to live of %d ms", c.TTLMs)
	}
	retracts := c.Table && (!c.OnlyAdds || slices.ContainsFunc(c.Aggregates, aggregates.Spec.DiffersForTables))
	list, err := compile(c.Aggregates, retracts)
	if err != nil {
		return nil, err
	}
	a := &Aggregate{
		Grouper: grouping.New(c.Keys, c.Types, list, c.Having), root: aggregates.NewStored(list), specs: c.Aggregates,
		sources: max(1, c.Partitions), output: c.Output, total: c.isTotal(), owners: make([]*owner, 1),
		ends: ends{start: dataflow.MinTime}, creates: c.isTotal() || c.EvenIfEmpty, hashes: c.Hashes,
		shared: shared{
			spaces: spaces{
				earlier: keyed.NewMultimap(), starts: keyed.NewMultimap(), timers: timers{blocks: keyed.NewMultimap()},
			},
			compute: operators.NewCompute(c.Computed), ttl: dataflow.Time(c.TTLMs), table: c.Table,
			withdraws:    c.isTotal() || c.Changes && (c.Having != nil || c.Table || c.Marks),
			emitsChanges: c.isTotal() || c.Changes, onlyMarks: c.Marks && c.Having == nil, markedSince: c.MarkedSince,
			retracts: retracts, limit: maxCacheBytes, transient: c.Transient,
		},
	}
	a.Changes, a.Bounds, a.ordered, a.hasBags = a.emitsChanges, 0, a.root.HasOrdered(), a.root.HasSets()
	a.LongKeys = c.Transient
	a.starts.GroupByFirstByte()
	if c.Starts && c.TTLMs > 0 {
		a.oldest = newOldestStarts()
	}
	return a, nil
}

func compile(specs []aggregates.Spec, table bool) (*aggregates.List, error) {
	if table {
		return aggregates.CompileTable(specs)
	}
	return aggregates.Compile(specs)
}
