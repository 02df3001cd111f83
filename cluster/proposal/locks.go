package proposal

import (
	"leat/cluster/internal/wire"
	"leat/cluster/state"
	"leat/log"
)

// Expectation is a condition of a Txn, see bus.Expectation.
type Expectation struct {
	Partition state.PartitionID
	End       log.Offset // or bus.AnyEnd
}

func appendExpectations(dst []byte, all []Expectation) []byte {
	dst = wire.AppendUint(dst, len(all))
	for _, e := range all {
		dst = wire.AppendUint(state.AppendPartitionID(dst, e.Partition), e.End+1)
	}
	return dst
}

func readExpectations(r *wire.Reader) (all []Expectation) {
	for range r.Count() {
		all = append(all, Expectation{Partition: state.ReadPartitionID(r), End: log.Offset(r.Uint()) - 1})
	}
	return all
}

// Lock opens the transaction of a bus.Lock in partitions of a shard, either in all or in none. It can be repeated. The
// result has the end of each partition.
type Lock struct {
	Txn        state.TxnRef
	Partitions []state.PartitionID
}

// Encode appends the command to a proposal.
func (c *Lock) Encode(dst []byte) []byte {
	start := len(dst)
	dst = wire.AppendUint(state.AppendTxnRef(begin(dst, KindLock), c.Txn), len(c.Partitions))
	for _, id := range c.Partitions {
		dst = state.AppendPartitionID(dst, id)
	}
	return end(dst, start)
}

// DecodeLock reads the body of a KindLock.
func DecodeLock(r *wire.Reader) Lock {
	return Lock{Txn: state.ReadTxnRef(r), Partitions: DecodePartitions(r)}
}
