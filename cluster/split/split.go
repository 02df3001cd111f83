// Package split moves a share of the partitions, namespaces, queries and sources of the other shards to a new one,
// while clients use them. Each move has three steps: a copy that follows the writes, a short fence in the old shard,
// and a change of the metadata.
package split

import (
	"context"
	"errors"

	"leat/cluster/fsm"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/log/bus"
)

// Shards are the shards of a cluster, on whichever nodes they are. Errors are faults.
type Shards interface {
	Contents(shard uint64) *reads.Reader
	// Call executes a command; reads of the shard include it afterwards. If grows is true, the command is refused while
	// the disk is almost full.
	Call(ctx context.Context, shard uint64, size int, grows bool, encode func([]byte) []byte) (proposal.Code, error)
	Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error)
	// Settle waits until the reachable nodes that keep a shard have applied what this one has, or ctx ends. A node that
	// needs longer does not see the latest records for a while.
	Settle(ctx context.Context, shard uint64)
	// IsDown reports whether a shard has had no leader for longer than an election takes.
	IsDown(shard uint64) bool
	// Spare returns how many bytes can move to a shard before one of its nodes gets short of disk space. The error is
	// DiskFull if one of them is full.
	Spare(shard uint64) (int64, error)
}

// Queries are the queries of a cluster. A query moves with its logs, which are internal topics.
type Queries interface {
	// Logs returns the topics of each query, also those that do not exist yet.
	Logs() [][]string
	// DocumentsOf returns the keys of the documents that are kept in the shard of logs.
	DocumentsOf(logs []string) []string
	// Move gives another shard to the queries of logs. It calls copyLogs with all of their logs, perhaps several times,
	// and then changes the catalogue and the topic table together.
	Move(ctx context.Context, logs []string, to uint64, copyLogs func(all []string) error) error
}

// Cluster is the cluster as the leader of a data shard uses it.
type Cluster struct {
	Shards  Shards
	Queries Queries // nil = none move
	Named   int     // the number of data shards that the cluster began with
	// CopyRate is the rate of a copy in bytes per second. It has to be positive.
	CopyRate int64
}

// replica returns this node's replica of a shard.
func (c *Cluster) replica(shard uint64) *fsm.Store { return c.Shards.Contents(shard).Replica().Store }

func (c *Cluster) metadata() *fsm.Store { return c.replica(bus.MetaShard) }

func (c *Cluster) table() Table { return TableOf(c.metadata(), c.Named) }

// errRefused means that another node has continued the move, or that the topic has been deleted.
var errRefused = errors.New("the shard has refused a step of the move")

// commandBytes is an upper bound for the parts of a command that have a fixed size.
const commandBytes = 128

// call executes a command that needs no disk space. size is that of its lists.
func (c *Cluster) call(ctx context.Context, shard uint64, size int, encode func([]byte) []byte) error {
	return accepted(c.Shards.Call(ctx, shard, commandBytes+size, false, encode))
}

func accepted(code proposal.Code, err error) error {
	if err == nil && code != proposal.OK {
		return errRefused
	}
	return err
}
