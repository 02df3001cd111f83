// Package moments answers how far the inputs of a job or a statement are: it finds offsets at which topics, the tables
// of sources and the results of queries show the same state. Such offsets are a cut. A moment is a log time, at a
// multiple of 50 ms, for which all readers get the same cut. A round is the work of a job from one cut to the next.
//
// The cluster supplies the offsets of topics, see Log. This package adds the results of queries, by following their
// checkpoints back to the topics.
//
// The results of a query that is in step follow from the offsets of its inputs, see checkpoint.Checkpoint.Inputs. They
// belong to a cut if the query has read exactly that cut. While nothing is written, all queries come to rest at the
// present ends of the topics, so these are a cut and cost nothing. Under load the queries never stop at the same
// offsets by themselves. A Seeker then pins a moment of the near future, at which all of them end a round.
//
// Any other query counts as a topic: its results belong to a moment if they were committed before it.
//
// Invariants:
//
//  1. Two cuts for the same moment agree on every input that both have.
//  2. A cut has no part of a transaction, and no part of a round in the results of a query.
//  3. A pinned moment is after the log time that its holder had seen, so it has the writes that were acknowledged then.
//  4. A query that is in step belongs to no cut in which a table that it reads is not whole, see bus.TopicCut. For the
//     tables that the caller reads itself, the caller has to check that.
package moments

import (
	"context"
	"slices"
	"sync/atomic"

	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/decoded"
)

// Log has the moments of topics, and their pins. Errors are faults.
type Log interface {
	// Ends returns where some topics end at a moment, or at bus.Present.
	Ends(ctx context.Context, topics []string, atMs int64) (bus.Ends, error)
	// AllShards is like Ends for no topics, but concerns all shards that are not down.
	AllShards(ctx context.Context, atMs int64) (bus.Ends, error)
	// ClockMs returns the log time that a write would get now, or 0 if that is not known.
	ClockMs() int64
	// Advance moves the log time of a shard towards toMs, and at least to seenMs. The channel is closed when the shard may
	// have decided more.
	Advance(shard uint64, toMs, seenMs int64) <-chan struct{}
	// Pin returns when the nodes know a pin, as far as they answer.
	Pin(ctx context.Context, pin bus.Pin) (release func())
	// PinEverywhere is like Pin for all queries. reachedMs is the highest log time that any node had seen when it got the
	// pin. It is not complete if a node may have the pin, but has not reported its time.
	PinEverywhere(ctx context.Context, ms int64) (release func(), reachedMs int64, complete bool)
	// Pinned returns the moments that are pinned for a version of a query, in ascending order.
	Pinned(id string) []int64
}

// Finder finds cuts. Topics and Docs are required. It is safe for concurrent use, and must not be copied.
type Finder struct {
	Log    Log // nil if there are no moments
	Topics bus.TopicReader
	Docs   bus.Documents
	// Wake makes the job of a query commit what has arrived, without waiting for its turn. It may be nil.
	Wake func(ctx context.Context, id string, shard uint64)

	Checkpoints checkpoint.Cache
	cuts        decoded.Cache[bus.Cut] // as they are stored
	wholeCuts   decoded.Cache[bus.Cut] // with the topics of their bases
	pinTime     atomic.Int64           // the duration of the last call of Log.PinEverywhere
}

// CountIn makes the caches count in a pool, see memory.Cache.CountIn.
func (f *Finder) CountIn(pool *memory.Pool) {
	f.Checkpoints.CountIn(pool)
	f.cuts.CountIn(pool)
	f.wholeCuts.CountIn(pool)
}

// HasMoments reports whether cuts can be aligned. Otherwise only Newest may be called.
func (f *Finder) HasMoments() bool { return f.Log != nil }

// Cut has the ends of some inputs. They belong together if it IsWhole. Its maps must not be changed.
type Cut struct {
	// Ms is its moment, or bus.Present.
	Ms int64
	// Offsets has the end of each partition, by topic. It lacks topics that do not exist.
	Offsets map[string][]log.Offset
	// Sources has the cuts of the sources that own any of the topics, by name.
	Sources map[string]SourceCut
	// ClockMs has checkpoint.Checkpoint.WholeMs for the results of queries, by topic, as far as it is known.
	ClockMs map[string]int64

	// Lost means that a query has passed the moment without ending a round, or that the log no longer knows it.
	Lost bool
	// Behind are the queries that have yet to reach the cut.
	Behind []Query
	// Undecided are the shards that have yet to reach its moment, or to hear the outcome of a transaction.
	Undecided []uint64

	logMs       int64 // no later moment lacks anything that the cut has
	undecidedMs int64 // the time that the Undecided shards have to decide
	inStep      map[string]uint64
	docs        []docVersion
}

// SourceCut is the cut of a source. Version is that of its document in Shard, and 0 if there is none.
type SourceCut struct {
	bus.Cut
	Shard, Version uint64
}

// Query is a version of a query. Name and Shard are not known before its job has started.
type Query struct {
	ID, Name string
	Shard    uint64
	version  uint64 // of its checkpoint
}

func (q Query) checkpoint() docVersion { return docVersion{q.Shard, checkpoint.Key(q.ID), q.version} }

// docVersion is a document on which a cut depends.
type docVersion struct {
	shard   uint64
	key     string
	version uint64
}

// IsWhole reports whether the offsets are a cut.
func (c *Cut) IsWhole() bool { return !c.Lost && c.Behind == nil && c.Undecided == nil }

// Lacks reports whether a version of a query is Behind.
func (c *Cut) Lacks(id string) bool {
	return slices.ContainsFunc(c.Behind, func(q Query) bool { return q.ID == id })
}

// MayExceed reports whether the cut may have something that a moment lacks, or is the cut of that moment.
func (c *Cut) MayExceed(momentMs int64) bool { return c.logMs >= momentMs }

// Changes returns channels of which one is closed when a checkpoint or the cut of a source has changed, after which the
// same inputs may have another cut. outdated is true if that has already happened.
func (f *Finder) Changes(c *Cut) (list []<-chan struct{}, outdated bool, _ error) {
	watched := map[uint64]bool{}
	for _, d := range c.docs {
		if !watched[d.shard] {
			list, watched[d.shard] = append(list, f.Docs.DocsChanged(d.shard)), true
		}
		if now, err := f.Docs.Doc(d.shard, d.key); err != nil || now.Version != d.version {
			return nil, true, err
		}
	}
	return list, false, nil
}
