package reads

import (
	"time"

	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/cluster/tier/archive"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// CodeNotOpen is the code of the error for a partition that the shard does not have.
const CodeNotOpen = "partition_not_open"

// open returns the log of a partition.
func (r *Replica) open(id state.PartitionID) (*log.Partition, error) {
	p, err := r.Store.Partition(id)
	if err == nil && p == nil {
		err = errNotOpen(id)
	}
	return p, err
}

func errNotOpen(id state.PartitionID) error {
	return fault.New(fault.NotFound, CodeNotOpen, "Partition %d of topic %d is not open", id.Partition, id.Topic)
}

// Partition reads the status of a partition.
type Partition struct{ ID state.PartitionID }

// In implements Read.
func (p Partition) In(r *Replica) (bus.Partition, error) {
	found, err := r.open(p.ID)
	if err != nil {
		return bus.Partition{}, err
	}
	return p.of(r, found)
}

// of is In for the partition's log.
func (p Partition) of(r *Replica, found *log.Partition) (bus.Partition, error) {
	have := r.Store.Moves().Partition(p.ID)
	tiered := r.Store.Tiered(p.ID, found)
	if tiered.Gone {
		return bus.Partition{}, errNotOpen(p.ID)
	}
	v := r.Store.Visibility(p.ID, found)
	status := bus.Partition{
		Partition: p.ID.Partition, First: tiered.First, Next: max(tiered.Local, v.Stable), Bytes: found.SizeBytes(),
		Deletions: have.Compaction.Deletions, Compacted: have.Compaction.Began(), Moved: have.ArrivedMs > 0,
		CompactedTo: found.RewrittenTo(),
	}
	if len(tiered.Objects) > 0 {
		status.Local, status.TieredBytes = tiered.Local, tiered.Bytes
	}
	addTransactions(&status, v)
	return status, nil
}

// Records reads whole frames as they are stored, about MaxBytes, but at least one. They begin with the one that has the
// record From.
type Records struct {
	ID       state.PartitionID
	From     log.Offset
	MaxBytes int
	Unpacked bool // return what log.Partition.Read does instead, which has no packed batches; needs an Isolation
	// With an Isolation other than Unfiltered, the answer is for log.DecodeFrames, and may have parts of frames.
	// Unfiltered reads only the records on the disk.
	Isolation Isolation
	NoWait    bool // see archive.Request
}

// Of reads the partition, whose log is p, and filters it.
func (d Records) Of(r *Replica, p *log.Partition, buf []byte) (log.Frames, error) {
	filter := d.Isolation.filter(r.Store.Visibility(d.ID, p))
	frames, err := p.ReadFiltered(filter, d.From, d.MaxBytes, buf, d.Unpacked)
	if err != nil && fault.KindOf(err) == fault.OutOfRange {
		return d.fromObjects(r, p, filter, buf, err)
	}
	return frames, err
}

// In implements Read.
func (d Records) In(r *Replica) ([]byte, error) {
	p, err := r.open(d.ID)
	if err != nil {
		return nil, err
	}
	if d.Isolation != Unfiltered {
		frames, err := d.Of(r, p, nil)
		return frames.Encode(), err
	}
	frames, err := p.ReadStored(d.From, d.MaxBytes, nil)
	if fault.KindOf(err) == fault.Corrupt {
		if _, err := p.ReadPacked(d.From, d.MaxBytes, nil); err != nil { // repairs the damage
			return nil, err
		}
		frames, err = p.ReadStored(d.From, d.MaxBytes, nil)
	}
	return frames.Stored(), err
}

// OffsetAtTime reads the offset of the first record whose append time is Ms or later. It skips hidden records. The
// result can be above the stable offset, because a reader that began there would get records from before Ms.
type OffsetAtTime struct {
	ID state.PartitionID
	Ms int64
}

// In implements Read.
func (o OffsetAtTime) In(r *Replica) (log.Offset, error) {
	p, err := r.open(o.ID)
	if err != nil {
		return 0, err
	}
	offset, err := fsm.SearchTiered(r.Store, o.ID, p, func(t fsm.Tiered) (log.Offset, error) {
		if len(t.Objects) > 0 {
			found, err := r.Archive.OffsetAtTime(archived(o.ID, p, t, log.Unfiltered()), o.Ms)
			if err != nil || found != archive.NotFound {
				return found, err
			}
		}
		return p.OffsetAtTime(o.Ms)
	})
	return ReadCommitted.filter(r.Store.Visibility(o.ID, p)).Skip(offset), err
}

// OffsetAtTimestamp takes one step of log.Partition.SearchTimestamp.
type OffsetAtTimestamp struct {
	Isolation Isolation
	ID        state.PartitionID
	Ms        int64
}

// In implements Read.
func (o OffsetAtTimestamp) In(r *Replica) (log.Timestamped, error) {
	p, err := r.open(o.ID)
	if err != nil {
		return log.Timestamped{}, err
	}
	filter := o.Isolation.filter(r.Store.Visibility(o.ID, p))
	return fsm.SearchTiered(r.Store, o.ID, p, func(t fsm.Tiered) (log.Timestamped, error) {
		if len(t.Objects) > 0 && o.Ms != log.LargestTimestamp {
			found, err := r.Archive.SearchTimestamp(archived(o.ID, p, t, filter), o.Ms)
			if err != nil || found.Offset != archive.NotFound {
				return found, err
			}
		}
		found, err := p.SearchTimestamp(filter, o.Ms)
		if err != nil || found.Pending || len(t.Objects) == 0 || o.Ms != log.LargestTimestamp {
			return found, err
		}
		return r.Archive.LargestTimestamp(archived(o.ID, p, t, filter), found)
	})
}

// Silence reads since when a partition has had no append.
type Silence struct {
	ID       state.PartitionID
	WithGaps bool
}

// Silent is the answer to Silence.
type Silent struct {
	End       log.Offset // of the partition, at least as recent as the times
	LogTimeMs int64
	NowMs     int64 // by the clock of the shard: log time would be there if something were written
	LastMs    int64 // append time of the last record, 0 if there is none
	// Held says that the records from End on are withheld. HeldMs is then the append time of the first of them.
	Held   bool
	HeldMs int64
	// Fenced says that the next record is appended in another shard, whose log time may be behind LogTimeMs.
	Fenced bool
	Gaps   bus.Gaps // nil without Silence.WithGaps
}

// In implements Read.
func (s Silence) In(r *Replica) (a Silent, err error) {
	p, err := r.open(s.ID)
	if err != nil {
		return a, err
	}
	// Read log time before the end of the partition, because later appends have a later time.
	a.LogTimeMs, a.NowMs = r.Store.LogTimeMs(), r.Clock.NowMs()
	a.Fenced = r.Store.Moves().State(s.ID) == state.Fenced
	if s.WithGaps {
		a.Gaps = r.Store.Gaps(s.ID)
	}
	next, last, any := p.Tail()
	a.End = next
	if any {
		a.LastMs = last
	} else if t := r.Store.Tiered(s.ID, p); len(t.Objects) > 0 { // a new replica may have no local records
		a.LastMs = t.LastMs()
	}
	if stable := r.Store.Visibility(s.ID, p).Stable; stable < a.End {
		a.End, a.Held = stable, true
		a.HeldMs, err = appendTime(p, stable)
	}
	return a, err
}

// appendTime returns the append time of the record at an offset, or 0 if the replica does not have it.
func appendTime(p *log.Partition, offset log.Offset) (ms int64, err error) {
	frames, err := p.ReadPacked(offset, 1, nil)
	if fault.KindOf(err) == fault.OutOfRange {
		return 0, nil
	}
	for f := range frames.All() {
		return f.TimeMs, nil
	}
	return 0, err
}

// Arrival waits until a partition can be read beyond After, for ForMs at most. The answer is whether it can.
type Arrival struct {
	ID        state.PartitionID
	After     log.Offset
	ForMs     int64
	Isolation Isolation
}

// In implements Read.
func (a Arrival) In(r *Replica) (bool, error) {
	p, err := r.open(a.ID)
	if err != nil {
		return false, err
	}
	select {
	case <-a.Isolation.Wait(r.Store, a.ID, p, a.After):
	case <-time.After(time.Duration(a.ForMs) * time.Millisecond):
	}
	return a.Isolation.end(r.Store.Visibility(a.ID, p)) > a.After, nil
}
