package sourcebind

import (
	"cmp"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/sql"
)

// ProtobufFeatures reports whether the schema of any source uses Protobuf's Any, and whether any has extensions.
func (b *Binding) ProtobufFeatures() (hasAny, hasExtensions bool) {
	for _, s := range b.sources {
		hasAny = hasAny || s.Protobuf().HasAny
		hasExtensions = hasExtensions || s.Protobuf().HasExtensions
	}
	return hasAny, hasExtensions
}

// StatementReadsAny reports whether the query's SQL, or a generated column of its tables, may read a field inside a
// Protobuf Any.
func (b *Binding) StatementReadsAny() bool {
	if b.Query.Statement == nil {
		return false
	}
	reads := b.Query.Statement.JSONReads(func(table *sql.Table, column *sql.Column) *codecs.Type {
		return cmp.Or(b.SchemaType(table, column), codecs.UnknownType())
	})
	for _, s := range b.sources {
		if s.SQLTable != nil && s.Protobuf().HasAny {
			reads = append(reads, s.SQLTable.JSONReads(s.Format)...)
		}
	}
	return slices.ContainsFunc(reads, func(r sql.JSONRead) bool {
		if r.Of != nil {
			return expr.CheckAny(r.Of, codecs.NewPath(r.Steps...)) != nil
		}
		return slices.ContainsFunc(r.Steps, func(s codecs.Step) bool {
			return !s.IsIndex && s.Member != "type_url" && s.Member != "value"
		})
	})
}
