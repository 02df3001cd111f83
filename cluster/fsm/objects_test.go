package fsm

import (
	"bytes"
	"fmt"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/crashfs"
)

// tiering applies commands to a partition with ten records, which were appended at the times 1002 to 1011.
type tiering struct {
	*testing.T
	m     *Machine
	disk  *crashfs.Disk
	id    state.PartitionID
	index uint64
}

func newTiering(t *testing.T) *tiering {
	t.Parallel()
	s := &tiering{T: t, disk: crashfs.New(1), id: state.PartitionID{Topic: 7}}
	s.m, _ = openMachine(t, s.disk)
	s.apply(func(dst []byte) []byte { return proposal.EncodeOpen(dst, s.id.Topic, []int32{0}) })
	for i := range 10 {
		s.apply((&proposal.Append{Partition: s.id, Block: block(fmt.Sprint(i))}).Encode)
	}
	return s
}

func (s *tiering) apply(command func(dst []byte) []byte) proposal.Code {
	s.index++
	done, err := s.m.Update([]sm.Entry{{Index: s.index, Cmd: command(header(1000 + int64(s.index)))}})
	must(s.T, err)
	code, _, _, err := proposal.ReadAnswer(done[0].Result.Data)
	must(s.T, err)
	return code
}

// begin records an upload, and returns the command that lists its object.
func (s *tiering) begin(base, end log.Offset) *proposal.ListObject {
	o := state.Object{Prefix: "p", Random: s.index, Base: base, End: end, Bytes: 100, LastMs: 1001 + int64(end)}
	key := state.UnlistedPrefix + o.Name(s.id)
	s.apply((&proposal.Txn{Puts: []proposal.Put{{Key: key, Value: []byte(state.Begun)}}}).Encode)
	doc, _ := s.m.store.Doc(key)
	return &proposal.ListObject{ListObject: state.ListObject{ID: s.id, Object: o}, Begun: doc.Version}
}

func (s *tiering) trim(first log.Offset) {
	s.apply((&proposal.Txn{Trims: []state.Trim{{ID: s.id, First: first}}}).Encode)
}

func (s *tiering) expectCode(c interface{ Encode([]byte) []byte }, want proposal.Code) {
	if got := s.apply(c.Encode); got != want {
		s.Helper()
		s.Fatalf("got code %d, want %d", got, want)
	}
}

// expect compares where the records are, and the values of the documents of unlisted objects.
func (s *tiering) expect(want string) {
	s.Helper()
	got := ""
	if p, _ := s.m.store.Partition(s.id); p != nil {
		t := s.m.store.Tiered(s.id, p)
		got = fmt.Sprintf("first %d, local %d, log %d, %d bytes;", t.First, t.Local, p.First(), t.Bytes)
	}
	for _, d := range s.m.store.Docs(state.UnlistedPrefix, "", 10) {
		got += " " + string(d.Value)
	}
	if got != want {
		s.Fatalf("got %q, want %q", got, want)
	}
}

func TestLifeOfObjects(t *testing.T) {
	s := newTiering(t)
	first, rival, early := s.begin(0, 4), s.begin(0, 3), s.begin(5, 7)
	s.trim(1) // during the uploads
	s.expectCode(early, proposal.Changed)
	s.expectCode(first, proposal.OK)
	s.expectCode(first, proposal.Fenced)
	s.expectCode(rival, proposal.Changed)
	s.expectCode(s.begin(4, 8), proposal.OK)
	s.expect("first 1, local 8, log 8, 200 bytes; begun begun")
	s.trim(3)
	s.expect("first 3, local 8, log 8, 200 bytes; begun begun")
	s.trim(4)
	s.expect("first 4, local 8, log 8, 100 bytes; released begun begun")
	s.apply(func(dst []byte) []byte { return proposal.EncodeDrop(dst, s.id.Topic) })
	s.expect(" released begun released begun")
}

func TestSweepFencesALateListing(t *testing.T) {
	s := newTiering(t)
	late := s.begin(0, 4)
	s.apply((&proposal.Txn{Deletes: []string{state.UnlistedPrefix + late.Object.Name(s.id)}}).Encode)
	s.expectCode(late, proposal.Fenced)
	s.expect("first 0, local 0, log 0, 0 bytes;")
}

func TestCompactionExcludesObjects(t *testing.T) {
	s := newTiering(t)
	compact := func(dst []byte) []byte { return proposal.EncodeCompact(dst, s.id, 0, 0) }
	s.expectCode(s.begin(0, 4), proposal.OK)
	if code := s.apply(compact); code != proposal.Tiered {
		t.Fatalf("compaction gets code %d", code)
	}
	s.trim(4)
	upload := s.begin(4, 8)
	if code := s.apply(compact); code != proposal.OK {
		t.Fatalf("without objects, compaction gets code %d", code)
	}
	s.expectCode(upload, proposal.Changed)
}

func TestObjectsSurviveStartsAndSnapshots(t *testing.T) {
	s := newTiering(t)
	s.trim(1)
	s.expectCode(s.begin(1, 10), proposal.OK)
	const want = "first 1, local 10, log 10, 100 bytes;"
	cut, err := s.m.PrepareSnapshot()
	must(t, err)
	var stream bytes.Buffer
	must(t, s.m.SaveSnapshot(cut, &stream, nil))
	must(t, s.m.Sync())
	must(t, s.m.Close())
	s.m, _ = openMachine(t, s.disk)
	s.expect(want)
	s.m, _ = openMachine(t, crashfs.New(2))
	must(t, s.m.RecoverFromSnapshot(&stream, nil))
	s.expect(want)
	if p, _ := s.m.store.Partition(s.id); p.SizeBytes() > 0 || p.Next() != 10 {
		t.Errorf("the new replica has %d bytes, and continues at %d", p.SizeBytes(), p.Next())
	}
}

func TestMomentWithinAnObjectIsLost(t *testing.T) {
	s := newTiering(t)
	s.expectCode(s.begin(0, 4), proposal.OK)
	p, _ := s.m.store.Partition(s.id)
	for atMs, lost := range map[int64]bool{1005: true, 1006: false} {
		e, err := s.m.store.Ends([]state.PartitionID{s.id}, []*log.Partition{p}, nil, atMs)
		if err != nil || e.Lost != lost || !lost && e.Offsets[0] != 4 {
			t.Errorf("at %d: %+v, %v", atMs, e, err)
		}
	}
}
