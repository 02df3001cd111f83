package api

import (
	"context"

	"leat/internal/fault"
	"leat/log/bus"
)

// A testNode describes a made-up cluster, because a single node has no members, and its figures vary between runs.

func (n *testNode) Shards() []bus.Shard {
	h := n.current()
	return []bus.Shard{
		{ID: bus.MetaShard, LeaderID: h.leader, Term: 3, Applied: 9, Checkpointed: 8, LogTimeMs: n.nowMs.Load(), NowMs: n.nowMs.Load(), Members: []uint64{1, 2, 3}, Voters: []uint64{1, 2, 3}},
		{ID: 2, LeaderID: h.leader, Term: 4, Applied: 21, Checkpointed: 20, QueuedBytes: 5, LogTimeMs: n.nowMs.Load(), NowMs: n.nowMs.Load(), Members: []uint64{1, 2, 3}, Voters: []uint64{1, 2, 3}},
	}
}

func (n *testNode) Records(uint64) (int, int64, map[string]int) {
	return 0, 0, map[string]int{"t": 7}
}

func (n *testNode) RaftLogBytes() int64 { return 4096 }

func (n *testNode) Disk() bus.Disk {
	return bus.Disk{Free: 40 << 30, Total: 100 << 30, Reserve: 512 << 20}
}

func (n *testNode) Members() []bus.Member {
	return n.current().members
}

func (n *testNode) Transfer(_ context.Context, shard, replica uint64) error {
	if shard > 2 {
		return fault.New(fault.NotFound, "not_found", "There is no shard %d", shard)
	}
	n.set(func(h *hooks) { h.leader = replica })
	return nil
}

func (n *testNode) Membership(context.Context) (bus.Membership, error) {
	all := n.Members()
	if len(all) == 0 {
		return bus.Membership{DataShards: 1}, nil
	}
	return bus.Membership{Cluster: "c0ffee", DataShards: 3, Members: all}, nil
}

func (n *testNode) AddMember(_ context.Context, m bus.Member, replaces uint64) (bus.Member, error) {
	if m.ID == "a" && replaces == 0 {
		return m, fault.New(fault.Conflict, "member_exists", "Node %q is already a member, with the address 10.0.0.1:7001", m.ID)
	}
	m.ReplicaID, m.State = 4+replaces, "joining"
	return m, nil
}

func (n *testNode) AddShards(context.Context) (int, error) { return 3, nil }

func (n *testNode) RemoveMember(_ context.Context, id string) (bus.Member, error) {
	if id != "d" {
		return bus.Member{}, fault.New(fault.NotFound, "not_found", "There is no node %q", id)
	}
	return bus.Member{ReplicaID: 4, ID: id, RaftAddress: "10.0.0.4:7001", URL: "http://10.0.0.4:1109", Priority: 1, State: "leaving"}, nil
}
