// Package replicatest checks the disk of a running node against what the node has told others, and against the state
// of its replicas in memory. It works on copies of the disk, so it can try many more crashes than a node could have.
package replicatest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/raftlog"
	"leat/log"
)

// Promise is what a replica has told others about its raft log. It has to be durable by then.
type Promise struct {
	Shard, Replica uint64
	// Term is the replica's term. Vote and Index are void once it has a later one, unless Term is 0.
	Term  uint64
	Vote  uint64 // 0 = none is promised
	Index uint64 // the log has all entries up to here
}

// The layout of a connection between nodes, see package peer.
const (
	helloMagic  = "LEATPEER"
	frameHeader = 8
)

// Tap returns a function for the bytes that a node writes to a connection that it has opened to another node. If that
// is for raft messages, it calls promised with their promises. It is for one goroutine.
func Tap(promised func(Promise)) (written func([]byte)) {
	greeted, isRaft := false, false
	var rest []byte // an incomplete frame
	return func(p []byte) {
		if !greeted { // the hello is one write
			greeted = true
			isRaft = bytes.HasPrefix(p, []byte(helloMagic)) && bytes.Contains(p, []byte(`"kind":"raft"`))
			return
		}
		if !isRaft {
			return
		}
		rest = append(rest, p...)
		for len(rest) >= frameHeader {
			end := frameHeader + int(binary.LittleEndian.Uint32(rest))
			if len(rest) < end {
				return
			}
			var batch pb.MessageBatch
			pb.MustUnmarshal(&batch, rest[frameHeader:end])
			rest = rest[:copy(rest, rest[end:])]
			for i := range batch.Requests {
				if promise, ok := promiseOf(&batch.Requests[i]); ok {
					promised(promise)
				}
			}
		}
	}
}

// promiseOf returns the promise of a message. A leader may send entries before it has synced them.
func promiseOf(m *pb.Message) (p Promise, ok bool) {
	p = Promise{Shard: m.ShardID, Replica: m.From, Term: m.Term}
	switch {
	case m.Reject:
		return p, false
	case m.Type == pb.RequestVote:
		p.Vote = m.From
	case m.Type == pb.RequestVoteResp:
		p.Vote = m.To
	case m.Type == pb.ReplicateResp:
		p.Index = m.LogIndex
	case m.Type != pb.Heartbeat && m.Type != pb.HeartbeatResp:
		return p, false
	}
	return p, true
}

// RaftLog has the term, the vote and the last index of each replica in a raft log.
type RaftLog map[raftio.NodeInfo]Promise

// ReadRaftLog recovers the raft log in dir, which changes its files. A damaged payload is an error.
func ReadRaftLog(files log.FS, dir string) (RaftLog, error) {
	db, err := raftlog.Open(dir, raftlog.Options{FS: files})
	if err != nil {
		return nil, err
	}
	replicas, err := db.ListNodeInfo()
	if err != nil {
		return nil, err
	}
	l := RaftLog{}
	for _, id := range replicas {
		if damaged := db.Damaged(id.ShardID, id.ReplicaID, 0, math.MaxUint64); len(damaged) > 0 {
			return nil, fmt.Errorf("shard %d has damaged payloads: %+v", id.ShardID, damaged)
		}
		saved, err := db.ReadRaftState(id.ShardID, id.ReplicaID, 0)
		if err != nil && !errors.Is(err, raftio.ErrNoSavedLog) {
			return nil, err
		}
		last := db.DurableIndex(id.ShardID, id.ReplicaID)
		l[id] = Promise{id.ShardID, id.ReplicaID, saved.State.Term, saved.State.Vote, last}
	}
	return l, nil
}

// Of returns what the log has of the replica of a promise. ok is false if the log does not know the replica.
func (l RaftLog) Of(p Promise) (saved Promise, ok bool) {
	saved, ok = l[raftio.NodeInfo{ShardID: p.Shard, ReplicaID: p.Replica}]
	return saved, ok
}

// Covers reports whether a log that has saved keeps the promise p.
func (saved Promise) Covers(p Promise) bool {
	switch {
	case p.Term == 0:
		return saved.Index >= p.Index
	case saved.Term != p.Term:
		return saved.Term > p.Term
	}
	return saved.Index >= p.Index && (p.Vote == 0 || saved.Vote == p.Vote)
}
