package fsm

import (
	"fmt"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/crashfs"
)

// arrival makes the commands by which partitions come from another shard, one after the other.
type arrival struct {
	number  uint64 // of the partition
	next    log.Offset
	open    bool
	settled int // the entry after which clients can write to it, 0 = they cannot
}

func (a *arrival) command(dst []byte, s *script) []byte {
	id := state.PartitionID{Topic: 1<<21 + a.number}
	if !a.open {
		*a = arrival{number: a.number, next: log.Offset(s.rng.IntN(4)), open: true}
		return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id, First: a.next}})
	}
	if a.settled > 0 {
		switch {
		case s.rng.IntN(4) == 0:
			a.open = false
			a.number++
			return proposal.EncodeRemovePartitions(dst, []state.PartitionID{id})
		case s.rng.IntN(4) == 0:
			return proposal.EncodeSetMoveState(dst, state.Fenced, []state.PartitionID{id})
		case s.entry > a.settled: // a client learns of it after the command was applied
			return (&proposal.Append{Partition: id, Block: s.block()}).Encode(dst)
		}
		return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id, First: 1000}}) // a late one has no effect
	}
	switch s.rng.IntN(8) {
	case 0:
		a.settled = max(1, s.entry)
		return proposal.EncodeSetMoveState(dst, state.Settled, []state.PartitionID{id})
	case 1: // the other shard has deleted everything
		a.next += log.Offset(s.rng.IntN(3))
		return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id, First: a.next}})
	case 2:
		ops := state.Commit{ID: state.GroupID{PartitionID: id, Group: "g"}, Offset: a.next}.Append(nil)
		ops = state.Put{Key: fmt.Sprint("arrived", a.number), Doc: state.Doc{Version: 7, Value: []byte("x")}}.Append(ops)
		return proposal.EncodeImportState(dst, id, ops)
	}
	c := proposal.Import{Partition: id}
	for range 1 + s.rng.IntN(3) {
		b := s.block()
		c.Runs = append(c.Runs, proposal.Run{Base: a.next, TimeMs: s.rng.Int64N(1_000_000), Block: b})
		a.next += log.Offset(b.Count)
	}
	if s.rng.IntN(4) == 0 { // repeated, as after an unknown outcome
		dst = c.Encode(dst)
	}
	return c.Encode(dst)
}

// TestArrivedRecordsAreInTheNextBackup: records that come from another shard have older times than the last backup, which
// may have been made while they came.
func TestArrivedRecordsAreInTheNextBackup(t *testing.T) {
	t.Parallel()
	m, _ := openMachine(t, crashfs.New(1))
	id, index := state.PartitionID{Topic: 7}, uint64(0)
	update := func(timeMs int64, command func(dst []byte) []byte) {
		index++
		_, err := m.Update([]sm.Entry{{Index: index, Cmd: command(header(timeMs))}})
		must(t, err)
	}
	arrive := func(base log.Offset) func([]byte) []byte {
		return (&proposal.Import{Partition: id, Runs: []proposal.Run{{Base: base, TimeMs: 5, Block: block("x")}}}).Encode
	}
	update(1000, func(dst []byte) []byte { return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id}}) })
	update(1001, arrive(0))
	last, err := m.Cut()
	must(t, err)
	last.Release()
	update(2000, arrive(1))
	update(3000, func(dst []byte) []byte {
		return proposal.EncodeSetMoveState(dst, state.Settled, []state.PartitionID{id})
	})
	next, err := m.Cut()
	must(t, err)
	defer next.Release()
	must(t, next.Skip(last.LogTimeMs()))
	if !next.HasBefore(id, 1) {
		t.Error("the backup lacks what came after the last one")
	}
}

// slotCommand makes a command that moves a slot or uses its keys. Many come in the wrong order, and are refused.
func (s *script) slotCommand(dst []byte) []byte {
	const count = 3
	key := fmt.Sprintf("%sn%d\x00k%d", state.NamespacePrefix, s.rng.IntN(4), s.rng.IntN(2))
	slot, _ := state.SlotOf(key, count)
	switch s.rng.IntN(4) {
	case 0:
		to := state.Slot{MoveState: state.MoveState(s.rng.IntN(5)), Attempt: s.rng.Uint64N(2), Left: s.rng.Uint64N(50)}
		return proposal.EncodeSetSlots(dst, state.SetSlots{Count: count, Numbers: []int{slot}, To: to})
	case 1:
		put := state.Put{Key: key, Doc: state.Doc{Version: 1 + s.rng.Uint64N(50), ExpiresMs: 1_000_000 + s.rng.Int64N(500)}}
		return (&proposal.ImportDocs{Slot: slot, Attempt: s.rng.Uint64N(2), Ops: put.Append(nil)}).Encode(dst)
	}
	return (&proposal.Txn{Puts: []proposal.Put{{Key: key, Value: []byte("x"), TTLMs: s.rng.Int64N(50)}}}).Encode(dst)
}
