package node

import (
	"cmp"
	"time"

	"leat/api/transport"
	"leat/cluster/kv"
)

// The number of entries in a page of a list: without the parameter limit, and at most.
const (
	DefaultPage = 100
	MaxPage     = 1000
)

// Limits bound the resources that one client can use. A zero field means its default.
type Limits struct {
	transport.Limits

	RecordBytes       int           // key, headers and value of one record, 1 MiB
	ResponseBytes     int           // a consume response ends after the message that reaches this size, 16 MiB
	DocumentBytes     int64         // memory of the documents of one shard, 1 GiB
	Partitions        int           // of a topic, 256
	DefaultPartitions int           // of a topic that is created without a partition count, 8
	LongPoll          time.Duration // longest wait_ms and timeout_ms, 30 s
}

// WithDefaults returns the limits with defaults for the fields that are not set.
func (l Limits) WithDefaults() Limits {
	l.Limits = l.Limits.WithDefaults()
	l.RecordBytes = cmp.Or(l.RecordBytes, 1<<20)
	l.ResponseBytes = cmp.Or(l.ResponseBytes, 16<<20)
	l.DocumentBytes = cmp.Or(l.DocumentBytes, 1<<30)
	l.Partitions = cmp.Or(l.Partitions, 256)
	l.DefaultPartitions = cmp.Or(l.DefaultPartitions, min(8, l.Partitions))
	l.LongPoll = cmp.Or(l.LongPoll, 30*time.Second)
	return l
}

// KV returns the limits of keys and values.
func (l Limits) KV() kv.Limits {
	return kv.Limits{ValueBytes: l.RecordBytes, DocumentBytes: l.DocumentBytes, Wait: l.CallTimeout}
}
