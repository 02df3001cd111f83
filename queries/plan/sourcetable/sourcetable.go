// Package sourcetable converts the description that a source stores for a table to the one that plans are made with.
package sourcetable

import (
	"cmp"

	"leat/codecs"
	"leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/sql/sqltype"
)

// Describe returns the key and the types that a table of a source has in queries; nil if they are not known yet.
func Describe(topic string, t *store.Table) *spec.SourceTable {
	if len(t.Columns) == 0 { // the source has yet to describe it
		return nil
	}
	row := &codecs.Type{Kinds: codecs.Kinds(codecs.Object)}
	for _, c := range t.Columns {
		row.Fields = append(row.Fields, codecs.TypeField{Name: c.Name, Type: columnType(c)})
	}
	d := &spec.SourceTable{
		Topic: topic, Name: t.Name, Key: t.Key, Row: row, NewNames: t.NewNames, SchemaVersion: t.SchemaVersion,
		UserTypes: userTypes(topic, t), MissedMs: t.MissedMs,
	}
	for _, f := range row.Fields {
		d.UserTypes[f.Name].Annotate(f.Type)
	}
	for _, c := range t.Columns {
		if c.Family == store.FamilyCitext && !c.Array {
			d.Caseless = append(d.Caseless, c.Name)
		}
	}
	for _, c := range t.LabelChanges {
		d.LabelChanges = append(d.LabelChanges, spec.LabelChange(c))
	}
	return d
}

// The types of SQL that have the values of a column. Its meaning, if it has one, comes before its type.
var (
	baseByMeaning = map[store.Meaning]sqltype.Base{
		store.LocalTimestamp: sqltype.Timestamp, store.Time: sqltype.Time, store.ZonedTime: sqltype.TimeTZ,
		store.Interval: sqltype.Interval, store.UUID: sqltype.UUID,
	}
	baseByType = map[store.Type]sqltype.Base{
		store.Bool: sqltype.Bool, store.Int: sqltype.Int8, store.Float: sqltype.Float8, store.Decimal: sqltype.Numeric,
		store.Bytes: sqltype.Bytea, store.Date: sqltype.Date, store.Timestamp: sqltype.TimestampTZ, store.JSON: sqltype.JSONB,
	}
)

// columnType returns the type that a column has in queries. Any column may be null, because constraints can be dropped.
// The type omits the strings that stand for NaN and the like, as that of a column in Debezium's envelope does.
func columnType(c store.Column) *codecs.Type {
	base := cmp.Or(baseByMeaning[c.Meaning], baseByType[c.Type], sqltype.Text)
	t := sqltype.Type{Base: base, Array: c.Array, Size: c.Precision, Scale: c.Scale}.Codec()
	t.Width = c.Width
	// The name of a domain or an enum is unknown to SQL, or is that of a type with other values.
	var declared sqltype.Type
	isKnown := declared.UnmarshalText([]byte(c.Declared)) == nil && !declared.IsOfCatalog()
	if isKnown && sqltype.SameValues(declared.Codec(), t) {
		t.Declared = c.Declared
	}
	return t
}
