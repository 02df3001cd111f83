package cluster

import (
	"slices"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// beginCoordinated starts a producer that appends its ID to both partitions of the topic "t".
func (r *running) beginCoordinated(t *testing.T, id string) bus.Transactor {
	t.Helper()
	ctx := within(t, testenv.Patience)
	p, err := r.Transactions.InitProducer(ctx, bus.Transactor{ID: id, Producer: -1}, bus.MaxTransactionMs)
	must(t, err)
	must(t, r.Transactions.AddPartitions(ctx, p, []bus.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 1}}))
	for partition := range int32(2) {
		_, err := r.Append(ctx, bus.Append{
			Topic: "t", Partition: partition, Block: block(id), Producer: &bus.Producer{ID: p.Producer, Transactional: true},
		})
		must(t, err)
	}
	return p
}

// An open transaction can be committed after a restart. After a restore it cannot, because the backup may lack some of
// its records. The node then aborts it without a request from a client.
func TestOpenTransactionAfterRestartAndRestore(t *testing.T) {
	virtual(t, testOpenTransactionAfterRestartAndRestore)
}
func testOpenTransactionAfterRestartAndRestore(t *testing.T) {
	ctx, config := within(t, testenv.Patience), Config{Dir: t.TempDir(), DataShards: 2}
	r := start(t, config)
	_, err := r.CreateTopic(ctx, "t", 2)
	must(t, err)
	must(t, r.Transactions.EndTransaction(ctx, r.beginCoordinated(t, "done"), true))
	open := r.beginCoordinated(t, "open")
	file := r.backUp(t)
	must(t, r.stop())
	shows := func(want ...string) bool {
		return slices.Equal(r.values(t, "t", 0), want) && slices.Equal(r.values(t, "t", 1), want)
	}

	r = start(t, config)
	must(t, r.Transactions.EndTransaction(ctx, open, true))
	if !shows("done", "open") {
		t.Error("the records are not readable when the commit returns")
	}

	r = start(t, Config{Dir: t.TempDir(), Restore: file})
	wantFault(t, r.Transactions.EndTransaction(ctx, open, true), fault.Conflict, bus.CodeProducerMismatch)
	testenv.Eventually(t, "the open transaction is aborted", func() bool {
		p, _ := r.Partition("t", 0)
		return p.Next > 1 && p.Withheld == 0 && shows("done")
	})
	next, err := r.Transactions.InitProducer(ctx, open, 1)
	must(t, err)
	must(t, r.Transactions.AddPartitions(ctx, next, nil))
	testenv.Eventually(t, "the next one times out", func() bool {
		now, _ := r.Transactions.Transaction(ctx, "open")
		return now.State == bus.TransactionAborted
	})
}
