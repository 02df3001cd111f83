package retention

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/cluster/fsm/fsmtest"
	"leat/cluster/logtime"
	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
)

// TestRetentionBesideADamagedPartition: a partition that cannot be read does not stop retention in the others. A trim
// names its topic by ID, so that it never deletes records of a new topic with the same name.
func TestRetentionBesideADamagedPartition(t *testing.T) {
	t.Parallel()
	shardsOfTopic := []uint64{membership.FirstDataShard}
	policy := proposal.Txn{Puts: []proposal.Put{{Key: retentionKey(nil, 0), Value: []byte(`{"max_bytes":1}`)}}}
	meta := fsmtest.Machine(t, bus.MetaShard, 3, proposal.EncodeCreateTopic(nil, state.Topic{Name: "broken", Shards: shardsOfTopic}),
		proposal.EncodeCreateTopic(nil, state.Topic{Name: "whole", Shards: shardsOfTopic}), policy.Encode(nil))
	broken, whole := state.PartitionID{Topic: 1}, state.PartitionID{Topic: 2}
	appends := proposal.Txn{Appends: []proposal.Append{
		{Partition: broken, Block: oneRecord()}, {Partition: whole, Block: oneRecord()},
	}}
	data := fsmtest.Machine(t, membership.FirstDataShard, 4, proposal.EncodeOpen(nil, broken.Topic, []int32{0}),
		proposal.EncodeOpen(nil, whole.Topic, []int32{0}), appends.Encode(nil), appends.Encode(nil))
	both := leading(time.Now, meta, data)
	p, err := data.Store().Partition(broken)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	s := &Storage{shards: both}
	due, err := s.dueTrims(t.Context(), map[uint64]idlePeriod{})
	want := []state.Trim{{ID: whole, First: 1}}
	if err == nil || !slices.Equal(due[membership.FirstDataShard], want) {
		t.Errorf("%v, %v, want %v and an error", due, err, want)
	}
}

// TestRetentionSkipsIdleShards: an idle shard is not searched until a record expires, a policy changes or a record is
// appended.
func TestRetentionSkipsIdleShards(t *testing.T) {
	t.Parallel()
	id := state.PartitionID{Topic: 1}
	policy := func(value string) []byte {
		return (&proposal.Txn{Puts: []proposal.Put{{Key: retentionKey(nil, 0), Value: []byte(value)}}}).Encode(nil)
	}
	record := (&proposal.Txn{Appends: []proposal.Append{{Partition: id, Block: oneRecord()}}}).Encode(nil)
	meta := fsmtest.Machine(t, bus.MetaShard, 2,
		proposal.EncodeCreateTopic(nil, state.Topic{Name: "t", Shards: []uint64{membership.FirstDataShard}}), policy(`{"ttl_ms":1000}`))
	data := fsmtest.Machine(t, membership.FirstDataShard, 2, proposal.EncodeOpen(nil, id.Topic, []int32{0}), record) // at log time 0
	apply := func(m *fsm.Machine, command []byte) {
		_, err := m.Update([]sm.Entry{{Index: m.Store().Applied() + 1, Cmd: append(proposal.Begin(nil), command...)}})
		if err != nil {
			t.Fatal(err)
		}
	}
	var nowMs int64
	clock := func() time.Time { return time.UnixMilli(nowMs) }
	s, idle := &Storage{shards: leading(clock, meta, data)}, map[uint64]idlePeriod{}
	check := func(when string, first log.Offset, searched bool) {
		t.Helper()
		due, err := s.dueTrims(t.Context(), idle)
		if err != nil {
			t.Fatal(err)
		}
		trims := due[membership.FirstDataShard]
		if first == 0 && len(trims) > 0 || first > 0 && !slices.Equal(trims, []state.Trim{{ID: id, First: first}}) {
			t.Errorf("%s: %v, want the first offset %d", when, trims, first)
		}
		if until := idle[membership.FirstDataShard].untilMs; searched == (until == 999) {
			t.Errorf("%s: the lull lasts until %d ms", when, until)
		}
	}
	shorten := func() { // a search would overwrite this time
		l := idle[membership.FirstDataShard]
		l.untilMs = 999
		idle[membership.FirstDataShard] = l
	}
	check("at first", 0, true)
	if until := idle[membership.FirstDataShard].untilMs; until != 1000 {
		t.Errorf("the lull lasts until %d ms, want 1000", until)
	}
	shorten()
	nowMs = 998
	check("in the lull", 0, false)
	nowMs = 1001
	check("after the expiry", 1, true)
	check("while the trim is not applied", 1, true)
	apply(meta, policy(`{"max_bytes":1}`))
	check("with a limit that keeps the last record", 0, true)
	apply(data, record)
	check("after an append", 1, true)
	apply(meta, policy(`{"ttl_ms":5000}`))
	check("with a longer time", 0, true)
	apply(meta, policy(`{"ttl_ms":10}`))
	check("with a shorter time", 2, true)
}

// leading returns the metadata shard and a data shard, both led by this node.
func leading(now func() time.Time, meta, data *fsm.Machine) *shards.Set {
	node := logtime.NewNodeClock(now, nil, slog.New(slog.DiscardHandler))
	node.Compare(logtime.Survey{})
	both := shards.NewSet(nil)
	for i, m := range []*fsm.Machine{meta, data} {
		id := bus.MetaShard + uint64(i)
		both.Add(both.NewLocal(id, 1, 1, m, logtime.NewShardClock(node, 0), nil, nil))
		both.LeaderUpdated(raftio.LeaderInfo{ShardID: id, ReplicaID: 1, LeaderID: 1, Term: 1})
	}
	return both
}

func TestBeforeReplays(t *testing.T) {
	t.Parallel()
	replays := []bus.OffsetRange{{From: 10, To: 20}, {From: 15, To: 40}}
	for before, want := range map[log.Offset]log.Offset{5: 5, 10: 10, 12: 10, 20: 10, 21: 15, 40: 15, 41: 41} {
		if got := beforeReplays(before, replays); got != want {
			t.Errorf("deleting before %d deletes before %d, want %d", before, got, want)
		}
	}
}

func oneRecord() (b log.Block) {
	b.Add(nil, []byte("a"))
	return b
}
