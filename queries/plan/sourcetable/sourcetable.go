// Package sourcetable converts the description that a source stores for a table to the one that plans are made with.
package sourcetable

import (
	"leat/codecs"
	"leat/queries/source/store"
	"leat/queries/spec"
)

// Describe returns the key and the types that a table of a source has in queries; nil if they are not known yet.
func Describe(topic string, t *store.Table) *spec.SourceTable {
	if len(t.Columns) == 0 { // the source has yet to describe it
		return nil
	}
	row, declared := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}, map[string]string{}
	for _, c := range t.Columns {
		of := columnType(c)
		of.Width, declared[c.Name] = c.Width, c.Declared
		row.Fields = append(row.Fields, codecs.TypeField{Name: c.Name, Type: of})
	}
	d := &spec.SourceTable{
		Topic: topic, Name: t.Name, Key: t.Key, Row: row, NewNames: t.NewNames, Declared: declared,
		SchemaVersion: t.SchemaVersion,
	}
	for _, c := range t.LabelChanges {
		d.LabelChanges = append(d.LabelChanges, spec.LabelChange(c))
	}
	return d
}

// columnType returns the type that a column has in queries. Any column may be null, because constraints can be dropped.
// The type omits the strings that stand for NaN and the like, as that of a column in Debezium's envelope does.
func columnType(c store.Column) *codecs.Type {
	null := codecs.Kinds(codecs.Null)
	t := &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: map[store.Meaning]codecs.Logical{
		store.LocalTimestamp: codecs.LogicalLocalTimestamp, store.Time: codecs.LogicalTime,
		store.ZonedTime: codecs.LogicalZonedTime, store.Interval: codecs.LogicalInterval,
		store.UUID: codecs.LogicalUUID,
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
	t.Kinds |= null
	if c.Array {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Array) | null, Items: t}
	}
	return t
}
