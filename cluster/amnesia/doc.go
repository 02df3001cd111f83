// Package amnesia protects a cluster from a node that has forgotten what it acknowledged, for example because its disk
// was put back from a snapshot.
//
// Raft keeps a committed entry because every majority includes a replica that has it, and that replica votes for no
// candidate without it. A replica that has forgotten the entry breaks this rule, and cannot tell from its own disk. So
// each replica is on probation from its start until it has caught up with a leader. Meanwhile it asks all members how
// far their logs reach, and what they know of its own progress. These rules limit its votes, also those for itself:
//
//  1. It votes for no candidate that lacks an entry which a member knows to be committed. Such a candidate cannot win
//     a correct election, so this costs no availability.
//  2. It waits for each reachable member to answer, and votes for no candidate whose log is behind a member's. That log
//     may end with entries that were committed just before a crash. It may also belong to a member that cannot win, so
//     this rule ends when no further member has become reachable for ten seconds.
//  3. If a member knows that any replica of the node once had more than it started with, all of them have amnesia.
//     Each may have forgotten entries that only an unreachable replica has. So it votes only while all other replicas
//     of its shard answer, and only for the most up-to-date log. This rule has no time limit, and outlasts a restart.
//
// A replica with amnesia catches up like any follower. That fails under the leader to which it acknowledged the lost
// entries, because raft never sends acknowledged entries again. The node then ends, and has to rejoin. So does a node
// whose progress a member has seen since that member's start: membership.Admission refuses it before raft starts.
//
// Refusing every node with amnesia would be simpler. But if all disks are put back from snapshots that were taken
// seconds apart, the newest one knows better than the others, and the cluster would have no majority left.
//
// Nothing detects amnesia while every member that knows better is unreachable. If such a member returns and finds a
// leader without its committed entries, or a majority that has committed others, it ends, so that its data directory
// keeps them.
package amnesia
