// Package connectors lists the kinds of targets that sinks write to.
package connectors

import (
	"cmp"

	"leat/connectors/sinks/files"
	"leat/connectors/sinks/postgres"
	"leat/connectors/sinks/webhook"
	"leat/queries/sink"
	"leat/queries/sink/kv"
	"leat/queries/sink/topic"
)

// Outside has the systems outside of the cluster that the settings of a node allow. A field that is nil allows none.
type Outside struct {
	Webhooks *webhook.Receivers
	Postgres *postgres.Databases
	Files    *files.Places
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
	}
}

// SinkKinds returns all kinds of sinks, with drivers that reach no other system. It is for callers that only check
// specs, such as a run over files.
func SinkKinds() sink.Kinds { return Outside{}.SinkKinds() }
