package engine

import (
	"cmp"
	"log/slog"
	"runtime"
	"time"

	"leat/queries/engine/internal/state"
	"leat/queries/node/statebudget"
	"leat/queries/plan"
)

// Options tune a job. They affect speed, memory and how much is repeated after a crash, but never
// results. Zero values stand for the defaults.
type Options struct {
	BatchRows  int // maximum rows in a batch: 4096
	BatchBytes int // maximum bytes in a batch of several records: 512 KiB
	ReadBytes  int // bytes read at once from a partition: 256 KiB, less with many partitions

	EpochRows     int           // maximum rows in an epoch: 524288
	EpochBytes    int           // maximum bytes of an epoch's output or changed state: 1 MiB
	EpochInterval time.Duration // usual maximum duration of an epoch: 200 ms

	// Commits is how many epoch commits may be pending during a backlog, if they write no state. Default: 4.
	Commits int

	// Workers is how many processors the job uses at most, and the number of owners among which operators divide their
	// state. Default: the number of processors, or GOMAXPROCS or 16 if that is less.
	Workers int
	// slots is how many jobs of the node process a shared backlog at a time: Workers, without its default limit of 16.
	slots int
	// SharedRows is the minimum number of rows for which an operator splits its work among the workers. Default: 256.
	SharedRows int
	// Backlog is the minimum number of unread records in a partition for workers to read and decode ahead. With fewer,
	// the processors are left to the producers. Default: 16384.
	Backlog int
	// SharedBacklog is how many records must be left in a partition for the job to share their decoding with other
	// queries. Near the end of a partition, each shared chunk would have only the few records that its first reader
	// found, and every other query would process it as a batch of its own. 0 shares all records.
	SharedBacklog int
	// LeadBytes is the size of state above which only the partitions with the lowest watermark
	// are read, because the others would only add to it. Default: 64 MiB.
	LeadBytes int64

	// StateLimit limits the memory of the state like "max_state_bytes", for runs that have no budget of their own.
	// Default: none.
	StateLimit int64
	// KeyedMemory, if not 0, is the most memory that keyed state takes if it can be moved to disk.
	KeyedMemory int64

	StateChunkBytes int   // changed state above this size is written in separate transactions: 256 KiB
	StateLogBytes   int64 // the state log may grow to this size, or to 4 times the live state: 1 MiB
	// RewriteBytes, if not 0, makes the job rewrite the state log continuously, this many bytes per epoch.
	RewriteBytes int64

	// SaveInterval is how long a job with a backlog may commit its results without its state, if its plan is repeatable.
	// 0 saves the state with each epoch.
	SaveInterval time.Duration
	// QuietInterval is the average time between the commits of epochs that have neither output nor state changes. If it
	// is 0, a job commits whenever it has caught up. Otherwise an epoch with state changes but no output stays open for
	// EpochInterval.
	QuietInterval time.Duration
	// GrowthCheck is how often a job that has nothing to read looks for new partitions of its topics; 0 for never.
	GrowthCheck time.Duration

	// Logger receives recovered panics. Default: slog.Default.
	Logger *slog.Logger

	// ReadSeed, if not 0, makes the job read partitions in a random order.
	ReadSeed uint64
	// FixedEpochs ends epochs only by their rows and bytes, and at the end of a bounded run.
	FixedEpochs bool
}

const (
	defaultReadBytes = 256 << 10 // small enough for a batch to stay in the processor's cache
	readBudget       = 32 << 20  // total size of the read buffers of all partitions
	minReadBytes     = 64 << 10
)

// unnestedBatchRows is the maximum number of records in a batch if unnest may expand each to many rows.
const unnestedBatchRows = 512

// A join keeps a batch of each partition until the watermark has passed that batch. With many partitions, batches are
// therefore smaller: together they have about waitingRows rows, but each has at least minJoinedBatchRows.
const waitingRows, minJoinedBatchRows = 64 << 10, 512

func (o Options) withDefaults(partitions int) Options {
	o.Logger = cmp.Or(o.Logger, slog.Default())
	setDefault(&o.BatchRows, 4096)
	setDefault(&o.BatchBytes, 512<<10)
	setDefault(&o.ReadBytes, min(defaultReadBytes, max(minReadBytes, readBudget/max(1, partitions))))
	setDefault(&o.EpochRows, 512<<10)
	setDefault(&o.EpochBytes, 1<<20)
	if o.EpochInterval <= 0 {
		o.EpochInterval = 200 * time.Millisecond
	}
	processors := min(runtime.NumCPU(), runtime.GOMAXPROCS(0))
	setDefault(&o.slots, cmp.Or(max(0, o.Workers), processors))
	setDefault(&o.Workers, min(processors, 16))
	setDefault(&o.Commits, 4)
	setDefault(&o.SharedRows, 256)
	setDefault(&o.Backlog, 16<<10)
	setDefault(&o.LeadBytes, 64<<20)
	setDefault(&o.StateChunkBytes, 256<<10)
	setDefault(&o.StateLogBytes, 1<<20)
	o.BatchRows, o.BatchBytes = min(o.BatchRows, 4096), min(o.BatchBytes, 512<<10)
	o.EpochBytes, o.StateChunkBytes = min(o.EpochBytes, 1<<20), min(o.StateChunkBytes, 256<<10)
	return o
}

func setDefault[T int | int64](n *T, value T) {
	if *n <= 0 {
		*n = value
	}
}

// stateLimit returns the memory limit of a query's state, regardless of the node's budget.
func (o *Options) stateLimit(of *plan.Plan) int64 {
	limit := int64(statebudget.NoLimit)
	if of.MaxStateBytes > 0 {
		limit = min(limit, of.MaxStateBytes)
	}
	// For a query over tables, "max_state_bytes" overrides StateLimit even if it is higher.
	if o.StateLimit > 0 && (!of.Tables || of.MaxStateBytes == 0) {
		limit = min(limit, o.StateLimit)
	}
	return limit
}

// forState returns the options for package state, for the given plan.
func (o *Options) forState(of *plan.Plan) state.Options {
	return state.Options{
		MemoryLimit: o.stateLimit(of), KeyedMemory: o.KeyedMemory, ChunkBytes: o.StateChunkBytes,
		LogBytes: o.StateLogBytes, RewriteBytes: o.RewriteBytes,
	}
}
