// Package bus has the types that cluster, queries and api share: topics, appends, documents and transactions of the
// replicated log. It also declares Topics and Documents, which cluster implements and the other two call, so none of
// the three has to import another.
package bus

import (
	"encoding/json"

	"leat/internal/fault"
	"leat/log"
)

// MetaShard is the raft group that holds the topic table and the query catalogue.
const MetaShard uint64 = 1

// AnyPartition in an Append leaves the choice to the node: by the hash of the
// key, else of the idempotency key, else round-robin.
const AnyPartition int32 = -1

// RestoredKey is the key of a document in every shard that was restored from a backup.
// Documents with a lower version come from that backup.
const RestoredKey = "restored"

// Topic is a named, partitioned log. ID is never reused: a topic that is deleted
// and created again is another topic.
type Topic struct {
	ID         uint64
	Name       string
	Partitions int32
	Internal   bool  // owned by a query; never listed, never reached over HTTP
	Owned      bool  // has a table of a source, see Source
	Mirrored   bool  // copied by a source from another system, see MirrorKey; never Owned
	CreatedMs  int64 // log time
	KeyHash    KeyHash
	// Packs is true if all nodes supported packed batches when the topic was created, and it is not Mirrored. The
	// consumers of other topics may rely on getting their records uncompressed.
	Packs bool
}

// Partition is the status of a partition as this node sees it.
type Partition struct {
	Partition int32
	First     log.Offset // the oldest record that is kept
	Next      log.Offset // where readers stop: at the first record of an open transaction, or else at End
	Bytes     int64      // on disk, all segments
	Shard     uint64     // the raft group that replicates it
	Sealed    bool       // no more records will come; always false in a replicated log
	Deletions log.Offset // records before it that delete a key may have been removed by compaction
	Compacted bool       // it is compacted or has been, so it may lack records between First and Next
	Moved     bool       // it was created in another shard
	// The records before Local are in the object store, where they take TieredBytes. Without such records, both are 0.
	Local       log.Offset
	TieredBytes int64
	// CompactedTo bounds the records that have replaced older ones in this replica since its node started.
	CompactedTo log.Offset
	// Withheld is the number of records from Next on. They cannot be read until HeldBy has ended.
	Withheld int64
	HeldBy   *OpenTransaction // the oldest open transaction; nil if Withheld is 0
	// Delayed counts the withheld records that can no longer be aborted, because their transaction has committed or they
	// were written outside a transaction.
	Delayed int64
	// Hidden counts the aborted records and the markers from First to Next. HiddenBefore counts those that directly
	// precede First.
	Hidden, HiddenBefore int64
}

// End returns the offset that the next record will get.
func (p Partition) End() log.Offset { return p.Next + log.Offset(p.Withheld) }

// Acknowledged returns how far a reader has to read to get every write that has completed, including the Delayed
// records. If that is above Next, the reader has to wait for HeldBy.
func (p Partition) Acknowledged() log.Offset {
	if p.Delayed > 0 {
		return p.End()
	}
	return p.Next
}

// Deleted returns an upper bound for the number of records that were deleted before a reader at an offset got them. It
// is 0 if all deleted records from that offset on were hidden.
func (p Partition) Deleted(from log.Offset) int64 { return max(0, int64(p.First-from)-p.HiddenBefore) }

// OffsetRange is the offsets from one up to but not including another.
type OffsetRange struct{ From, To log.Offset }

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// PartitionTime says up to which time a partition is complete.
type PartitionTime struct {
	End     log.Offset // no record from here on has an append time before LogMs
	LogMs   int64      // log time of the shard, or the append time of the first record that is withheld
	ClockMs int64      // where log time would be if something were written; not confirmed by other nodes
}

// Location says where a partition is, as far as this node knows.
type Location struct {
	Shard  uint64
	Leader uint64 // of the shard, 0 = none known
	Local  bool   // this node can read it without the leader
	// Offline is true if the shard has had no leader for longer than an election takes, while the cluster has a
	// majority. Clients should then use the other partitions instead of waiting for this one.
	Offline bool
}

