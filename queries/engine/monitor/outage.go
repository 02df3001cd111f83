package monitor

import (
	"maps"
	"slices"
	"time"

	"leat/log/bus"
)

// StaleByOutage describes the oldest outage of a shard that an answer depends on. It returns nil if there is none.
// dependsOn is not called if the disk hangs, because that affects all shards and may block any lookup.
func StaleByOutage(
	outages map[uint64]bus.Serving, age func(time.Time) time.Duration, dependsOn func(shard uint64) bool,
) (oldest *Stale) {
	if len(outages) == 0 {
		return nil
	}
	for _, shard := range slices.Sorted(maps.Keys(outages)) {
		o := outages[shard]
		if oldest != nil && oldest.AsOfMs <= o.Since.UnixMilli() || o.Reason != bus.DiskHangs && !dependsOn(shard) {
			continue
		}
		advice := "use another node until this one is ready again"
		if o.Reason == bus.NoLeader {
			advice = checkCluster
		}
		oldest = &Stale{
			AsOfMs: o.Since.UnixMilli(), AgeMs: age(o.Since).Milliseconds(),
			Wait: Wait{string(o.Reason), o.Describe(shard), advice},
		}
	}
	return oldest
}
