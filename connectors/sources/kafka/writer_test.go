package kafka

import (
	"testing"

	"leat/codecs/recordbatch"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
)

// TestStaleCopierIsFenced: after another writer has begun, a copier can neither store a record nor stop its topic.
func TestStaleCopierIsFenced(t *testing.T) {
	t.Parallel()
	b := fakebus.New()
	if err := b.CreateTopic("prod.t", 1); err != nil {
		t.Fatal(err)
	}
	at, _ := b.Locate("prod.t", 0)
	host := source.NewManager(source.Config{Topics: b, Docs: b}).Host
	open := func() *writer {
		w := &writer{host: host, shard: at.Shard, key: "fence"}
		w.setReport(shardReport{})
		if err := w.flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		return w
	}
	newPartition := func() *partition { return &partition{place: place{mirror: &mirror{local: "prod.t"}}} }
	write := func(w *writer) error {
		w.block.Add(nil, []byte("first"))
		w.advance(newPartition(), position{Position: recordbatch.Position{Offset: 1}})
		return w.flush(t.Context())
	}
	stopping := &copier{shardTask: &shardTask{driver: &driver{host: host}}, writer: open()}
	stale, current := open(), open()
	if err := write(stale); !bus.IsFenced(err) {
		t.Errorf("the stale write gives %v", err)
	}
	if err := stopping.stopAfterFlush(t.Context(), newPartition(), &stop{}); !bus.IsFenced(err) {
		t.Errorf("the stale stop gives %v", err)
	}
	if err := write(current); err != nil {
		t.Error(err)
	}
	if p, _ := b.Partition("prod.t", 0); p.Next != 1 {
		t.Errorf("the partition has %d records", p.Next)
	}
}
