package sample

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/spec"
)

// Reader reads samples from topics.
type Reader struct {
	topics  bus.TopicReader
	records output.Reader // nil if there are none
	memory  memory.Meter
}

// Limits of the sample of one source.
const (
	MaxRecords = 100
	maxBytes   = 256 << 10 // maximum bytes read from one partition
)

// Last returns the last records of a topic, without those that cannot be read. It returns fewer if they are large,
// or if memory is short.
func (n Reader) Last(topic string) [][]byte {
	start, err := n.LastRecords(topic, MaxRecords)
	if err != nil {
		return nil
	}
	c := collection{Reader: n, topic: topic}
	for p, from := range start {
		if c.full || len(c.taken) == MaxRecords {
			break
		}
		c.read(p, from, maxBytes, MaxRecords-len(c.taken))
	}
	return c.values()
}

// LastRecords returns the offsets from which to read the last records of a topic, the same number from each partition
// if possible.
func (n Reader) LastRecords(name string, records int64) (map[int32]log.Offset, error) {
	topic, ok := n.topics.Topic(name)
	if !ok {
		return nil, fault.New(fault.NotFound, spec.CodeUnknownTopic, "source topic %q does not exist", name)
	}
	partitions := make([]bus.Partition, topic.Partitions)
	for i := range partitions {
		var err error
		if partitions[i], err = n.topics.Partition(name, int32(i)); err != nil {
			return nil, fmt.Errorf("look at %s/%d: %w", name, i, err)
		}
	}
	held := func(p bus.Partition) int64 { return int64(p.Next-p.First) - p.Hidden }
	slices.SortStableFunc(partitions, func(a, b bus.Partition) int { return cmp.Compare(held(a), held(b)) })
	start := make(map[int32]log.Offset, len(partitions))
	for i, p := range partitions { // partitions with few records leave their share to the others
		take := min(held(p), records/int64(len(partitions)-i))
		records -= take
		from, err := output.StartOfLast(n.records, name, p, p.Next, take)
		if err != nil {
			return nil, fmt.Errorf("read %s/%d: %w", name, p.Partition, err)
		}
		start[p.Partition] = from
		if take == held(p) { // only hidden records are before it
			start[p.Partition] = p.First
		}
	}
	return start, nil
}

// Newest returns about so many of the last records of a topic, the same number from each partition. It returns fewer if
// they are large.
func (n Reader) Newest(name string, records int) [][]byte {
	topic, _ := n.topics.Topic(name)
	values, _ := n.newestValues(name, log.Offset(max(records/int(max(topic.Partitions, 1)), 10)))
	return values
}

// newestValues returns up to so many of the last records of each partition, in the order of their append times. all
// means that there are no others, or that no more can be read.
func (n Reader) newestValues(name string, each log.Offset) (values [][]byte, all bool) {
	topic, _ := n.topics.Topic(name)
	c := collection{Reader: n, topic: name, expected: max(1, int(each)*int(topic.Partitions))}
	all = true
	for p := int32(0); p < topic.Partitions && !c.full; p++ {
		part, err := n.topics.Partition(name, p)
		if err != nil {
			continue
		}
		from, err := output.StartOfLast(n.records, name, part, part.Next, int64(each))
		if err != nil {
			continue
		}
		all = all && from == part.First
		for before := log.Offset(-1); before < from && from < part.Next && !c.full; {
			before, from = from, c.read(p, from, maxBytes, maxSampleRecords)
		}
	}
	slices.SortStableFunc(c.taken, func(a, b log.Record) int { return cmp.Compare(a.TimeMs, b.TimeMs) })
	return c.values(), all || c.full
}

// Outer returns some of the first records and the last one of each partition, without those that cannot be read. It
// leaves out partitions if the records are large, or if memory is short.
func (n Reader) Outer(name string) []log.Record {
	const first = 8
	topic, _ := n.topics.Topic(name)
	c := collection{Reader: n, topic: name}
	for p := int32(0); p < topic.Partitions && !c.full; p++ {
		part, err := n.topics.Partition(name, p)
		if err != nil || part.Next == part.First {
			continue
		}
		last, err := output.StartOfLast(n.records, name, part, part.Next, 1)
		if err != nil {
			continue
		}
		c.read(p, part.First, 1, first)
		c.read(p, last, 1, first)
	}
	return c.taken
}

// InOrder yields records of each partition in the order of their offsets: the first ones and, with withLast, the last
// ones. All of them would be read by a query that begins now at start. It does not wait for the object store.
func (n Reader) InOrder(name string, start spec.Start, withLast bool) iter.Seq2[int32, []log.Record] {
	const records = 2000 // at each end of the topic
	return func(yield func(int32, []log.Record) bool) {
		topic, _ := n.topics.Topic(name)
		for p := int32(0); p < topic.Partitions && start.Kind != spec.StartLatest; p++ {
			part, err := n.topics.Partition(name, p)
			if err != nil || part.Next == part.First {
				continue
			}
			c, each := collection{Reader: n, topic: name}, max(records/int(topic.Partitions), 20)
			next := max(part.First, start.Offsets[p])
			if !withLast && (start.Kind == spec.StartTimestamp || next < part.Local) {
				continue // its first records are not at hand
			}
			part.First, next = max(part.First, part.Local), max(next, part.Local)
			next = c.readUpTo(p, next, part.Next, each)
			if last, err := output.StartOfLast(n.records, name, part, part.Next, int64(each)); err == nil && withLast {
				c.readUpTo(p, max(next, last), part.Next, each)
			}
			isSkipped := func(r log.Record) bool {
				return start.Kind == spec.StartTimestamp && min(r.TimeMs, r.TimestampMs()) < start.Timestamp
			}
			if !yield(p, slices.DeleteFunc(c.taken, isSkipped)) {
				return
			}
		}
	}
}

// Kept are the records that a partition still has.
type Kept struct {
	output.Reader
	Topic string
	At    bus.Partition
	// Mirrored means that Kafka's timestamps take the place of the append times.
	Mirrored bool
}

func (k Kept) timeAt(offset log.Offset) (ms int64, ok bool) {
	r, ok := output.RecordAt(k, k.Topic, k.At.Partition, offset)
	if k.Mirrored {
		return r.TimestampMs(), ok
	}
	return r.TimeMs, ok
}

// Span reports whether they were appended over at least so many ms.
func (k Kept) Span(ms int64) bool {
	first, ok := k.timeAt(k.At.First)
	from, err := output.StartOfLast(k, k.Topic, k.At, k.At.Next, 1)
	last, _ := k.timeAt(from)
	return err == nil && ok && last-first >= ms
}

// BeginBefore reports whether some of them are before a start.
func (k Kept) BeginBefore(start spec.Start) bool {
	switch start.Kind {
	case spec.StartLatest:
		return int64(k.At.Next-k.At.First) > k.At.Hidden
	case spec.StartOffset:
		return start.Offsets[k.At.Partition] > k.At.First
	case spec.StartTimestamp:
		first, ok := k.timeAt(k.At.First)
		return ok && first < start.Timestamp
	}
	return false
}
