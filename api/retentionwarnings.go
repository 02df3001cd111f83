package api

import (
	"fmt"

	"leat/api/node"
	"leat/api/transport"
	"leat/internal/howto"
	"leat/log/bus"
)

// retentionWarnings returns a warning for each limit that goes on deleting records of a topic or partition, although
// the request that has just changed its policy does not name it. The change has succeeded, so a policy that cannot be
// read is left out.
func retentionWarnings(n *node.Node, topic string, partition int32, request *transport.Object) (warnings []string) {
	policy, err := n.PartitionRetention(topic, partition)
	t, _ := n.Topic(topic)
	if err != nil || t.Owned || !policy.Cleanup.Deletes() {
		return nil
	}
	const stays = `the limit "%s":%d, which was set earlier for this topic or for all topics, still deletes records: ` +
		"to keep them, repeat the change with %s"
	if policy.TTLMs > 0 && !request.Has("ttl_ms") {
		warnings = append(warnings, fmt.Sprintf(stays, "ttl_ms", policy.TTLMs, howto.NoTTL))
	}
	if policy.MaxBytes > 0 && !request.Has("max_bytes") {
		warnings = append(warnings, fmt.Sprintf(stays, "max_bytes", policy.MaxBytes, howto.NoMaxBytes))
	}
	if partition != bus.AnyPartition {
		return warnings
	}
	var limited []int32
	for p := range t.Partitions {
		own, err := n.PartitionRetention(topic, p)
		if err == nil && (isStricter(own.TTLMs, policy.TTLMs) || isStricter(own.MaxBytes, policy.MaxBytes)) {
			limited = append(limited, p)
		}
	}
	if limited != nil {
		warnings = append(warnings, fmt.Sprintf("the partitions %v have lower limits of their own, which still delete "+
			"records: %s removes the limits of the first of them",
			limited, howto.InheritLimits.For(topic, fmt.Sprint(limited[0]))))
	}
	return warnings
}

// isStricter reports whether a limit keeps fewer records than another one. 0 means no limit.
func isStricter(limit, other int64) bool { return limit > 0 && (other == 0 || limit < other) }
