package bus

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/tick"
)

// CodeMoving is the code of a call that was refused because a partition, namespace or query is moving to another shard.
const CodeMoving = "partition_moving"

// IsMoving reports whether an error has CodeMoving. The call had no effect.
func IsMoving(err error) bool {
	if err == nil {
		return false
	}
	return fault.CodeOf(err) == CodeMoving
}

// movingEvery is the pause between two attempts of RetryMoving.
const movingEvery = 5 * time.Millisecond

// RetryMoving calls try until its error is not IsMoving, or until ctx ends. try has to look up the shard each time.
func RetryMoving[T any](ctx context.Context, try func() (T, error)) (T, error) {
	for {
		result, err := try()
		if !IsMoving(err) {
			return result, err
		}
		if tick.Sleep(ctx, movingEvery) != nil {
			return result, err
		}
	}
}

// Reassign changes the shard of internal topics in the topic table, after they have been copied to the new one.
type Reassign struct {
	Topics []string
	To     uint64
}

// Arriving describes what is moving to a new shard.
type Arriving struct {
	Partitions  int // that have yet to arrive; likewise Queries, Sources and Slots
	Queries     int
	Sources     int // each with all of its topics
	Slots       int // groups of namespaces
	Bytes       int64
	CopiedBytes int64
}

// The prefixes of the keys of documents that are kept in the shard of a partition, and move with it. TOPIC is the ID of
// its topic.
const (
	AssignedPrefix = "assigned/" // TOPIC/GROUP, with partition 0
	MemberPrefix   = "member/"   // TOPIC/GROUP/MEMBER, with partition 0
	OwnerPrefix    = "owner/"    // TOPIC/PARTITION/GROUP
	QueuePrefix    = "queue/"    // TOPIC/PARTITION/GROUP
	RetriedPrefix  = "retried/"  // DEAD-TOPIC/DEAD-PARTITION/PARTITION; it is written together with records
	// GenerationPrefix is followed by GROUP. Every data shard has such a document.
	GenerationPrefix = "generation/"
	// PositionPrefix is followed by QUERY/LOG for the position of a sink in the partitions that were created in the
	// shard, and by OwnPosition for that in a partition that has moved. Both are written together with records.
	PositionPrefix = "sink-position/"
)

// OwnPosition returns the key suffix of a sink's position in a partition that has moved.
func OwnPosition(topic uint64, partition int32) string {
	return "/" + strconv.FormatUint(topic, 10) + "/" + strconv.Itoa(int(partition))
}

// PartitionOfDoc returns the partition of a document about the members or the queue of a group, of a MirrorKey, or
// of zones.
func PartitionOfDoc(key string) (topic uint64, partition int32, ok bool) {
	at := strings.IndexByte(key, '/') + 1
	kind := key[:at]
	if kind != AssignedPrefix && kind != MemberPrefix && kind != OwnerPrefix && kind != QueuePrefix &&
		kind != MirrorPrefix && kind != ZonesPrefix {
		return 0, 0, false
	}
	first, rest, _ := strings.Cut(key[at:], "/")
	topic, err := strconv.ParseUint(first, 10, 64)
	if err != nil || kind == AssignedPrefix || kind == MemberPrefix {
		return topic, 0, err == nil
	}
	second, _, _ := strings.Cut(rest, "/")
	number, err := strconv.ParseInt(second, 10, 32)
	return topic, int32(number), err == nil
}

// ProgressPrefix begins the keys of the documents with the progress of sinks. Such a document is in the shard of its
// query, unless the sink is a namespace.
const ProgressPrefix = "sink/"

// NamespaceOfProgress returns the namespace in whose shard a document with the progress of a sink is kept.
func NamespaceOfProgress(d Doc) (namespace string, ok bool) {
	rest, ok := bytes.CutPrefix(d.Value, []byte(`{"kv":"`))
	name, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(name), ok && strings.HasPrefix(d.Key, ProgressPrefix)
}
