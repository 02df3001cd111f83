package change

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/usertext"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// compileWithOwnNames compiles an edit with the schemas that the query began with. It is for a spec that the newest
// schemas refuse, because they have renamed a field. If it fails too, the plan is nil, and so is the error unless it is
// retryable.
func (c *compiler) compileWithOwnNames(ctx context.Context, body []byte) (*plan.Plan, []byte, spec.Warnings, error) {
	_, root := spec.NewReader(usertext.PlainJSON(body))
	if root.Member("name") == nil {
		return nil, nil, nil, nil
	}
	q, err := c.catalogue.Find(root.Member("name").Value.Str)
	if err != nil || q.Parsed == nil {
		return nil, nil, nil, retryableOnly(err)
	}
	names := c.newNames(ctx)
	later, err := names.NewestPins(ctx, q.SourceFormats(), q.LaterFormats)
	if err != nil || later == nil {
		return nil, nil, nil, retryableOnly(err)
	}
	names.Pins = q.SourceFormats()
	names.SQLTables = c.tables.Resolver(ctx, names.WithOwnNames(names.Pins, q.LaterFormats))
	p, text, warnings, err := c.compileWith(ctx, names.WithLaterPins(later), body)
	return p, text, warnings, retryableOnly(err)
}

// EditedTables returns the tables as an edit of the SQL of a query reads them. It returns nil if there is no such query
// that the caller may see.
func (s *Service) EditedTables(ctx context.Context, query string) sqltable.Resolver {
	q, err := s.catalogue.Find(query)
	if err != nil || q.Parsed == nil || authz.CheckQuery(ctx, q) != nil {
		return nil
	}
	return s.compiler.extendedTables(ctx, s.compiler.currentNames(ctx), q)
}

func retryableOnly(err error) error {
	if fault.Retryable(err) {
		return err
	}
	return nil
}

// compileWithNeededFields returns the plan of the edited spec of q. If that names fields which the query's schemas
// lack, it adds the newest versions to e.LaterFormats, which compile has to use.
//
// Other edits add no versions, except in withNamedSymbols, so that they do not change the whole records that a query
// passes on.
func (e *editedEntry) compileWithNeededFields(
	ctx context.Context, q *catalogue.Query, names plan.Names, compile func(plan.Names) (*plan.Plan, error),
) (*plan.Plan, error) {
	next, refusal := compile(names)
	if refusal == nil && next.UnknownFields() == 0 {
		return next, nil
	}
	newest, err := names.NewestPins(ctx, q.SourceFormats(), q.LaterFormats)
	if fault.Retryable(err) {
		return nil, err
	}
	if len(newest) == 0 {
		return next, refusal
	}
	if len(newest) == len(q.LaterFormats) {
		return next, explainOwnNames(refusal)
	}
	e.LaterFormats = newest
	extended, err := compile(names)
	if refusal != nil || err == nil && extended.UnknownFields() < next.UnknownFields() {
		return extended, explainOwnNames(err)
	}
	e.LaterFormats = q.LaterFormats
	return next, retryableOnly(err)
}

// withNamedSymbols returns next, the plan of the edited spec of q, or a plan that also reads the enum symbols which the
// spec names and only the newest versions have. It then adds these versions to e.LaterFormats. If the state cannot
// continue with them, the edit is refused. It only gets a warning if old, the plan of q, names these symbols too.
func (s *Service) withNamedSymbols(
	ctx context.Context, q *catalogue.Query, e *editedEntry, names plan.Names, old, next *plan.Plan,
	compile func(plan.Names) (*plan.Plan, error), compare func(*plan.Plan) statecompat.Changes,
) (*plan.Plan, error) {
	if len(next.Strings()) == 0 {
		return next, nil
	}
	known := e.LaterFormats
	newest, err := names.NewestPins(ctx, q.SourceFormats(), known)
	if err != nil || len(newest) == len(known) {
		return next, retryableOnly(err)
	}
	e.LaterFormats = newest
	extended, err := compile(names)
	e.LaterFormats = known
	if err != nil {
		return next, retryableOnly(err)
	}
	symbols := extended.NewSymbols(next)
	if len(symbols) == 0 {
		return next, nil
	}
	changes := compare(extended)
	if err = checkChanges(q, changes); err == nil {
		e.LaterFormats = newest
		return extended, nil
	}
	text := fmt.Sprintf("the query still reads %s as the default of the enum, because reading the newest schema %s: %s "+
		"computes it again with that schema", spec.QuotedList(symbols), changes.Reason(),
		howto.ReplaceWithSpec.For(q.Name))
	named := old.Strings()
	if slices.ContainsFunc(symbols, func(symbol string) bool { return !slices.Contains(named, symbol) }) {
		e.changes = changes
		return nil, fault.New(fault.Conflict, codeIncompatible, "the new spec names a symbol that the state does not "+
			"know: %s", text).With("differences", fault.As(err).Detail["differences"])
	}
	e.warnings = spec.Warnings{text}
	return next, nil
}

// explainOwnNames adds the reason to the problems about unknown fields in err. The newest schemas have these fields, or
// the edit would have been refused earlier.
func explainOwnNames(err error) error {
	f := fault.As(err)
	if f == nil {
		return err
	}
	problems, _ := f.Detail["problems"].([]spec.Problem)
	if problems == nil {
		return err
	}
	for i, p := range problems {
		if strings.HasPrefix(p.Message, "no field") || p.SQL != nil && p.SQL.State == sqlstate.UndefinedColumn {
			problems[i].Message = "an edit keeps the field names that the query began with: " + p.Message
		}
	}
	return spec.Problems(problems).Fault()
}

// pinSinkSchema registers the schema that the sink of q has chosen in the edit, if it has. Call it only for an edit
// that is going to be stored.
func (e *editedEntry) pinSinkSchema(ctx context.Context, q *catalogue.Query) (err error) {
	if e.withNewSchema == nil {
		return nil
	}
	if e.Formats, err = e.withNewSchema.Pins(ctx); err != nil {
		return err
	}
	old, next := q.SinkOf(output.Results), q.WithEntry(e.Entry).SinkOf(output.Results)
	replaced := e.changes.NewResultSink()
	if replaced != nil && !replaced.SameTarget {
		e.EarlierSchemas = nil
		return nil
	}
	if next.KeyFormat.Name != "" && (replaced == nil || replaced.SameKey) {
		e.Formats[len(e.Formats)-1] = old.KeyFormat.Pin // another version of the schema would change all keys
	}
	if old.Format.Name == "" || old.Format.Name != next.Format.Name {
		e.EarlierSchemas = nil
		return nil
	}
	last := sink.EarlierSchema{Pin: old.Format.Pin, Members: old.Members}
	e.EarlierSchemas = append(slices.DeleteFunc(slices.Clone(e.EarlierSchemas), func(s sink.EarlierSchema) bool {
		return s.Pin == last.Pin && slices.Equal(s.Members, last.Members)
	}), last)
	return nil
}
