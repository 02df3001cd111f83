package monitor

import (
	"fmt"
	"time"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/spec"
)

// GapWait describes a gap that has held "max_delay" or now() in a topic for long. Like OldestHold, it stops at a
// partition that cannot be read.
func GapWait(topics bus.TopicReader, name string, now time.Time) (w Wait, found bool) {
	topic, _ := topics.Topic(name)
	for p := range topic.Partitions {
		gaps, err := topics.Gaps(name, p)
		if err != nil {
			break
		}
		if gap, ok := gaps.At(now.UnixMilli()); ok && now.Sub(time.UnixMilli(gap.FromMs)) >= holdReportedAfter {
			return Wait{
				Reason: waitPartition,
				Message: fmt.Sprintf("event time has stood still since %s, because partition %d of topic %q "+
					"has refused writes for lack of disk space, memory or a leader",
					spec.InstantText(gap.FromMs), p, name),
				Advice: howto.ShowCluster + " shows full disks and nodes that are down; the query continues by itself " +
					"about a minute after writes are accepted again",
			}, true
		}
	}
	return w, false
}
