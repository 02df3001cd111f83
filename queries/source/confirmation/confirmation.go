// Package confirmation records when a broker has confirmed that a mirrored partition has all its records. Without these
// confirmations, queries could not distinguish an idle partition from an outage of Kafka.
//
// Each shard has documents for its own partitions. Their keys begin with bus.SourcePrefix:
//
//	confirmed/ID  the partitions of the topic with that ID; it does not change while they are all silent
//	heartbeat     by topic, the time up to which its silent partitions are confirmed
//
// Each document states a fact about the past, so an outdated or missing one delays queries, but never makes them wrong.
// Times are in ms, by the clock of the node that copies the partition.
package confirmation

import (
	"strconv"

	"leat/log"
	"leat/log/bus"
)

// Partition is the last confirmation of a partition. The zero value means that there has been none.
type Partition struct {
	// End is an offset of the mirror. All records that were committed in the broker at AtMs are before it.
	End  log.Offset `json:"end,omitempty"`
	AtMs int64      `json:"at_ms,omitempty"`
	// SinceMs is when the current period of silence began: since then, all confirmations have had the same End. It is 0
	// after an interruption, and while a transaction is open in the broker.
	SinceMs int64 `json:"since_ms,omitempty"`
	// EarlierMs is the total length of the earlier periods of silence with the same End.
	EarlierMs int64 `json:"earlier_ms,omitempty"`
	// CurrentMs is the time since which the partition has been confirmed without interruption, whether or not End has
	// changed. It is 0 after an interruption.
	CurrentMs int64 `json:"current_ms,omitempty"`
}

// recoveryMs is how long producers get after an interruption to send what they have buffered.
const recoveryMs = 30_000

// SilentMs returns for how long the broker has confirmed that there is no record after End.
func (p Partition) SilentMs() int64 { return p.EarlierMs + p.seriesMs() }

// UntilIdleMs returns how much longer the partition must be silent to count as idle after timeoutMs; 0 or less if it is
// idle. After an interruption, it must be silent again for timeoutMs or recoveryMs, whichever is shorter.
func (p Partition) UntilIdleMs(timeoutMs int64) int64 {
	return max(timeoutMs-p.SilentMs(), min(timeoutMs, recoveryMs)-p.seriesMs())
}

func (p Partition) seriesMs() int64 {
	if p.SinceMs == 0 {
		return 0
	}
	return p.AtMs - p.SinceMs
}

// IsSettled reports whether the partition has a recent confirmation, and its last interruption is too long ago to delay
// an idle timeout of timeoutMs.
func (p Partition) IsSettled(nowMs, timeoutMs int64) bool {
	return p.CurrentMs != 0 && nowMs-p.AtMs <= maxGapMs && p.AtMs-p.CurrentMs >= min(timeoutMs, recoveryMs)+2*maxGapMs
}

func (p *Partition) endSilence() { p.EarlierMs, p.SinceMs = p.SilentMs(), 0 }

func (p *Partition) interrupt() {
	p.endSilence()
	p.CurrentMs = 0
}

// Topic has the confirmations of a topic by partition. It may lack the last partitions.
type Topic []Partition

// Partition returns the confirmation of partition p, or the zero value if t has none.
func (t Topic) Partition(p int32) Partition {
	if int(p) >= len(t) {
		return Partition{}
	}
	return t[p]
}

// heartbeat maps the ID of a topic to the lowest AtMs of its silent partitions, which are those with a SinceMs.
type heartbeat map[uint64]int64

func heartbeatKey(source string) string { return bus.SourcePrefix(source) + "heartbeat" }

func topicKey(source string, topic uint64) string {
	return bus.SourcePrefix(source) + "confirmed/" + strconv.FormatUint(topic, 10)
}

// Load returns the confirmations of the partitions that a topic has in a shard. It works on any node.
func Load(docs bus.DocReader, shard uint64, source string, topic uint64) (Topic, error) {
	// Read the heartbeat first. If it were read after the topic, it could wrongly extend the silence of a partition that
	// has received records between the two reads.
	beat, _, err := bus.LoadDoc[heartbeat](docs, shard, heartbeatKey(source))
	if err != nil {
		return nil, err
	}
	return loadTopic(docs, shard, topicKey(source, topic), beat[topic])
}

func loadTopic(docs bus.DocReader, shard uint64, key string, heartbeatMs int64) (Topic, error) {
	t, _, err := bus.LoadDoc[Topic](docs, shard, key)
	for i := range t {
		if t[i].SinceMs != 0 {
			t[i].AtMs = max(t[i].AtMs, heartbeatMs)
		}
	}
	return t, err
}
