package bus

import "sort"

// Gap is a span of log time in which a partition could not be written because its shard had no leader, together with
// the time that producers get afterwards to repeat their writes. It has the times t with FromMs < t < UntilMs.
type Gap struct{ FromMs, UntilMs int64 }

// Gaps are the gaps of a partition, ascending by FromMs. A gap ends early if the next one begins. The list is shared,
// and must not be changed.
//
// A later outage changes the gaps only after the log time that had been reached before it. So a list is final for the
// records and log times that were read before the list.
type Gaps []Gap

// At returns the gap that has a log time, or false if there is none.
func (g Gaps) At(ms int64) (Gap, bool) {
	i := sort.Search(len(g), func(i int) bool { return g[i].FromMs >= ms })
	if i == 0 || ms >= g[i-1].UntilMs {
		return Gap{}, false
	}
	return g[i-1], true
}

// Excuse returns the time by which the delay of producers is judged at a log time: the beginning of its gap, or else ms
// itself. The result never decreases as ms grows.
func (g Gaps) Excuse(ms int64) int64 {
	if gap, ok := g.At(ms); ok {
		return gap.FromMs
	}
	return ms
}
