package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"leat/cluster/fsm"
	"leat/cluster/fsm/fsmtest"
	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// stream returns the snapshot of a state machine.
func stream(t *testing.T, from *fsm.Machine) []byte {
	t.Helper()
	cut, err := from.PrepareSnapshot()
	must(t, err)
	var b bytes.Buffer
	must(t, from.SaveSnapshot(cut, &b, nil))
	return b.Bytes()
}

// atEnd is an empty reader that calls a function when it is read.
type atEnd struct{ do func() }

func (e atEnd) Read([]byte) (int, error) {
	e.do()
	return 0, io.EOF
}

// pausing returns a reader of a snapshot that calls do just before the last section, which is empty.
func pausing(image []byte, do func()) io.Reader {
	end := len(image) - 8
	return io.MultiReader(bytes.NewReader(image[:end]), atEnd{do}, bytes.NewReader(image[end:]))
}

// metaWithTopic is a metadata shard with the topic "in".
func metaWithTopic(t *testing.T) *fsm.Machine {
	t.Helper()
	return fsmtest.Machine(t, bus.MetaShard, 5, proposal.EncodeCreateTopic(nil, state.Topic{Name: "in", Shards: []uint64{2}}))
}

// dataWithDoc is a data shard with records in "in" and the document "doc".
func dataWithDoc(t *testing.T, index uint64, doc string, values ...string) *fsm.Machine {
	t.Helper()
	txn := proposal.Txn{
		Appends: []proposal.Append{{Partition: state.PartitionID{Topic: 1}, Block: block(values...)}},
		Puts:    []proposal.Put{{Key: "doc", Value: []byte(doc)}},
	}
	return fsmtest.Machine(t, 2, index, proposal.EncodeOpen(nil, 1, []int32{0}), txn.Encode(nil))
}

// readersOf returns services that read a metadata shard and a data shard, without raft.
func readersOf(meta, data *fsm.Machine) services {
	both := shards.NewSet(nil)
	both.InitialCount = 1
	both.Add(both.NewLocal(bus.MetaShard, 1, 1, meta, nil, nil, nil))
	both.Add(both.NewLocal(2, 1, 1, data, nil, nil, nil))
	return services{Topics: &Topics{shards: both}, Documents: &Documents{shards: both}}
}

// TestReadersDuringASnapshot: while a snapshot is being restored, readers see the old documents and topic table. Reads
// of records fail instead of returning nothing. Callers that wait for records or documents are woken. Checkpoints and
// backups do not block.
func TestReadersDuringASnapshot(t *testing.T) {
	t.Parallel()
	meta, data := metaWithTopic(t), dataWithDoc(t, 6, "old", "a")
	n := readersOf(meta, data)
	old, err := n.Wait("in", 0, 1)
	if err != nil {
		t.Fatal(err)
	}
	changed := n.DocsChanged(2)
	applied := make(chan bool)
	go func() { applied <- data.Store().AwaitApplied(t.Context(), 9) }()
	seen := 0
	during := func() {
		seen++
		if _, ok := n.Topic("in"); !ok {
			t.Error("the topic is not in the table")
		}
		if d, ok := n.doc(2, "doc"); !ok || string(d.Value) != "old" {
			t.Errorf("the document is %q", d.Value)
		}
		txn := bus.Txn{Shard: 2, Trims: []bus.Trim{{Topic: "in", Before: 1}}}
		for what, read := range map[string]func() error{
			"partition": func() error { _, err := n.Partition("in", 0); return err },
			"read":      func() error { _, err := n.Read("in", 0, 0, 100, nil); return err },
			"wait":      func() error { _, err := n.Wait("in", 0, 1); return err },
			"time":      func() error { _, err := n.OffsetAtTime("in", 0, 0); return err },
			"quiet":     func() error { _, _, err := n.Quiet(context.Background(), "in", 0, 1); return err },
			"trim":      func() error { _, _, err := n.resolve(&txn); return err },
		} {
			if err := read(); fault.KindOf(err) != fault.Unavailable || fault.As(err).Code != "not_ready" {
				t.Errorf("%s: %v", what, err)
			}
		}
		if err := errors.Join(data.Sync(), data.SaveImage(nil)); err != nil {
			t.Errorf("a checkpoint: %v", err)
		}
		if _, err := data.Cut(); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("a backup: %v", err)
		}
		<-old
	}
	if err := data.RecoverFromSnapshot(pausing(stream(t, dataWithDoc(t, 9, "new", "a", "b")), during), nil); err != nil || seen != 1 {
		t.Fatalf("%v, %d looks", err, seen)
	}
	<-changed
	if !<-applied {
		t.Error("who waits for an entry of the snapshot is not told")
	}
	if p, err := n.Partition("in", 0); err != nil || p.Next != 2 {
		t.Errorf("afterwards %+v, %v", p, err)
	}
	if d, _ := n.doc(2, "doc"); string(d.Value) != "new" {
		t.Errorf("the document is %q", d.Value)
	}
	seen = 0
	during = func() {
		if _, ok := n.Topic("in"); !ok {
			t.Error("the topic is not in the table while that is restored")
		}
		seen++
	}
	if err := meta.RecoverFromSnapshot(pausing(stream(t, metaWithTopic(t)), during), nil); err != nil || seen != 1 {
		t.Fatalf("%v, %d looks", err, seen)
	}
	if _, ok := n.Topic("in"); !ok {
		t.Error("the topic is gone")
	}
}
