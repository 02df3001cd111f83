// Package connectors lists the kinds of sinks and of sources. The packages below it read and write other systems. They
// implement the interfaces of queries/sink and queries/source, and the node's wiring passes them to the managers there.
package connectors

import (
	"cmp"

	"leat/codecs/formats"
	"leat/connectors/kafkaconn"
	"leat/connectors/sinks/files"
	"leat/connectors/sinks/kafka"
	"leat/connectors/sinks/postgres"
	"leat/connectors/sinks/webhook"
	"leat/connectors/sources/cdc"
	kafkasource "leat/connectors/sources/kafka"
	pgsource "leat/connectors/sources/postgres"
	"leat/queries/sink"
	"leat/queries/sink/kv"
	"leat/queries/sink/topic"
	"leat/queries/source"
)

// Outside has the systems outside of the cluster that the settings of a node allow. A field that is nil allows none.
type Outside struct {
	Webhooks *webhook.Receivers
	Postgres *postgres.Databases // for sinks and sources
	Files    *files.Places
	Kafka    *kafkaconn.Connections // for sinks and sources
	// Schemas is the registry of this cluster, from which sinks to Kafka copy the schemas of keys.
	Schemas formats.Schemas
}

// SinkKinds returns all kinds of sinks, with drivers that reach these systems. Messages and completion list the kinds
// in this order.
func (o Outside) SinkKinds() sink.Kinds {
	return sink.Kinds{
		topic.Kind,
		kv.Kind.With(kv.Driver{}),
		webhook.Kind.With(cmp.Or(o.Webhooks, &webhook.Receivers{})),
		postgres.Kind.With(o.Postgres),
		files.Kind.With(o.Files),
		kafka.Kind.With(kafka.Driver{Connections: o.Kafka, Schemas: o.Schemas}),
	}
}

// SourceKinds returns all kinds of sources, which read these systems. A kind has state, so a node calls this once.
func (o Outside) SourceKinds(cluster kafkasource.Cluster) []source.Kind {
	return []source.Kind{
		cdc.NewKind(pgsource.New(pgsource.Config{Connect: o.Postgres.Config, Names: o.Postgres.Names()})),
		kafkasource.NewKind(o.Kafka, cluster),
	}
}

// SinkKinds returns all kinds of sinks, with drivers that reach no other system. It is for callers that only check
// specs, such as a run over files.
func SinkKinds() sink.Kinds { return Outside{}.SinkKinds() }
