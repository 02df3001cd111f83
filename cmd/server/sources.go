package server

import (
	"log/slog"

	"leat/codecs/registry"
	"leat/connectors/sources/kafka"
	"leat/internal/memory"
	"leat/queries/node/supervisor"
	"leat/queries/source"
)

// wireSources creates the manager of the sources. The manager of the queries has to exist.
func (e *runningNode) wireSources(c Settings, subjects *registry.Registry, logger *slog.Logger) {
	own, kinds := e.node.Forwarding, c.Machine.Databases
	if kinds == nil {
		kinds = c.outside.SourceKinds(kafka.Cluster{
			Topics: own.Topics, Storage: own.Storage, Registry: subjects, Tiers: e.tiersNewTopics,
		})
	}
	e.sources = source.NewManager(source.Config{
		Node:     supervisor.Node{Leaders: e.node.Leaders, Clock: e.clock, Logger: logger},
		NodeName: c.NodeID, Topics: own.Topics, Docs: own.Documents, Stores: e.stores,
		Kinds: kinds, Memory: e.memory.Pool(memory.QueryBuffers),
		Readers:        e.manager.Dependencies.TopicReaders,
		CheckDeletion:  e.manager.Changes.CheckTopicDeletion,
		Unread:         e.manager.Replays.Unread,
		MaxRecordBytes: c.Limits.WithDefaults().RecordBytes,
	})
	e.node.GuardMirrors(kafka.NewGuard(e.sources.Host))
}
