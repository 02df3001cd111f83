// Package reads reads a shard from any node. A read runs on the local replica if that is current. If the replica is
// missing or behind, the same read is sent to the leader.
package reads

import (
	"encoding/gob"
	"sync/atomic"

	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/state"
	"leat/cluster/tier/archive"
	"leat/internal/iolock"
	"leat/log"
	"leat/log/bus"
)

// Replica is what a read can use of a shard's replica.
type Replica struct {
	Store *fsm.Store
	Clock interface{ NowMs() int64 }
	Shard uint64
	// Archive has the records that have left the disks.
	Archive *archive.Archive
	// Added is true for a shard that was added to the running cluster. It only has the slots that have moved to it.
	Added bool
	// Places returns the shard of each partition. A moving partition is also in another one.
	Places func() map[state.PartitionID]uint64

	results     atomic.Uint64 // the last Result.Serial
	prefetching iolock.Mutex  // makes prefetches read in the order of their serials
}

// Read is a read of a replica. Its exported fields are sent to other nodes, also to those of other versions: they may
// not be renamed.
type Read[A any] interface {
	In(r *Replica) (A, error)
}

// local runs a read on a replica. It fails if a part of the state was missing meanwhile, see fsm.Store.Generation.
func local[A any, R Read[A]](r *Replica, read R) (none A, _ error) {
	before, whole := r.Store.Generation()
	value, err := read.In(r)
	if after, _ := r.Store.Generation(); !whole || after != before {
		return none, raftfault.Restoring(r.Shard)
	}
	return value, err
}

// Question is a Read that is sent to another node.
type Question interface {
	Answer(r *Replica) (any, error)
}

// question implements Question.
type question[A any, R Read[A]] struct{ Read R }

// answer is the answer to a question. It has a type of its own for each Read, as package gob requires.
type answer[A any, R Read[A]] struct{ Value A }

// Answer implements Question.
func (q question[A, R]) Answer(r *Replica) (any, error) {
	value, err := local[A](r, q.Read)
	return answer[A, R]{value}, err
}

// Register registers the reads with package gob, under the names that the nodes of a cluster use for them. It can be
// called several times.
func Register() {
	register[bus.Doc]("doc", Doc{})
	register[bool]("expired", Expired{})
	register[[]bus.Doc]("docs", Docs{})
	register[Changed]("changes", Changes{})
	register[uint64]("doc version", DocVersion(0))
	register[int64]("doc bytes", DocBytes(0))
	register[int]("doc count", DocCount{})
	register[uint64]("doc arrival", DocArrival{})
	register[bus.Partition]("partition", Partition{})
	register[[]byte]("records", Records{})
	register[log.Offset]("offset at time", OffsetAtTime{})
	register[log.Timestamped]("offset at timestamp", OffsetAtTimestamp{})
	register[int64]("hidden", Hidden{})
	register[Silent]("silence", Silence{})
	register[bool]("arrival", Arrival{})
	register[Offset]("committed", Committed{})
	register[[]string]("groups", Groups{})
	register[Leases]("leasable", Leasable{})
	register[Leases]("leased", Leased{})
	register[Tally]("progress", Progress(0))
	register[[]bus.ProducerState]("producers", Producers{})
	register[state.KeyEntry]("idempotency key", Key{})
	register[fsm.Ends]("ends", Ends{})
	register[Sized]("sizes", Sizes{})
	register[[]Extent]("leaving", Leaving{})
	register[state.Objects]("listed", Listed{})
	register[[]state.ListObject]("all listed", AllListed{})
	register[UnlistedPage]("unlisted", Unlisted{})
	register[Exported]("export", Export{})
	register[SlotPage]("slot docs", SlotDocs{})
}

func register[A any, R Read[A]](name string, read R) {
	gob.RegisterName("leat read "+name, question[A, R]{read})
	gob.RegisterName("leat answer "+name, answer[A, R]{})
}
