package proposal

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus/work"
)

// Lease leases records of a partition to a worker of a group. Like Settle, it is proposed only while the cluster lacks
// feature.Jobs.
type Lease struct {
	ID    state.GroupID
	End   log.Offset // the next offset of the partition, as known to the proposer
	Limit int
	ForMs int64 // length of the lease
}

// Settle ends the leases of records.
type Settle struct {
	ID      state.GroupID
	Outcome work.Outcome // Processed, Failed or Returned
	DelayMs int64
	Records []Settled
}

// Settled is a record in a Settle. It is ignored if Attempt is not the current attempt; 0 matches any attempt.
type Settled struct {
	Offset  log.Offset
	Attempt int
}

// Encode appends the command to a proposal.
func (c *Lease) Encode(dst []byte) []byte {
	start := len(dst)
	dst = wire.AppendUint(state.AppendGroupID(begin(dst, KindLease), c.ID), c.End)
	return end(wire.AppendUint(wire.AppendUint(dst, c.Limit), c.ForMs), start)
}

// DecodeLease reads the body of a KindLease.
func DecodeLease(r *wire.Reader) Lease {
	return Lease{ID: state.ReadGroupID(r), End: log.Offset(r.Uint()), Limit: int(r.Uint()), ForMs: r.Int()}
}

// Encode appends the command to a proposal.
func (c *Settle) Encode(dst []byte) []byte {
	start := len(dst)
	dst = append(state.AppendGroupID(begin(dst, KindSettle), c.ID), byte(c.Outcome))
	dst = wire.AppendUint(wire.AppendUint(dst, c.DelayMs), len(c.Records))
	for _, r := range c.Records {
		dst = wire.AppendUint(wire.AppendUint(dst, r.Offset), r.Attempt)
	}
	return end(dst, start)
}

// DecodeSettle reads the body of a KindSettle.
func DecodeSettle(r *wire.Reader) Settle {
	c := Settle{ID: state.ReadGroupID(r), Outcome: work.Outcome(r.Byte()), DelayMs: r.Int()}
	for range r.Count() {
		c.Records = append(c.Records, Settled{Offset: log.Offset(r.Uint()), Attempt: int(r.Uint())})
	}
	return c
}
