// Package transactions coordinates the transactions of producers, by a two-phase commit over the shards of their
// partitions.
//
// Raft makes a write atomic only within one shard. A transaction spans shards, and its producer or its coordinator may
// fail at any step. Kafka's clients are sent to the leader of their transactional ID's shard, but any node can
// coordinate any ID, and several may do so at once. These invariants make that safe:
//
//  1. The status of an ID is a document that changes only by compare-and-swap. So a transaction has one outcome.
//  2. A partition is added to the document before it hears of the transaction. So the outcome reaches every partition.
//  3. The outcome is stored before a partition hears of it, and is replaced only after all of them have applied it.
//  4. Commands carry the number of their transaction, so partitions can ignore those that are late or repeated.
//  5. An unfinished transaction has a timer, and its documents do not expire. So some leader eventually ends it.
//  6. A commit time is stored together with the outcome, and only after the partitions have been prepared for it.
//
// # Steps
//
// Package participants sends each step to the shards, where fsm/producertxn.go applies it to the partitions.
//
//  1. AddPartitions adds the partitions to the document, and then opens the transaction in their shards. CommitOffsets
//     does the same for the offsets of a group, which are stored with their partitions.
//  2. The producer's records are appended at once. Readers stop at the stable offset, which is the first record of the
//     oldest open transaction.
//  3. EndTransaction stores the outcome in the document, and then sends it to the shards. If it commits records in
//     several shards, it first gets a commit time from them, so that package moments sees all of the records or none.
//     A commit only advances the stable offset. An abort of records also appends a marker, and the partition remembers
//     the offsets that readers have to skip.
//
// Steps 1 and 3 each take two consecutive raft commits, and a commit time takes one more. A last raft commit marks the
// transaction as complete. A producer that calls the leader of its ID's shard does not wait for that one: its next
// transaction or the timer writes it.
//
// When the timer of an unfinished transaction expires, the leader of the ID's shard sends the outcome again, or aborts
// the transaction if it has none yet (timers.go). A delayed command can reopen a finished transaction, which has no
// timer. So the leader of each shard also passes the open transactions of its partitions to AbortOrphans.
//
// # Reading
//
// Only the state of a shard knows which records belong to open or aborted transactions. So each read first takes an
// immutable state.Visibility, which reads/isolation.go turns into a log.Filter. Moves, repair and backups read without
// a filter. After a crash the log can be ahead of the state. Readers then get only the records whose raft entries have
// been applied again (fsm/visibility.go).
//
// Code that reads a topic has to follow two rules:
//
//   - bus.Partition.Next is the stable offset. The next record is appended at bus.Partition.End.
//   - A read can skip aborted records and return none. The next read begins at log.Frames.Next, even if the frames are
//     empty.
package transactions