// Append asks for a block of records to become durable in one partition, all or
// nothing, with one append time.
type Append struct {
	Topic          string
	Partition      int32     // or AnyPartition
	Key            []byte    // only chooses the partition, with AnyPartition; the records have their own
	Block          log.Block // owned by the callee until the call returns
	IdempotencyKey string    // "" for none
	// Packed is appended instead of Block if it is not nil. It does not go with IdempotencyKey or with a transaction.
	Packed *log.Packed
	// Queued, unless it is nil, is called when later appends to the partition will probably be applied after this one.
	// It must not block, and may be called several times or not at all.
	Queued func()
	// Async asks for an answer as soon as the append is queued on the leader. The
	// answer has only the partition, and a crash may lose the append.
	Async bool
	// Everywhere asks for an answer once every node has the records, not only a
	// majority. If that takes too long, the error is Timeout "unknown_outcome", with the
	// members committed = true and missing, the nodes without the records.
	Everywhere bool
	// Producer is set by producers that number their records. A batch that was appended before is a duplicate. Errors:
	// Conflict "out_of_order_sequence", "unknown_producer", CodeProducerFenced or CodeSequenceReused.
	Producer *Producer
}

// Appended is the position of appended records. They are as durable as the node's write concern demands.
type Appended struct {
	Partition int32
	Base      log.Offset // offset of the first record
	Count     int
	Duplicate bool   // the idempotency key was seen before; Base is the first copy's
	BatchID   uint64 // never 0: the raft index of the entry that holds the records
	QueueUs   int64  // waiting for a slot of the pipeline
	CommitUs  int64  // from the proposal to the answer
}

// GroupOffset names the committed offset of a consumer group in a partition.
type GroupOffset struct {
	Group     string
	Topic     string
	Partition int32
	TopicID   uint64 // if it is not 0, a commit fails with "unknown_topic" unless the topic has this ID
}

// GroupLag is how many records of a topic a group has not finished, in all partitions.
type GroupLag struct {
	Topic, Group string
	Records      int64
	Skipped      int64 // jobs of its work queue that were deleted unfinished
}

// Doc is a document of the replicated key space. Version is the document's cas
// number: it grows with every change of any document of the shard and is never
// reused; 0 = there is no such document. Times are log time, in ms.
type Doc struct {
	Key       string
	Value     []byte
	Version   uint64
	CreatedMs int64
	UpdatedMs int64
	ExpiresMs int64 // 0 = never
	TTLMs     int64 // in a Put: expire this long after it is applied; 0 = never
}

// LoadDoc returns the decoded value of a document and its version. Both are zero if the document does not exist.
func LoadDoc[T any](docs DocReader, shard uint64, key string) (v T, version uint64, err error) {
	doc, err := docs.Doc(shard, key)
	if err != nil || doc.Version == 0 {
		return v, 0, err
	}
	v, err = DecodeDoc[T](doc)
	return v, doc.Version, err
}

// DecodeDoc reads a document whose value is the JSON of a T.
func DecodeDoc[T any](d Doc) (T, error) {
	var v T
	if err := json.Unmarshal(d.Value, &v); err != nil {
		return v, fault.New(fault.Corrupt, "corrupt_record", "stored metadata %q: %w", d.Key, err)
	}
	return v, nil
}

// EncodeDoc returns the value of a document that DecodeDoc reads. v must consist of types that JSON can represent.
func EncodeDoc(v any) []byte {
	value, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot happen with such types
	}
	return value
}

// DocChange is a change of a document.
type DocChange struct {
	Key     string
	Version uint64
	Value   []byte // nil if the document was deleted
	Gone    bool
	Expired bool // deleted because it expired
}

