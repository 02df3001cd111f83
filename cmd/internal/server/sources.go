package server

import (
	"log/slog"

	"leat/connectors/sources/postgres"
	"leat/queries/engine/supervisor"
	"leat/queries/source"
)

// wireSources creates the manager of the sources. The manager of the queries has to exist.
func (e *runningNode) wireSources(c Settings, logger *slog.Logger) {
	own, databases := e.node.Forwarding, c.outside.Postgres
	e.sources = source.NewManager(source.Config{
		Node:     supervisor.Node{Leaders: e.node.Leaders, Clock: WallClock{}, Logger: logger},
		NodeName: c.NodeID, Topics: own.Topics, Docs: own.Documents, Stores: e.stores,
		Kinds:   []source.Kind{postgres.New(postgres.Config{Connect: databases.Config, Names: databases.Names()})},
		Readers: e.manager.TopicReaders, Upgraded: own.Topics.ReadsKeyedLogs, After04: own.Topics.After04,
		MaxRecordBytes: c.Limits.WithDefaults().RecordBytes,
	})
}
