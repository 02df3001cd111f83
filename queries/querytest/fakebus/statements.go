package fakebus

import (
	"context"

	"leat/log/bus"
)

// StatementLog implements statements.Log.
type StatementLog struct{ *Sinks }

// SQL returns the log to which statements write.
func (b *Bus) SQL() StatementLog { return StatementLog{b.Sinks()} }

// Topic implements statements.Log.
func (l StatementLog) Topic(name string) (bus.Topic, bool) { return l.bus.Topic(name) }

// Append implements statements.Log. It takes the first partition if any will do.
func (l StatementLog) Append(_ context.Context, a bus.Append) (bus.Appended, error) {
	if a.Partition == bus.AnyPartition {
		a.Partition = 0
	}
	return bus.Appended{Partition: a.Partition, Count: a.Block.Count}, l.bus.AppendBlock(a.Topic, a.Partition, a.Block)
}