// Txn is a set of writes that become durable together, in one entry of one
// shard, or not at all. A reader that sees its documents can also read its records, on
// every node. All partitions of the topics in Appends are in Shard.
type Txn struct {
	Shard   uint64
	Fence   *Fence   // nil = unconditional
	Appends []Append // partitions must be named, no idempotency keys
	Copy    *Copy    // more appends, nil = none
	Puts    []Doc    // Version is ignored on input
	Deletes []string // document keys
	Trims   []Trim   // logical truncations
	// Follows, if not nil, refuses the transaction like a Fence unless the document with this key has this value. So a
	// writer can send a transaction before it knows the version that its previous one has given the document. It does not
	// go with Fence, Copy or Reassign.
	Follows *Doc
	// Expects refuses the transaction with CodePartitionChanged or CodePartitionLocked unless all expectations hold. Their
	// partitions are in Shard. It does not go with Follows, Copy or Reassign.
	Expects []Expectation
	// Reassign goes with a transaction of the metadata shard, nil = none.
	Reassign *Reassign
	// Frees admits the transaction even if the disk is almost full, because it belongs to an operation that frees more
	// space than the transaction takes.
	Frees bool
	// Small is like Frees for a small transaction that is repeated often. It cannot use the last quarter of the reserve.
	Small bool
}

// Copy appends records with values that the shard already has, in partition 0 of a topic, so that they are not
// replicated again.
type Copy struct {
	Topic   string
	From    log.Offset // of value number 0
	To      log.Offset // one past that of the last value
	Bytes   int        // size of the values
	Appends []Append   // of references, see log.Block.AddReference
}

// Fence refuses a whole transaction unless the document has this version
// (0 = must not exist); a refusal is a fault Conflict "fenced".
type Fence struct {
	Key     string
	Version uint64
}

// IsFenced reports whether an error means that a Fence has refused a transaction or a commit.
func IsFenced(err error) bool {
	return fault.CodeOf(err) == "fenced"
}

// Trim moves the first offset of a partition forward.
type Trim struct {
	Topic     string
	Partition int32
	Before    log.Offset // if negative, a new segment begins instead, so that a later trim to there frees all space
}

// TxnResult is what an applied transaction produced: the base offset of each append, also of those in Copy, the version
// of each put, whether each delete found a document, and how many records each trim removed, in order.
type TxnResult struct {
	Bases    []log.Offset
	Versions []uint64
	Deleted  []bool
	Trimmed  []int64
	Entry    uint64 // number of the raft entry that has the transaction; it grows with every write of the shard
}

// NoBound in a Retention keeps records for ever, whatever a more general policy says.
const NoBound int64 = -1

// Retention limits what a partition keeps. 0 means that a bound is not set; then the next more general policy applies,
// if there is one. The age of a record is the log time since it was appended. MaxBytes is the size of the newest
// records on disk.
type Retention struct {
	TTLMs    int64 `json:"ttl_ms,omitempty"`
	MaxBytes int64 `json:"max_bytes,omitempty"`
	// Cleanup is "" if it is not set, which means CleanupDelete.
	Cleanup Cleanup `json:"cleanup,omitempty"`
	// DeletionsMs is how long a compacted topic keeps the records that delete a key, 0 = DefaultDeletionsMs.
	DeletionsMs int64 `json:"deletions_ms,omitempty"`
}

// DefaultDeletionsMs is a day.
const DefaultDeletionsMs int64 = 24 * 3600 * 1000

// Cleanup says which records of a topic are removed. Its values are those of Kafka's cleanup.policy.
type Cleanup string

const (
	CleanupDelete  Cleanup = "delete"         // those outside of the bounds
	CleanupCompact Cleanup = "compact"        // those with a newer record of the same key
	CleanupBoth    Cleanup = "compact,delete" // both
	CleanupNone    Cleanup = "none"           // none, whatever the bounds are; in Kafka an empty list
)

// Compacts reports whether a topic keeps only the newest record of each key.
func (c Cleanup) Compacts() bool { return c == CleanupCompact || c == CleanupBoth }

