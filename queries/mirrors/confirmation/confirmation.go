// Package confirmation records when a broker has confirmed that a mirrored partition lacks none of its records. A
// mirror gets no records during an outage either, so only these confirmations tell queries that a partition is idle.
//
// Each shard has documents for its own partitions. Their keys begin with bus.SourcePrefix:
//
//	confirmed/ID  the partitions of the topic with that ID; it does not change while they are all silent
//	heartbeat     by topic, the time up to which its silent partitions are confirmed
//
// Each document is a statement about the past, so an outdated or missing one delays queries but never misleads them.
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
	// SinceMs is when the unbroken series of confirmations of End began. It is 0 after an interruption, and while a
	// transaction is open in the broker.
	SinceMs int64 `json:"since_ms,omitempty"`
	// EarlierMs is the total length of the earlier series with the same End.
	EarlierMs int64 `json:"earlier_ms,omitempty"`
	// CurrentMs is when the unbroken series of confirmations of any End began. It is 0 after an interruption.
	CurrentMs int64 `json:"current_ms,omitempty"`
}

// recoveryMs is how long producers get after an interruption to send what they have buffered.
const recoveryMs = 30_000

// SilentMs returns for how long the broker has confirmed that there is no record after End.
func (p Partition) SilentMs() int64 { return p.EarlierMs + p.seriesMs() }

// UntilIdleMs returns how much confirmed silence is missing until the partition is idle; 0 or less if it is. After an
// interruption, the timeout begins again, but for at most recoveryMs.
func (p Partition) UntilIdleMs(timeoutMs int64) int64 {
	return max(timeoutMs-p.SilentMs(), min(timeoutMs, recoveryMs)-p.seriesMs())
}

func (p Partition) seriesMs() int64 {
	if p.SinceMs == 0 {
		return 0
	}
	return p.AtMs - p.SinceMs
}

// IsSettled reports whether the partition is being confirmed, and has been for longer than an interruption can delay an
// idle timeout.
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

// Partition returns the confirmation of any partition.
func (t Topic) Partition(p int32) Partition {
	if int(p) >= len(t) {
		return Partition{}
	}
	return t[p]
}

// heartbeat has, by the ID of a topic, the lowest AtMs of its partitions that have a SinceMs.
type heartbeat map[uint64]int64

func heartbeatKey(source string) string { return bus.SourcePrefix(source) + "heartbeat" }

func topicKey(source string, topic uint64) string {
	return bus.SourcePrefix(source) + "confirmed/" + strconv.FormatUint(topic, 10)
}

// DocReader reads replicated documents. A missing one has version 0. Errors are faults.
type DocReader interface {
	Doc(shard uint64, key string) (bus.Doc, error)
}

// Load returns the confirmations of the partitions that a topic has in a shard. It works on any node.
func Load(docs DocReader, shard uint64, source string, topic uint64) (Topic, error) {
	// The heartbeat comes first: a later one would not cover a partition that has got records in between.
	beat, _, err := load[heartbeat](docs, shard, heartbeatKey(source))
	if err != nil {
		return nil, err
	}
	return loadTopic(docs, shard, topicKey(source, topic), beat[topic])
}

func loadTopic(docs DocReader, shard uint64, key string, heartbeatMs int64) (Topic, error) {
	t, _, err := load[Topic](docs, shard, key)
	for i := range t {
		if t[i].SinceMs != 0 {
			t[i].AtMs = max(t[i].AtMs, heartbeatMs)
		}
	}
	return t, err
}

func load[T any](docs DocReader, shard uint64, key string) (value T, version uint64, _ error) {
	doc, err := docs.Doc(shard, key)
	if err != nil || doc.Version == 0 {
		return value, 0, err
	}
	value, err = bus.DecodeDoc[T](doc)
	return value, doc.Version, err
}
