package cluster

import (
	"context"
	"testing"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// TestProducerThroughFollower resumes a producer and searches for its timestamps, on a node that has to ask the leader
// for both.
func TestProducerThroughFollower(t *testing.T) { virtual(t, testProducerThroughFollower) }
func testProducerThroughFollower(t *testing.T) {
	g := startGroup(t, 3)
	ctx := within(t, testenv.Patience)
	if _, err := g.nodes[0].Forwarding().CreateTopic(ctx, "t", 1); err != nil {
		t.Fatal(err)
	}
	at, _ := g.nodes[0].Forwarding().Locate("t", 0)
	topics := g.nodes[g.follower(at.Shard)].Forwarding().Topics
	if _, err := topics.AwaitPartition(ctx, "t", 0); err != nil {
		t.Fatal(err)
	}
	a := bus.Append{Topic: "t", Producer: &bus.Producer{ID: 7, Sequence: 40}}
	for _, ms := range []int64{1000, 3000, 2000} {
		a.Block.AddRecord(&log.Record{Attributes: log.AppendAttributes(nil, log.Origin{TimestampMs: ms})})
	}
	_, err := topics.Append(ctx, a)
	wantFault(t, err, fault.Conflict, "unknown_producer")

	a.Producer.Resumes = true
	old := proposal.Append{
		Partition: state.PartitionID{Topic: topics.shards.Topic("t").ID}, Block: a.Block,
		Producer: &proposal.Producer{ID: 7, Sequence: 40, Resumes: true, Legacy: true},
	}
	r, err := topics.router.CallGrowing(ctx, topics.shards.Get(at.Shard), old.SizeBytes(), old.Encode)
	if err != nil || r.Code != proposal.UnknownProducer {
		t.Errorf("the command of release 0.5 has code %d, %v", r.Code, err)
	}
	for _, duplicate := range []bool{false, true} {
		if done, err := topics.Append(ctx, a); err != nil || done.Base != 0 || done.Duplicate != duplicate {
			t.Errorf("a producer that resumes: %+v, %v", done, err)
		}
	}

	topics.shards.Get(at.Shard).Reader.SetLacking(true)
	want := log.Timestamped{Offset: 1, TimestampMs: 3000}
	for _, ms := range []int64{1500, log.LargestTimestamp} {
		if got, err := topics.OffsetAtTimestamp(ctx, "t", 0, ms); err != nil || got != want {
			t.Errorf("at %d: %+v, %v; want %+v", ms, got, err, want)
		}
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	_, err = topics.OffsetAtTimestamp(ended, "t", 0, 0)
	wantFault(t, err, fault.Unavailable, "not_ready")
}