// Deletes reports whether a topic deletes the records outside of its bounds.
func (c Cleanup) Deletes() bool { return c != CleanupCompact && c != CleanupNone }

// Shard is the status of a raft group as this node sees it.
type Shard struct {
	ID           uint64
	LeaderID     uint64 // 0 = none known
	Term         uint64
	Applied      uint64 // raft index
	Checkpointed uint64 // raft index up to which the state survives a power cut
	QueuedBytes  int64  // of writes not yet proposed; asynchronous ones may be lost
	LogTimeMs    int64
	NowMs        int64 // the log time that a write would get now
	OffsetMs     int64 // how far NowMs is ahead of this node's wall clock
	DocBytes     int64 // memory of the documents, about
	// Compared is the last raft index at which this node's state was found equal to that of a majority, 0 = none yet.
	Compared  uint64
	Damaged   []Damage // records that are damaged on this node and could not be replaced yet
	Repaired  int      // number of damaged places repaired since the start
	Arriving  Arriving
	CopyingTo uint64   // number of the node that gets a replica in place of another one, 0 = none
	Members   []uint64 // numbers of the nodes that keep a replica; empty if this node runs alone
	Voters    []uint64 // those of Members that vote in the shard
	Filling   bool     // the shard was added and has not got its share of the data yet
	// AtLeader has the figures of the leader's replica if this node keeps none. Otherwise it is nil.
	AtLeader *Replica
	Serving  Serving // whether this node can serve the shard
}

// Replica has figures of another node's replica of a shard. See Shard for their meaning.
type Replica struct {
	Applied, Checkpointed uint64
	DocBytes              int64
}

// Obstacle is the reason why a node cannot proceed with a background task, such as moving replicas.
type Obstacle struct {
	Task   string // what the node tries to do, for example "change the replicas"
	Shard  uint64 // 0 if the task is not about one shard
	Reason string
}

// Damage is a part of a partition that is damaged on a node.
type Damage struct {
	Topic     string
	Partition int32
	File      string
	Byte      int64
	From, To  log.Offset // the records
}

// Membership has the members of a cluster.
type Membership struct {
	Cluster    string // the same on all its nodes and on no other, "" of a lone node
	DataShards int    // of its first start
	// AddedShards is the number of data shards that were added to the running cluster.
	AddedShards int
	Placed      bool     // not every member keeps every data shard
	Members     []Member // by number, without those that are being replaced
}

// Member is a node of a cluster as this node sees it.
type Member struct {
	ReplicaID uint64 // its number in every shard
	ID        string // its name
	URL       string // where clients reach it, "" = not known
	Reachable bool   // it has answered recently
	// RaftAddress is where the other nodes reach it, Priority its preference as a leader, and State "voting",
	// "joining", "leaving" or "removed". They are set for members of a cluster only.
	RaftAddress string
	Priority    int
	State       string
	// Lag is the number of raft entries that the member was behind the most advanced node at the last poll, by shard;
	// empty if the member is not reachable.
	Lag map[uint64]int64
	// Diverged lists the shards in which its state differed from that of the majority.
	Diverged []uint64
	Disk     Disk
	Full     bool // it or the leader of one of its shards refuses writes for lack of space on its disk
	// Services has the addresses of further services of the node, HOST:PORT by name, as it last reported them.
	Services  map[string]string
	Obstacles []Obstacle
	// Unserved has the shards that the member reports it cannot serve. A member whose disk hangs reports only that,
	// and the others do not count it as Reachable.
	Unserved map[uint64]Reason
}

// Disk is the file system of a node's data directory, in bytes; zero if it is not known. With less than Reserve free,
// the node refuses writes.
type Disk struct {
	Free, Total, Reserve int64
	// Full is true while the node refuses writes for lack of space, and for a while after it has refused one although
	// more than Reserve was free.
	Full bool
}
