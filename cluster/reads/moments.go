package reads

import (
	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/log"
)

// Ends reads where some partitions end at a moment, see fsm.Store.Ends.
type Ends struct {
	IDs     []state.PartitionID
	Sources []string
	AtMs    int64
}

// In implements Read.
func (e Ends) In(r *Replica) (_ fsm.Ends, err error) {
	logs := make([]*log.Partition, len(e.IDs))
	for i, id := range e.IDs {
		if logs[i], err = r.open(id); err != nil {
			return fsm.Ends{}, err
		}
	}
	return r.Store.Ends(e.IDs, logs, e.Sources, e.AtMs)
}
