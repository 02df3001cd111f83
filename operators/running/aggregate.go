// Package running aggregates rows in running groups, which have no window. The groups are in the keyed store, so there
// can be more of them than fit in memory.
package running

import (
	"fmt"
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
	// Strict makes every row late that is older than its watermark, also one within an open session.
	Strict bool
	// Table is for groups without TTLMs whose rows can be taken back, see dataflow.Batch. A group is removed with its last
	// row, unless there are no Keys.
	Table bool
	// Starts is for callers of OldestStart. It must be the same whenever the state is used.
	Starts bool
}

// Aggregate aggregates by running groups. With a time to live, the rows of a group form sessions, and are late, exactly
// as for sessions.Aggregate with that gap. Without one a group has a single session, and no row is late. When the
// watermark has reached the end of a session, its row is emitted, in the order of (end, canonical key).
//
// Process may be called for several source partitions at the same time. It evaluates their rows in parallel, and adds
// them to the groups under a lock.
type Aggregate struct {
	grouping.Grouper
	stored    *aggregates.Stored // a.List
	compute   *operators.Compute
	specs     []aggregates.Spec
	ttl       dataflow.Time
	sources   int
	output    uint64
	strict    bool
	table     bool
	total     bool // see total.go
	ordered   bool // see aggregates.Stored.HasOrdered
	withdraws bool // rows may have to be withdrawn
	chunks    sync.Pool

	mu sync.Mutex // held by Process for what follows
	// err is set if an entry is damaged or could not be read. The state must not be used after that.
	err error
	spaces
	cache
	changes  changes
	ends     ends
	partials []aggregates.Partial // buffer
	restored *restored            // nil unless Restore has been called, and Open has not
	logged   logged03
}

// New makes an Aggregate without state. It fails if the time to live is out of range, or if an aggregate has an unknown
// function or lacks an argument.
func New(c Config) (*Aggregate, error) {
	if c.TTLMs < 0 || c.TTLMs > dataflow.MaxEventTime {
		return nil, fmt.Errorf("a time to live of %d ms", c.TTLMs)
	}
	list, err := compile(c.Aggregates, c.Table)
	if err != nil {
		return nil, err
	}
	a := &Aggregate{
		Grouper: grouping.New(c.Keys, c.Types, list, c.Having), stored: aggregates.NewStored(list),
		compute: operators.NewCompute(c.Computed), specs: c.Aggregates, ttl: dataflow.Time(c.TTLMs),
		sources: max(1, c.Partitions), output: c.Output, strict: c.Strict, table: c.Table,
		withdraws: c.Changes && (c.Having != nil || c.Table),
		spaces:    spaces{earlier: keyed.NewMultimap(), starts: keyed.NewMultimap()},
		ends:      ends{start: dataflow.MinTime, hasStarts: c.Starts && c.TTLMs > 0},
	}
	a.Changes, a.Bounds, a.ordered = c.Changes, 0, a.stored.HasOrdered()
	if a.total = c.isTotal(); a.total {
		a.Changes, a.withdraws = true, true
	}
	a.chunks.New = func() any { return &chunk{} }
	a.timers, a.limit = timers{blocks: keyed.NewMultimap(), owners: &a.entries}, maxCacheBytes
	a.Release()
	return a, nil
}

func compile(specs []aggregates.Spec, table bool) (*aggregates.List, error) {
	if table {
		return aggregates.CompileTable(specs)
	}
	return aggregates.Compile(specs)
}

// due is a session whose row is to be emitted.
type due struct {
	group   uint32
	earlier *session // nil for the newest session of the group
}

// emit emits the rows of the first sessions in a list as one batch, and returns their number. That is 0 if the output
// is full.
func (a *Aggregate) emit(list []due, final bool, out dataflow.Emitter) (n int, err error) {
	for limit := min(len(list), grouping.ChunkRows); a.err == nil; {
		n = a.fill(list[:limit])
		if a.Out.Final = final; !final && !a.table { // a row that fails is reported when its session ends
			a.Dead = a.Dead[:0]
		}
		if len(a.Out.Selected) > 0 || len(a.Dead) > 0 {
			sent, fewer, err := dataflow.TryEmit(out, &a.Out)
			if limit = fewer; fewer > 0 {
				continue
			}
			if !sent {
				return 0, err
			}
			operators.Report(a.Dead, &a.Out, out)
		}
		dataflow.Worked(out)
		a.Note(final)
		return n, nil
	}
	return 0, a.err
}

// fill fills the next chunk with the first sessions in a list, and returns their number.
func (a *Aggregate) fill(list []due) (rows int) {
	a.BeginChunk(len(list))
	a.Out.Times = a.Out.Times[:0] // for a later stage: the last instant of each session
	for size := 0; rows < len(list) && size < grouping.ChunkBytes; rows++ {
		g := &a.groups[list[rows].group]
		s, act := &g.session, dataflow.PutOut
		switch earlier := list[rows].earlier; {
		case earlier != nil && a.Changes: // the row of a newer session may have been written already
			s, act = earlier, dataflow.OnlyTry
		case earlier != nil:
			s = earlier
		case g.shown:
			act = dataflow.Replace
		}
		a.partials, a.Out.Times = append(a.partials[:0], s.common), append(a.Out.Times, s.end-1)
		for i := 0; a.ordered && i < len(s.parts); i++ {
			a.partials = append(a.partials, a.slotOf(&s.parts[i]))
		}
		key := a.heads.Key(list[rows].group)
		size += len(key) + a.FillGroup(rows, key, a.partials, act)
	}
	a.EndChunk(rows)
	return rows
}
