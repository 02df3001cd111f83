package kafka

import (
	"context"
	"fmt"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/connectors/kafkaconn"
	"leat/queries/sink"
)

// keyIDs replaces the schema IDs of Leat's registry in kept keys with those of Kafka's. Only the IDs in the key
// subjects of the input count, because a binary key may look like a frame. A nil *keyIDs changes no key.
type keyIDs struct {
	local   formats.Schemas
	remote  *kafkaconn.Registry
	inputs  []string // topics
	subject string   // in the remote registry

	schemas    map[uint32]*registry.Schema // of the inputs' keys, by local ID; nil if they have to be loaded
	translated map[uint32]uint32
	references map[registry.Reference]registry.Reference // remote by local
	buf        []byte
}

func newKeyIDs(s *sink.Sink, local formats.Schemas, remote *kafkaconn.Registry) *keyIDs {
	if s.KeptKey == sink.NoKeptKey || remote == nil {
		return nil
	}
	return &keyIDs{
		local: local, remote: remote, inputs: s.KeyTopics, subject: s.Format.Topic + "-key",
		translated: map[uint32]uint32{}, references: map[registry.Reference]registry.Reference{},
	}
}

// expire is called before the keys of newer rows, which may have newer schemas.
func (k *keyIDs) expire() {
	if k != nil {
		k.schemas = nil
	}
}

// translate returns the key for Kafka, which is valid until the next call. It registers a schema on first use.
func (k *keyIDs) translate(ctx context.Context, key []byte) ([]byte, error) {
	if k == nil {
		return key, nil
	}
	id, body, framed := codecs.CutConfluent(key)
	if !framed || id == 0 {
		return key, nil
	}
	if _, known := k.translated[id]; !known {
		if err := k.load(ctx); err != nil || k.schemas[id] == nil {
			return key, err
		}
		version, err := k.register(ctx, k.subject, k.schemas[id])
		if err != nil {
			return nil, fmt.Errorf("register the schema of a kept key under %q: %w", k.subject, err)
		}
		k.translated[id] = uint32(version.Schema.ID)
	}
	k.buf = append(codecs.AppendConfluent(k.buf[:0], k.translated[id]), body...)
	return k.buf, nil
}

func (k *keyIDs) load(ctx context.Context) error {
	if k.schemas != nil {
		return nil
	}
	if _, err := k.local.LastID(ctx); err != nil { // it waits until this node has all schemas
		return err
	}
	schemas := map[uint32]*registry.Schema{}
	for _, topic := range k.inputs {
		versions, err := k.local.Every(topic + "-key")
		if err != nil {
			return err
		}
		for _, v := range versions {
			schemas[uint32(v.Schema.ID)] = v.Schema
		}
	}
	k.schemas = schemas
	return nil
}

// register copies a schema after its references. Their subjects begin with that of the keys, so that the sink never
// adds a version to a subject of another topic.
func (k *keyIDs) register(ctx context.Context, subject string, s *registry.Schema) (registry.Version, error) {
	draft := registry.Draft{Type: s.Type, Text: s.Text}
	for _, local := range s.References {
		if _, known := k.references[local]; !known {
			v, err := k.local.At(local.Subject, local.Version)
			if err == nil {
				v, err = k.register(ctx, k.subject+"."+codecs.FieldName(local.Name), v.Schema)
			}
			if err != nil {
				return v, err
			}
			k.references[local] = registry.Reference{Name: local.Name, Subject: v.Subject, Version: v.Number}
		}
		draft.References = append(draft.References, k.references[local])
	}
	return k.remote.Register(ctx, subject, draft)
}
