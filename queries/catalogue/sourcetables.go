package catalogue

import (
	"context"
	"fmt"

	"leat/codecs"
	"leat/queries/engine"
	"leat/queries/source/store"
	"leat/queries/spec"
)

// SourceTables implements spec.SourceTables with what the sources say about their tables now.
type SourceTables struct {
	Topics engine.Topics
	Docs   store.DocReader
	// Fresh is the context in which a lookup waits until this node has all acknowledged changes; nil = it does not wait.
	Fresh context.Context
}

// SourceTable implements spec.SourceTables.
func (s SourceTables) SourceTable(name string) (*spec.SourceTable, error) {
	topic, ok := s.Topics.Topic(name)
	if !ok || !topic.Owned {
		return nil, nil
	}
	var t store.Table
	at, err := s.Topics.Partition(name, 0)
	if err == nil && s.Fresh != nil {
		err = s.Topics.Barrier(s.Fresh, at.Shard)
	}
	if err == nil {
		t, _, err = store.LoadTable(s.Docs, at.Shard, topic)
	}
	if err != nil {
		return nil, fmt.Errorf("look up the columns of topic %q: %w", name, err)
	}
	if len(t.Columns) == 0 { // the source has yet to describe it
		return nil, nil
	}
	row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
	padded := map[string]int{}
	for _, c := range t.Columns {
		row.Fields = append(row.Fields, codecs.TypeField{Name: c.Name, Type: columnType(c)})
		if c.Width > 0 {
			padded[c.Name] = c.Width
		}
	}
	return &spec.SourceTable{Topic: name, Name: t.Name, Key: t.Key, Row: row.Stored(), Padded: padded}, nil
}

// columnType returns the type that a column has in queries. Any column may be null, because constraints can be dropped.
// The type omits the strings that stand for NaN and the like, as that of a column in Debezium's envelope does.
func columnType(c store.Column) *codecs.Type {
	null := codecs.Kinds(codecs.Null)
	t := &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: map[store.Meaning]codecs.Logical{
		store.LocalTimestamp: codecs.LogicalLocalTimestamp, store.Time: codecs.LogicalTime,
		store.ZonedTime: codecs.LogicalZonedTime, store.Interval: codecs.LogicalInterval, store.UUID: codecs.LogicalUUID,
	}[c.Meaning]}
	switch c.Type {
	case store.Bool:
		t.Kinds = codecs.Kinds(codecs.Bool)
	case store.Int:
		t.Kinds = codecs.Kinds(codecs.Int)
	case store.Float:
		t.Kinds = codecs.Kinds(codecs.Float)
	case store.Decimal:
		t.Kinds, t.Precision, t.Scale = codecs.Kinds(codecs.Decimal), c.Precision, c.Scale
	case store.Bytes:
		t.Kinds = codecs.Kinds(codecs.Bytes)
	case store.Date:
		t.Logical = codecs.LogicalDate
	case store.Timestamp:
		if c.Meaning != store.LocalTimestamp {
			t.Logical = codecs.LogicalTimestamp
		}
	case store.JSON:
		t.Kinds, t.Logical = codecs.AnyKind, codecs.LogicalJSON
	}
	if t.Kinds |= null; c.Array {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Array) | null, Items: t}
	}
	return t
}
