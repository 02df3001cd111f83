package sourcebind

import (
	"leat/dataflow"
	"leat/log/bus"
)

// Gaps returns the spans of log time in which "max_delay" holds the watermark of a partition: the outages of its shard,
// and all time before "live_from". That gap begins at MinTime, so no record in it is late.
func (s *Source) Gaps(topics bus.TopicReader, partition int32) (bus.Gaps, error) {
	outages, err := topics.Gaps(s.Topic, partition)
	if err != nil || s.LiveFrom == 0 {
		return outages, err
	}
	history := bus.Gap{FromMs: int64(dataflow.MinTime), UntilMs: s.LiveFrom}
	for ; len(outages) > 0 && outages[0].FromMs < s.LiveFrom; outages = outages[1:] {
		history.UntilMs = max(s.LiveFrom, outages[0].UntilMs) // an outage may have delayed the end of the history
	}
	return append(bus.Gaps{history}, outages...), nil
}
