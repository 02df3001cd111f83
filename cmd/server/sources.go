package server

import (
	"log/slog"

	"leat/internal/memory"
	"leat/queries/engine/supervisor"
	"leat/queries/source"
)

// wireSources creates the manager of the sources. The manager of the queries has to exist.
func (e *runningNode) wireSources(c Settings, logger *slog.Logger) {
	own, kinds := e.node.Forwarding, c.Machine.Databases
	if kinds == nil {
		kinds = c.outside.SourceKinds()
	}
	e.sources = source.NewManager(source.Config{
		Node:     supervisor.Node{Leaders: e.node.Leaders, Clock: c.Machine.Clock, Logger: logger},
		NodeName: c.NodeID, Topics: own.Topics, Docs: own.Documents, Stores: e.stores,
		Kinds: kinds, Memory: e.memory.Pool(memory.QueryBuffers),
		Readers:        e.manager.TopicReaders,
		MaxRecordBytes: c.Limits.WithDefaults().RecordBytes,
	})
}
