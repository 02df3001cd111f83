package bus

import (
	"time"

	"leat/log"
)

// A moment is a multiple of MomentMs in log time. It has the records that were appended before that time, except those
// of transactions that had not been committed then. All replicas of a partition find the same offset for it.
//
// A transaction over several shards has one commit time in all of them, so no moment has a part of it.

// MomentMs is the distance between two moments.
const MomentMs = 50

// MaxPinTime is how long a Pin lasts at most.
const MaxPinTime = 10 * time.Minute

// Present stands for the newest records in place of a moment.
const Present int64 = 0

// MomentAfter returns the first moment that has the records of a log time.
func MomentAfter(logMs int64) int64 { return (logMs/MomentMs + 1) * MomentMs }

// Ends are the offsets at which some topics end at a moment, or at present. They are valid unless Lost or Awaited is
// set. At present, they are then still the stable offsets, but may have a part of a transaction.
type Ends struct {
	Offsets map[string][]log.Offset // by topic and partition
	Cuts    map[string]CutDoc       // by the names of the sources that own any of the topics
	// LogMs is the highest log time of their shards. Present ends have nothing that a later moment lacks.
	LogMs int64
	// Lost means that the moment is no longer known, because it is too old or a replica has started since.
	Lost bool
	// Trimmed has the topics whose first records have been deleted since the moment.
	Trimmed []string
	// Awaited are the shards that may still get records or commits from before AwaitedMs.
	Awaited   []uint64
	AwaitedMs int64
}

// CutDoc is a version of the document with the Cut of a source. Version is 0 if there was none.
type CutDoc struct {
	Doc
	Base  Doc // the version of the base at that time, see Cut.Base; its Version is 0 if it has not been read
	Shard uint64
}

// Pin asks the jobs of queries to end a round at a moment, and to remember where that is in their results. Meanwhile
// their nodes neither compact topics nor trim results beyond it.
type Pin struct {
	Ms int64
	// Queries has the shard of each version of a query, by its ID. If it is nil, the pin is for all queries and nodes.
	Queries map[string]uint64
}

// Covers reports whether the pin is for a version of a query.
func (p Pin) Covers(id string) bool {
	_, named := p.Queries[id]
	return named || p.Queries == nil
}
