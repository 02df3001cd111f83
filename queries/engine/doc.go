// Package engine runs the plan of one query. A [Job] reads the partitions of its sources, drives the operators, and
// commits their output together with a checkpoint.
//
// A job can die at any instruction, and the next one may start on another node while the old one still runs. Yet each
// result must appear exactly once, and must not depend on the number of processors. The job must also be fast in two
// opposite cases: a single record should reach the results at once, and a backlog should not wait for a commit after
// each batch.
//
// The job therefore divides its work into epochs. An epoch is the work between two commits, and a commit is one
// transaction in the query's shard. An epoch ends as soon as the job has caught up, and otherwise by its size or age.
// The invariants are:
//
//  1. The results, late rows and dead letters of an epoch become durable together with its checkpoint, or not at all.
//     The checkpoint has the input offsets, and says which saved state belongs to them or can be recomputed up to them.
//  2. A commit applies only directly after the commit of the previous epoch. A new job first rewrites the checkpoint,
//     so all later commits of older jobs fail.
//  3. One goroutine drives the operators. An epoch ends only between its calls, when no row is on its way from one
//     operator to another.
//
// # The loop
//
// A job claims the query (claim.go), restores the state of the last checkpoint (open.go), and recomputes any state that
// was not saved (recompute.go). It then repeats these steps (job.go, step.go):
//
//  1. Stop if asked, and evict state that has outgrown its memory (safepoint.go).
//  2. If the query waits for no watermark, take the next cut: offsets at which the inputs are consistent with each
//     other. The job reads up to the cut, and emits the changes of a table only there (alignment.go).
//  3. Pick the partitions that are behind in event time, and pass a few batches of each to the operators (process.go).
//     operators.EventTime gives each row its event time and the watermark of its partition. By these, windows and joins
//     decide whether the row is late.
//  4. Pass the lowest watermark of all partitions to the operators (watermarks.go), and collect the rows that it
//     releases. They may fill several epochs (drain.go).
//  5. If the epoch is due (pacer.go) or the job has caught up, emit the pending changes and commit. An epoch without
//     output may stay open or skip its commit (quiet.go).
//  6. If there is nothing to read, wait for a record, a cut or a timer (rest.go).
//
// A partition without records would hold the watermark back. It gets an idle marker, which raises its watermark: after
// a timeout, from the query that writes its topic, or from the log time when an operator has a row that is due.
//
// A job that replaces another version of its query reads only as far as that version, until it takes over
// (handover.go).
//
// # A commit
//
// The steps of committer.commit are:
//
//  1. Find the new idle markers.
//  2. Wait for earlier commits. A commit that saves state waits for all of them, because it needs the end offsets of
//     the state's logs. During a backlog, a commit without state leaves several pending.
//  3. Check that no source topic has been replaced, and that the tables still fit the plan.
//  4. Make the operators flush their caches, and build the checkpoint (seal.go).
//  5. Encode the state that has changed. Large changes are written ahead in chunks, which count only if the commit
//     follows. During a backlog, a repeatable plan omits this step for several seconds at a time (deferral.go).
//  6. Start the transaction in the background, and begin the next epoch. The job waits for the transaction only if it
//     has idle markers or ends a bounded run.
//
// State that outgrows its memory is evicted after a commit, once the node's [Copy] of the state's log has it. Windows,
// sessions, joins of streams and held rows have their own structures in memory. Each is a dataflow.Spiller, which first
// moves its state to the keyed store.
//
// # Several processors
//
// The job's goroutine hands parts of its work to a pool of workers (package crew):
//
//  1. During a backlog, workers read the next batches (readahead.go). Each runs the stateless operators on its batch
//     and computes the keys, in a copy of the graph called a dataflow.Front.
//  2. The job takes the batches in log order, and passes them to the dataflow.Exchange. A stateful operator hashes its
//     keys to 256 key groups, and divides its state among owners, each with a range of these groups. The owners process
//     their rows in parallel.
//  3. The owners also close their windows, and encode their output and state, in parallel. The job merges their sorted
//     results. Nothing that is stored depends on the number of workers.
//
// Without read-ahead, the workers of one step may also process several partitions at once, if the operators share no
// state among partitions (worker.go).
//
// # The rejected design
//
// The usual design runs each operator on its own thread, with queues between them. A checkpoint is then a barrier that
// flows through the queues, and the output needs a two-phase commit with the checkpoint. That lets a query span
// machines. But a row becomes visible only after a barrier has passed all queues and both phases, and the order of rows
// depends on the scheduler. Here a query's output, state and checkpoint share a shard, so one transaction replaces the
// barrier and both phases. The price is that a query runs on one node, and is limited by its serial part.
//
// # The parts
//
// [Job] lists its parts from the bottom up. Each calls only those below it, and the larger ones are internal packages:
//
//   - input reads the source partitions, and feeds shares decoded records among the jobs of a node.
//   - cuts decides when the inputs are consistent, and schemawatch notices schema changes.
//   - eventtime computes idle markers and now().
//   - epochoutput collects the output, and epochstore commits it.
//   - state saves, restores and spills the operators' state.
package engine
