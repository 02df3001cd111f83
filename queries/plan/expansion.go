package plan

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/expr"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/sql"
	"leat/queries/sql/sqltable"
)

// Extensions and the contents of an Any add members to Protobuf messages. This file decides which of them a query sees.

// sinkFit is what a compilation finds out about a sink and these members.
type sinkFit struct {
	optional bool // the query has a sink, and members that Semantics.PlainProtobuf can leave out
	lacks    bool // the schema of the sink has no field for a part of a statement's rows
}

// CompileDraft is like Compile, for a query that may have no text. A new query gets Semantics.PlainProtobuf if only
// that fits its sink.
func (n Names) CompileDraft(ctx context.Context, draft spec.Draft) (*Plan, spec.Warnings, spec.Problems) {
	if n.Existing || n.Pins != nil || n.Records06 {
		return n.compileDraft(ctx, draft)
	}
	n.fit = &sinkFit{}
	p, warnings, problems := n.compileDraft(ctx, draft)
	if !n.fit.optional || p != nil && !n.fit.lacks || len(problems) > 0 && fault.Retryable(problems.Fault()) {
		return p, warnings, problems
	}
	n.fit, n.PlainProtobuf, n.SQLTables = &sinkFit{}, true, sqltable.WithoutExtensions(n.SQLTables)
	plain, plainWarnings, _ := n.compileDraft(ctx, draft)
	if plain == nil || p != nil && n.fit.lacks {
		return p, warnings, problems
	}
	return plain, append(plainWarnings, "Protobuf extensions are left out, and so are the fields inside an Any, because "+
		"the sink has no place for them"), nil
}

// PlainProtobuf reports whether the plan was made with Semantics.PlainProtobuf.
func (p *Plan) PlainProtobuf() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.names.PlainProtobuf })
}

// bindProtobuf is like bind, but unpacks each Any if the query reads inside one. Other queries do not get that, because
// it changes the whole value.
func (n Names) bindProtobuf(ctx context.Context, q *Query) *sinkBinder {
	b := n.bind(ctx, q)
	if n.Records06 || n.PlainProtobuf {
		return b
	}
	hasAny, hasExtensions := b.expansions()
	needed := hasAny && b.statementReadsAny()
	if needed || hasAny && b.Found() > 0 {
		n.unpacksAny = true
		if other := n.bind(ctx, q); needed || other.Found() <= b.Found() {
			b = other
		}
	}
	if n.fit != nil {
		n.fit.optional = q.Sink != nil && !needed && (hasExtensions || b.unpacksAny)
	}
	return b
}

// expansions reports what the schemas of the sources have.
func (c *catalog) expansions() (hasAny, hasExtensions bool) {
	for _, s := range c.described {
		hasAny = hasAny || s.Protobuf().HasAny
		hasExtensions = hasExtensions || s.Protobuf().HasExtensions
	}
	return hasAny, hasExtensions
}

// statementReadsAny reports whether a statement or a generated column may read inside an Any.
func (b *sinkBinder) statementReadsAny() bool {
	if b.spec.Statement == nil {
		return false
	}
	reads := b.spec.Statement.JSONReads(func(table *sql.Table, column *sql.Column) *codecs.Type {
		return cmp.Or(b.schemaType(table, column), codecs.UnknownType())
	})
	for _, s := range b.described {
		if s.sqlTable != nil && s.Protobuf().HasAny {
			reads = append(reads, s.sqlTable.JSONReads(s.Format)...)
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

// noteLack sets sinkFit.lacks for the rows of a statement. Their jsonb fits any message when the query is created, so
// the sink would otherwise skip each row that has an extension there.
func (b *sinkBinder) noteLack(formats sink.Formats, format codecs.FormatSpec) {
	if _, hasExtensions := b.expansions(); b.fit == nil || !hasExtensions || format.Keys {
		return
	}
	format.Schema = cmp.Or(format.Schema, format.Topic+"-value")
	_, err := formats.Sink(b.ctx, format, format.Passed)
	member, is := errors.AsType[*codecs.MemberError](err)
	b.fit.lacks = is && member.NoField
}
