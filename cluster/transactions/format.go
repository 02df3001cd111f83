package transactions

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// A transactional ID has up to two documents in its shard, which are written together. Integers are unsigned varints.
//
//	txn/ID        version:u8 phase:u8 fenced:u8 restored:u8 instance previous number timeout_ms started_ms
//	              records offsets [commit_ms]
//	txn-timer/ID  version:u8 number wait_ms
//
// An instance is its producer ID and its epoch, each plus one. A list of partitions is their number, and then the topic
// ID and the partition of each. The timer exists while a transaction is unfinished. A status has the version
// timedVersion if it has a commit time.
const (
	statusPrefix  = "txn/"
	timerPrefix   = "txn-timer/"
	formatVersion = 63
	timedVersion  = 75
)

func (s status) encode() []byte {
	b := wire.AppendBool(wire.AppendBool([]byte{formatVersion, byte(s.phase)}, s.fenced), s.restored)
	for _, t := range []bus.Transactor{s.Transactor, s.previous} {
		b = wire.AppendUint(wire.AppendUint(b, t.Producer+1), int(t.Epoch)+1)
	}
	b = wire.AppendUint(wire.AppendUint(wire.AppendUint(b, s.number), s.timeoutMs), s.startedMs)
	for _, list := range [][]state.PartitionID{s.records, s.offsets} {
		b = wire.AppendUint(b, len(list))
		for _, p := range list {
			b = state.AppendPartitionID(b, p)
		}
	}
	if s.commitMs != 0 {
		b[0] = timedVersion
		b = wire.AppendUint(b, s.commitMs)
	}
	return b
}

func decodeStatus(d bus.Doc) (status, error) {
	r := &wire.Reader{Rest: d.Value}
	version := r.Byte()
	s := status{phase: phase(r.Byte()), fenced: r.Bool(), restored: r.Bool()}
	for _, t := range []*bus.Transactor{&s.Transactor, &s.previous} {
		*t = bus.Transactor{ID: d.Key[len(statusPrefix):], Producer: r.Int() - 1, Epoch: int16(r.Int() - 1)}
	}
	s.number, s.timeoutMs, s.startedMs = r.Uint(), r.Int(), r.Int()
	for _, list := range []*[]state.PartitionID{&s.records, &s.offsets} {
		for range r.Count() {
			*list = append(*list, state.ReadPartitionID(r))
		}
	}
	if version == timedVersion {
		s.commitMs = r.Int()
	}
	if version != formatVersion && version != timedVersion || r.Err != nil || s.phase > aborted {
		return status{}, errUnreadable(d)
	}
	return s, nil
}

// timer says when the leader of the shard has to end a transaction itself. The wait begins at the log time at which the
// document was written, so it does not depend on the clock of the node that wrote it.
type timer struct {
	id     string
	number uint64
	waitMs int64
}

func (t timer) encode() []byte {
	return wire.AppendUint(wire.AppendUint([]byte{formatVersion}, t.number), t.waitMs)
}

func decodeTimer(d bus.Doc) (timer, error) {
	r := &wire.Reader{Rest: d.Value}
	version := r.Byte()
	t := timer{id: d.Key[len(timerPrefix):], number: r.Uint(), waitMs: r.Int()}
	if version != formatVersion || r.Err != nil {
		return timer{}, errUnreadable(d)
	}
	return t, nil
}

func errUnreadable(d bus.Doc) error {
	return fault.New(fault.Corrupt, "corrupt_record", "the stored transaction %q is not in format %d",
		d.Key, formatVersion)
}
