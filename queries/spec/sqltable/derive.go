package sqltable

import (
	"slices"

	"leat/codecs"
	"leat/queries/spec"
	"leat/queries/sql/sqltype"
)

// OfNamespace returns the table of a key-value namespace.
func OfNamespace(name string) *Definition {
	return &Definition{Name: name, Kind: Namespace, Topic: NamespacePrefix + name, Key: []string{"key"}, Columns: []Column{
		{Name: "key", Type: sqltype.Of(sqltype.Text), NotNull: true}, {Name: "value", Type: sqltype.Of(sqltype.JSONB)},
	}}
}

// OfSource returns the table of a database. Only its key counts as not null, because other constraints can be dropped
// without a change that queries would notice.
func OfSource(t *spec.SourceTable) *Definition {
	d := &Definition{Name: t.Topic, Kind: Source, Topic: t.Topic, Key: t.Key, Changes: true, Described: t}
	for _, f := range t.Row.Fields {
		c := Column{Name: f.Name, Type: sqltype.Declared(f.Type), NotNull: slices.Contains(t.Key, f.Name)}
		d.Columns = append(d.Columns, c)
	}
	d.dropUnknownKey()
	return d
}

// OfResults returns the table with the rows of a Query or a Stage. Infer has to complete it if NeedsSample says so.
//
// The columns of a spec get the types that follow from their values, even if it only passes on a declared column. An
// integer is thus a bigint, and a char(4) is a text. Clients and the plans of stored queries depend on that.
func OfResults(kind Kind, w *spec.Writer) *Definition {
	d := &Definition{Name: w.Name, Kind: kind, Changes: w.Table, TimeUnits: w.TimeUnits, Writer: w}
	d.SetColumns(w.Row)
	for i := 0; w.HasSQL && i < len(d.Columns); i++ {
		d.Columns[i].Type, d.Columns[i].Inferred = sqltype.Declared(w.Row.Fields[i].Type), false
	}
	if !w.Table {
		d.EventTime, d.CountedTime = w.EventTime, w.CountedTime
	}
	// The groups of a stream with "ttl" come again, so only a window makes their key unique.
	for i := 0; i < len(w.Key) && (w.Table || w.Windowed); i++ {
		path, _ := codecs.ParsePath(w.Key[i].Path) // a hidden member has none
		c := d.ColumnAt(path)
		if c == nil {
			d.Key = nil
			break
		}
		d.Key = append(d.Key, c.Name)
	}
	return d
}

// SetColumns gives d a column for each member of a type of rows. Infer has to complete them if NeedsSample says so.
func (d *Definition) SetColumns(row *codecs.Type) {
	d.Sampled = row.Fields == nil
	for _, f := range row.Fields {
		c := Column{Name: f.Name, Type: sqltype.FromCodec(f.Type)}
		kinds := f.Type.Kinds
		c.Inferred = f.Type.Logical == codecs.NoLogical && d.Kind != Topic &&
			(c.Type.Is(sqltype.JSONB) && kinds.Values()&^codecs.Kinds(codecs.Object, codecs.Array) != 0)
		if d.Kind == Stage {
			c.Cells = f.Type.Stored()
		}
		d.Columns = append(d.Columns, c)
	}
}

// dropUnknownKey forgets a key that is not among the columns.
func (d *Definition) dropUnknownKey() {
	if slices.ContainsFunc(d.Key, func(name string) bool { return d.index(name) < 0 }) {
		d.Key = nil
	}
}
