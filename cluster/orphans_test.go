package cluster

import (
	"testing"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log/bus"
)

// The commands of an aborted transaction arrive again after the partition has forgotten its producer. They must not
// hold back readers or the offset of a group for ever.
func TestOrphanedTransaction(t *testing.T) { virtual(t, testOrphanedTransaction) }
func testOrphanedTransaction(t *testing.T) {
	r, ctx := start(t, Config{Dir: t.TempDir(), DataShards: 1}), within(t, testenv.Patience)
	_, err := r.CreateTopic(ctx, "t", 2)
	must(t, err)
	late := r.beginCoordinated(t, "late")
	must(t, r.Transactions.EndTransaction(ctx, late, false))

	topic := r.shards.Topic("t")
	targets := proposal.TxnTargets(state.PartitionID{Topic: topic.ID}, state.PartitionID{Topic: topic.ID, Partition: 1})
	s, others := r.shards.Get(topic.Shards[0]), proposal.Begin(nil)
	for id := range int64(state.ActiveProducers) {
		txn := state.TxnRef{Transactor: bus.Transactor{Producer: id}}
		others = (&proposal.TxnStep{Txn: txn, Action: proposal.TxnAbort, Targets: targets}).Encode(others)
	}
	proposal.SetTime(others, s.Clock.NowMs()+1)
	_, _, err = s.Propose(ctx, s.Leader().Term, others, func() {})
	must(t, err)

	orphan := r.beginUncoordinated(t, "t", late.Producer, late.ID)
	known := r.beginCoordinated(t, "known")
	if got := r.inFiles(t, "t", orphan.ids[0]); got != "-late - ?late ?known" {
		t.Fatalf("the late commands have left %q", got)
	}
	must(t, r.abortOrphans(ctx, -2*time.Hour))
	must(t, r.Transactions.EndTransaction(ctx, known, true))
	for p := range int32(2) {
		commits, pending, err := r.Commits(ctx, []bus.GroupOffset{orphan.group(p)})
		must(t, err)
		if got := r.inFiles(t, "t", orphan.ids[p]); got != "-late - -late known -" || commits[0] != nil || pending[0] {
			t.Errorf("partition %d has %q, the offset %v, and a pending one: %t", p, got, commits[0], pending[0])
		}
	}
}
