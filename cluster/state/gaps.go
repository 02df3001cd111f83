package state

import (
	"slices"

	"leat/cluster/internal/wire"
	"leat/log/bus"
)

// These limits decide what replicas store, so a change needs a new command.
const (
	// MaxGraceMs limits the time that producers get after an outage. They get as long as the outage has lasted.
	MaxGraceMs = 60_000
	// An outage is recorded if it has lasted from minOutageMs to maxOutageMs.
	minOutageMs, maxOutageMs = 100, 600_000
	// maxGaps is the number of gaps that a shard or a partition keeps. It forgets the oldest ones.
	maxGaps = 256
)

// RecordsGaps reports whether a leader has begun to record the outages of the shard.
func (s *State) RecordsGaps() bool { return s.recordsGaps }

// Gaps returns the gaps of a partition. They are those of the shard, unless the partition has come from another one.
func (s *State) Gaps(id PartitionID) bus.Gaps {
	if p := s.partitions[id]; p != nil {
		return p.gapsIn(s.gaps)
	}
	return nil
}

func (p *Partition) gapsIn(shard bus.Gaps) bus.Gaps {
	if p.hasOwnGaps() {
		return p.gaps
	}
	return shard
}

func (p *Partition) hasOwnGaps() bool { return p.ArrivedMs > 0 }

// Outage records that the shard had no leader between two log times.
type Outage struct{ FromMs, ToMs int64 }

// Counts reports whether the outage is long enough and short enough to be recorded.
func (o Outage) Counts() bool {
	return minOutageMs <= o.ToMs-o.FromMs && o.ToMs-o.FromMs <= maxOutageMs
}

// Append implements Op.
func (o Outage) Append(dst []byte) []byte {
	return wire.AppendUint(wire.AppendUint(append(dst, tagOutage), o.FromMs), o.ToMs)
}

// Apply implements Op.
func (o Outage) Apply(s *State) {
	s.gaps = o.addTo(s.gaps)
	for _, p := range s.partitions {
		if p.hasOwnGaps() && p.MoveState != Importing { // while it is imported, the old shard decides its gaps
			p.gaps = o.addTo(p.gaps)
		}
	}
}

// addTo returns a copy of gaps with the outage. An outage that begins within the last gap extends that, because
// producers may not have caught up yet. The extension is limited too, or a shard that keeps changing its leader would
// stop watermarks forever.
func (o Outage) addTo(gaps bus.Gaps) bus.Gaps {
	gap := bus.Gap{FromMs: o.FromMs, UntilMs: o.ToMs + min(o.ToMs-o.FromMs, MaxGraceMs)}
	if last := len(gaps) - 1; last >= 0 && o.FromMs < gaps[last].UntilMs && o.ToMs-gaps[last].FromMs <= maxOutageMs {
		gap, gaps = bus.Gap{FromMs: gaps[last].FromMs, UntilMs: max(gap.UntilMs, gaps[last].UntilMs)}, gaps[:last]
	}
	return slices.Concat(gaps[max(0, len(gaps)+1-maxGaps):], bus.Gaps{gap})
}

// SetGaps replaces the gaps of a partition that has come from another shard. With the zero ID, it replaces those of the
// shard, which records its outages from then on.
type SetGaps struct {
	ID   PartitionID
	Gaps bus.Gaps
}

// Append implements Op.
func (o SetGaps) Append(dst []byte) []byte {
	dst = wire.AppendUint(AppendPartitionID(append(dst, tagGaps), o.ID), len(o.Gaps))
	for _, gap := range o.Gaps {
		dst = wire.AppendUint(wire.AppendUint(dst, gap.FromMs), gap.UntilMs-gap.FromMs)
	}
	return dst
}

func readSetGaps(r *wire.Reader) SetGaps {
	o := SetGaps{ID: ReadPartitionID(r)}
	for n := r.Uint(); n > 0 && r.Err == nil; n-- {
		fromMs := r.Int()
		o.Gaps = append(o.Gaps, bus.Gap{FromMs: fromMs, UntilMs: fromMs + r.Int()})
	}
	return o
}

// Apply implements Op.
func (o SetGaps) Apply(s *State) {
	if o.ID == (PartitionID{}) {
		s.gaps, s.recordsGaps = o.Gaps, true
	} else if p := s.partitions[o.ID]; p != nil && p.hasOwnGaps() {
		p.gaps = o.Gaps
	}
}

// imageGaps encodes the gaps of a partition, if it has any.
func imageGaps(w *imageWriter, id PartitionID, gaps bus.Gaps) {
	if len(gaps) > 0 {
		w.piece = SetGaps{ID: id, Gaps: gaps}.Append(w.piece)
		w.full()
	}
}
