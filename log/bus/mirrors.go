package bus

import "strconv"

// A mirrored topic is the copy that a source keeps of a topic in another system. Only transactions of the source append
// to it, and the source sets its partitions and its retention. Unlike an owned topic, it has no cut, and its partitions
// are placed and moved like those of any other topic.

// MirrorPrefix begins the keys of MirrorKey.
const MirrorPrefix = "mirror/"

// MirrorKey returns the key of the document with the position up to which a mirrored partition has been copied. The
// document is in the shard of the partition and moves with it. A transaction that appends records has to write it.
func MirrorKey(topic uint64, partition int32) string {
	return MirrorPrefix + strconv.FormatUint(topic, 10) + "/" + strconv.Itoa(int(partition)) + "/position"
}

// The rules for mirrored topics.
const (
	NoMirrorWriters  OwnedRule = "nothing else may write to it. Write to the original topic, or use another one"
	NoMirrorDeletion OwnedRule = "it cannot be deleted by itself. Remove it from the source, or delete the source"
	MirrorPartitions OwnedRule = "it has the partitions of the original topic. Add partitions there"
	MirrorRetention  OwnedRule = `it has the retention of the original topic. Set "ttl_ms" or "max_bytes" in the source`
)
