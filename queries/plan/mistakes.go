package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/log/bus"
	"leat/queries/expr"
	"leat/queries/plan/internal/lint"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
)

// mistakes returns those that need no records.
func (p *Plan) mistakes() (all []spec.Mistake) {
	if p.query.SQL == nil { // the options of a table may have been declared long ago
		all = slices.Clone(p.query.Seconds)
	}
	for _, stage := range p.query.All {
		all = append(all, stage.Mistakes...)
	}
	return all
}

// unknownSymbols finds the texts that a statement compares with the enum of a schema, and that are not its symbols.
func unknownSymbols(b *sourcebind.Binding) (mistakes []spec.Mistake) {
	s := b.Query.Statement
	if s == nil || !slices.ContainsFunc(s.Tables.Found(), func(d *sqltable.Definition) bool { return d.HasSchema }) {
		return nil
	}
	schema := func(t *sql.Table, c *sql.Column) *codecs.Type {
		if d := s.Tables.Definition(t); d == nil || !d.HasSchema {
			return nil
		}
		return b.SchemaType(t, c)
	}
	s.ComparedSymbols(schema, func(value *scalar.Expr, enum *codecs.Enum, text string) {
		if !slices.Contains(enum.Symbols, text) {
			text = expr.UnknownSymbol(enum, text, value.String()+" || ''")
			mistakes = append(mistakes, spec.Mistake{At: b.Query.SQL, Text: value.String() + ": " + text})
		}
	})
	return slices.Compact(mistakes)
}

// Mistakes returns the problems for which a new or changed query is refused although it has a plan. If n has Records,
// these include what the last records of its topics contradict.
func (n Names) Mistakes(ctx context.Context, p *Plan) spec.Problems {
	all := p.mistakes()
	if all == nil && n.Records != nil {
		all = n.linter(p).MistakesInTopics(ctx)
	}
	return p.query.ProblemsOf(all)
}

// MistakesIn returns an error if the given records contradict the query.
func (p *Plan) MistakesIn(ctx context.Context, given func(topic string) []log.Record) error {
	return p.refusal(Names{}.linter(p).Mistakes(ctx, lint.Values(given)))
}

// MistakesInTopics returns an error if the last records of its topics contradict the query.
func (p *Plan) MistakesInTopics(ctx context.Context, topics bus.Topics) error {
	return p.refusal(Names{Topics: topics, Records: topics}.linter(p).MistakesInTopics(ctx))
}

// CheckJoinKeys returns an error if the last records of its topics show that the keys of a join are never equal.
func (p *Plan) CheckJoinKeys(ctx context.Context, topics bus.Topics) error {
	return p.refusal(Names{Topics: topics, Records: topics}.linter(p).UnequalKeys(ctx))
}

// CheckStored returns an error if a stored query has a mistake that stops it.
func (p *Plan) CheckStored() error {
	return p.refusal(slices.DeleteFunc(p.mistakes(), func(m spec.Mistake) bool { return !m.Stops }))
}

func (p *Plan) refusal(mistakes []spec.Mistake) error {
	if len(mistakes) == 0 {
		return nil
	}
	return p.query.ProblemsOf(mistakes).Fault()
}

// MissingPartners describes the joined tables that are known to lack rows. n needs Topics and Records.
func (n Names) MissingPartners(ctx context.Context, p *Plan) []string {
	return n.linter(p).MissingPartners(ctx)
}

// NeedsMeanings reports whether the query needs feature.Meanings.
func (p *Plan) NeedsMeanings() bool {
	readsCitext := func(s Source) bool {
		isCitext := func(path codecs.Path) bool { return slices.Contains(s.Described.Caseless, rowformat.ColumnName(path)) }
		return s.Described != nil && s.SQLTable == nil && slices.ContainsFunc(s.Paths, isCitext)
	}
	namesZone := p.query.Statement != nil && p.query.Statement.NamesZone
	return slices.ContainsFunc(p.Sources, readsCitext) || namesZone || inheritsZone(p.query) ||
		p.HasNode(hasFineTableKey) ||
		slices.ContainsFunc(p.query.All, func(q *Query) bool { return q.NeedsMeanings || q.QuotesPercent })
}
