package proposal

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/log"
)

// Lease leases records of a partition to a worker of a group.
type Lease struct {
	ID    state.GroupID
	End   log.Offset // the next offset of the partition, as known to the proposer
	Limit int
	ForMs int64 // length of the lease
}

// Outcome is the result of a leased record.
type Outcome uint8

const (
	Processed Outcome = 0
	Failed    Outcome = 1 // the record is leased again after a delay
	Returned  Outcome = 2 // the record did not reach the worker, so it does not count as an attempt
)

// Settle ends the leases of records.
type Settle struct {
	ID      state.GroupID
	Outcome Outcome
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
	c := Settle{ID: state.ReadGroupID(r), Outcome: Outcome(r.Byte()), DelayMs: r.Int()}
	for range r.Count() {
		c.Records = append(c.Records, Settled{Offset: log.Offset(r.Uint()), Attempt: int(r.Uint())})
	}
	return c
}
