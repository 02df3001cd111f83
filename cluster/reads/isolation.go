package reads

import (
	"sort"

	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
)

// Isolation says which records of transactions a read shows.
type Isolation uint8

const (
	Unfiltered      Isolation = iota // everything that is stored, as a copy of the partition needs it
	ReadCommitted                    // up to the stable offset, without aborted records and markers
	ReadUncommitted                  // up to the end, without markers
)

// end returns the offset at which reading stops.
func (i Isolation) end(v state.Visibility) log.Offset {
	if i == ReadCommitted {
		return v.Stable
	}
	return v.End
}

// filter returns the filter for a read at this level. It does not allocate unless the partition has hidden records.
func (i Isolation) filter(v state.Visibility) log.Filter {
	f := log.Filter{End: i.end(v), Uncommitted: i != ReadCommitted}
	switch {
	case i == Unfiltered:
		return log.Unfiltered()
	case !v.HasHidden():
	case i == ReadCommitted:
		f.Hidden = v.FirstHidden
	default:
		f.Hidden = v.FirstMarker
	}
	return f
}

// Wait returns a channel that is closed once a partition, whose log is p, can be read beyond the offset after. It may
// be closed earlier.
func (i Isolation) Wait(store *fsm.Store, id state.PartitionID, p *log.Partition, after log.Offset) <-chan struct{} {
	if i == ReadCommitted {
		return store.WaitStable(id, p, after)
	}
	next := p.Next()
	woken := p.Wait(max(after, next)) // during a replay, records become readable without an append
	if next > after && store.Visibility(id, p).End > after {
		return p.Wait(after) // closed already
	}
	return woken
}

// addTransactions completes a status that has First and Next. Next can be above v.Stable, because a trim changes the
// log before it changes the state.
func addTransactions(p *bus.Partition, v state.Visibility) {
	if v.HeldBy != nil && p.Next < v.End {
		p.HeldBy, p.Withheld = v.HeldBy, int64(v.End-p.Next)
		p.Delayed = min(p.Withheld, v.CountVisible(v.Stable, v.End)-v.Undecided)
	}
	if v.HasHidden() {
		p.Hidden = v.CountHidden(p.First, p.Next)
		p.HiddenBefore = int64(sort.Search(int(v.CountHidden(0, p.First)), func(n int) bool {
			return v.CountVisible(p.First-log.Offset(n)-1, p.First) > 0
		}))
	}
}

// Hidden counts the aborted records and markers in a range of offsets.
type Hidden struct {
	ID       state.PartitionID
	From, To log.Offset
}

// In implements Read.
func (h Hidden) In(r *Replica) (int64, error) {
	p, err := r.open(h.ID)
	if err != nil {
		return 0, err
	}
	return r.Store.Visibility(h.ID, p).CountHidden(h.From, h.To), nil
}
