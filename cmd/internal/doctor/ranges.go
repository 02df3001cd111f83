package doctor

import (
	"fmt"
	"maps"
	"slices"

	"leat/api"
	"leat/cluster/state"
	"leat/internal/usertext"
)

// checkTransactionRanges reports the shards that have used half of their ranges for aborted records. The warning comes
// early, because freeing the ranges of a compacted topic needs a pause of its producers.
func checkTransactionRanges(shards []api.ShardState) (found []Finding) {
	for _, s := range shards {
		total, largest, ranges := 0, "", s.TransactionRanges
		for _, topic := range slices.Sorted(maps.Keys(ranges)) {
			total += ranges[topic]
			if ranges[topic] > ranges[largest] {
				largest = topic
			}
		}
		if total < state.MaxTxnRanges/2 {
			continue
		}
		f := Finding{"producers", statusWarn, fmt.Sprintf(
			"shard %d has %s ranges of aborted or uncommitted records, and refuses transactions at %s; topic %q has %s",
			s.Shard, usertext.Thousands(int64(total)), usertext.Thousands(state.MaxTxnRanges), largest,
			usertext.Thousands(int64(ranges[largest]))),
			`see docs/transactions.md, "Free aborted ranges"`}
		if total >= state.MaxTxnRanges {
			f.Status = StatusFail
		}
		found = append(found, f)
	}
	return found
}
