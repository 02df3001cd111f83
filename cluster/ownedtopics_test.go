package cluster

import (
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

func keyed(key, value string) (b log.Block) {
	b.Add([]byte(key), []byte(value))
	return b
}

// TestOwnedTopics: only the source changes its topics, and they are in one shard, also after a restart.
func TestOwnedTopics(t *testing.T) { virtual(t, testOwnedTopics) }
func testOwnedTopics(t *testing.T) {
	config := Config{Dir: t.TempDir(), DataShards: 2}
	r, ctx := start(t, config), within(t, testenv.Patience)
	orders, err := r.CreateOwned(ctx, "shop.orders", firstDataShard+1)
	must(t, err)
	if again, err := r.CreateOwned(ctx, "shop.orders", firstDataShard); err != nil || again != orders || !again.Owned {
		t.Errorf("created again: %+v, %v; want %+v", again, err, orders)
	}
	_, err = r.CreateOwned(ctx, "shop.customers", firstDataShard)
	must(t, err)
	_, err = r.CreateTopic(ctx, "shop.mine", 1)
	must(t, err)
	_, err = r.CreateOwned(ctx, "shop.mine", firstDataShard)
	wantFault(t, err, fault.Conflict, "topic_exists")
	must(t, r.DeleteOwned(ctx, "shop.mine"))
	must(t, r.stop())
	r = start(t, config)
	if _, ok := r.Topic("shop.mine"); !ok {
		t.Error("DeleteOwned has deleted a topic that is not owned")
	}
	if p, err := r.Partition("shop.customers", 0); err != nil || p.Shard != firstDataShard+1 {
		t.Errorf("the second topic is in shard %d, %v; want that of the first", p.Shard, err)
	}

	record := bus.Append{Topic: "shop.orders", Block: keyed("1", "{}")}
	transact := func(fence *bus.Fence) error {
		_, err := r.Transact(ctx, bus.Txn{Shard: firstDataShard + 1, Fence: fence, Appends: []bus.Append{record}})
		return err
	}
	must(t, transact(&bus.Fence{Key: bus.SourcePrefix("shop") + "position"}))
	_, appending := r.Append(ctx, record)
	_, growing := r.GrowTopic(ctx, "shop.orders", 2)
	_, _, trimming := r.DeleteBefore(ctx, "shop.orders", 0, 1)
	for what, err := range map[string]error{
		"append": appending, "grow": growing, "trim": trimming, "delete": r.DeleteTopic(ctx, "shop.orders"),
		"no fence":       transact(nil),
		"sink":           transact(&bus.Fence{Key: bus.PositionPrefix + "1/results"}),
		"another source": transact(&bus.Fence{Key: bus.SourcePrefix("shop2") + "position"}),
		"cleanup":        r.SetRetention(ctx, "shop.orders", bus.AnyPartition, bus.Retention{Cleanup: bus.CleanupBoth}),
	} {
		if f := fault.As(err); f == nil || f.Code != bus.CodeOwned || !strings.Contains(err.Error(), `source "shop"`) {
			t.Errorf("%s: %v", what, err)
		}
	}
	must(t, r.SetRetention(ctx, "shop.orders", bus.AnyPartition, bus.Retention{DeletionsMs: 1000}))
	must(t, r.SetRetention(ctx, "*", bus.AnyPartition, bus.Retention{MaxBytes: 1}))
	must(t, r.SetRetention(ctx, "shop.orders", 0, bus.Retention{MaxBytes: 1}))
	before, err := r.Partition("shop.orders", 0)
	must(t, err)
	must(t, r.NewTrimmer().TrimAll(ctx))
	if after, err := r.Partition("shop.orders", 0); err != nil || after.First != before.First {
		t.Errorf("retention has trimmed %+v to %+v: %v", before, after, err)
	}
	for range 2 {
		must(t, r.DeleteOwned(ctx, "shop.orders"))
	}
	if _, ok := r.Topic("shop.orders"); ok {
		t.Error("the topic still exists")
	}
}
