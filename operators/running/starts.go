package running

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// oldestStarts has the first start in spaces.starts for each key group. An element belongs to the owner of that group.
type oldestStarts [dataflow.KeyGroups]struct {
	start dataflow.Time // no member is earlier
	exact bool          // it is that of the first member, or MaxTime if there is none
}

func newOldestStarts() *oldestStarts {
	var all oldestStarts
	for i := range all {
		all[i].start = dataflow.MinTime
	}
	return &all
}

func (o *owner) addStart(t dataflow.Time, key []byte) {
	if o.oldest == nil {
		return
	}
	o.startKey[0] = byte(codecs.KeyHash(key))
	o.starts.Insert(o.startKey[:], o.timed(t, key), nil)
	if first := &o.oldest[o.startKey[0]]; t <= first.start {
		first.start, first.exact = t, true
	}
}

func (o *owner) removeStart(t dataflow.Time, key []byte) {
	if o.oldest == nil {
		return
	}
	o.startKey[0] = byte(codecs.KeyHash(key))
	o.starts.Delete(o.startKey[:], o.timed(t, key))
	if first := &o.oldest[o.startKey[0]]; t == first.start {
		first.exact = false
	}
}

// findOldestStart sets ends.start. It searches only the key groups that may have an earlier start than all others.
func (a *Aggregate) findOldestStart() {
	if a.oldest == nil {
		return
	}
	a.ends.start = dataflow.MaxTime
	if a.starts.Len() == 0 {
		return
	}
	for {
		group := 0
		for i := range a.oldest {
			if a.oldest[i].start < a.oldest[group].start {
				group = i
			}
		}
		first := &a.oldest[group]
		if first.exact {
			a.ends.start = first.start
			return
		}
		a.Key = entry.AppendTime(append(a.Key[:0], byte(group)), first.start)
		first.start, first.exact = dataflow.MaxTime, true
		for member := range a.starts.Scan(a.Key[:1], a.Key[1:]) {
			first.start = entry.ReadTime(member)
			break
		}
	}
}

// OldestStart returns the lowest start of the sessions that had not been emitted at the last Flush, MaxTime if there
// were none. It needs Config.Starts and a time to live.
func (a *Aggregate) OldestStart() dataflow.Time { return a.ends.start }
