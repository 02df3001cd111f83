package sourcebind

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/plan/tablechange"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// A database source writes each table to a topic, which a spec.SourceTable describes. A query decodes the rows with the
// column types that the table had when the query was planned. A value of a different type is left unconverted. Package
// tablechange classifies later changes of the table.

// hasPrimaryKey reports whether s reads the topic of a database table in table mode (not as a stream of changes), keyed
// by the table's primary key.
func hasPrimaryKey(s *spec.Source) bool {
	return s.Described != nil && s.Table != nil && len(s.Described.Key) > 0 && slices.EqualFunc(lower.DeclaredKey(s),
		s.Described.Key, func(f spec.Field, name string) bool { return f.Expr == "" && rowformat.ColumnName(f.Path) == name })
}

// bindDatabaseTable sets the format and the field types of s, whose topic is a copy of a database table.
func (b *Binding) bindDatabaseTable(s *topicSource) {
	fields, table := &s.fields, s.Described
	var present *codecs.Type
	if b.PresentTypes && b.Tables != nil {
		if now, err := b.Tables.SourceTable(table.Topic); err != nil {
			b.AddFault(s.spec.At, err)
		} else if now != nil && s.spec.Table != nil {
			// The topic is read as a table, so its rows keep the column types from when the query was planned.
			// Only the precision and scale of decimals follow the current definition.
			present = tablechange.WithDigitsOf(table, now)
		} else if now != nil {
			present = now.Row
		}
	}
	if s.SQLTable == nil && !b.DescribesTable {
		table = table.ForSpecs()
	}
	f := rowformat.Table(table, present)
	id, _ := json.Marshal(table.Row.Stored()) // marshaling a type made of numbers and strings cannot fail
	if s.spec.Table == nil && len(table.NewNames) > 0 {
		f, id = rowformat.Changes(table, present), fmt.Appendf(id, " renamed %q", table.NewNames)
	}
	s.Format, s.FormatID, fields.Format = f, "table "+string(id), f
	if fields.Zone == nil {
		fields.Zone = time.UTC
	}
	fields.Envelope = &expr.Changes{OfSource: true, OfTables: true, Milliseconds: true, Zone: fields.Zone}
}

// bindQueryResults sets the format of s, an input that reads the results of an upstream query.
func (b *Binding) bindQueryResults(s *topicSource) {
	w := s.Writer
	s.Format = rowformat.Results(b.ctx, w, b.PresentRows, b.PresentTypes, b.AllVersions)
	s.fields.Format, s.Details = s.Format, w.HasFractions && (b.Details.Records || b.Details.Columns)
	if w.Evolves {
		s.fields.Envelope = &expr.Changes{OfTables: w.OfTables, Milliseconds: w.OfTables, Zone: s.fields.Zone}
	}
}
