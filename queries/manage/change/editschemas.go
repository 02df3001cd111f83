package change

import (
	"context"
	"slices"

	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// compileWithOwnNames compiles an edit that the newest schemas refuse with the schemas of the query. It may use a name
// that a later version has replaced. The plan is nil if that does not help; the error is then nil unless it may pass.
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
	p, text, warnings, err := c.compileWith(ctx, names.WithLaterPins(later), body)
	return p, text, warnings, retryableOnly(err)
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
// Other edits add no versions, so that they do not change the whole records that a query passes on.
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
	if len(newest) == len(q.LaterFormats) {
		return next, refusal
	}
	e.LaterFormats = newest
	extended, err := compile(names)
	if refusal != nil || err == nil && extended.UnknownFields() < next.UnknownFields() {
		return extended, err
	}
	e.LaterFormats = q.LaterFormats
	return next, retryableOnly(err)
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
	last := sink.EarlierSchema{Pin: q.Sinks[0].Format.Pin, Members: q.Sinks[0].Members}
	e.EarlierSchemas = append(slices.DeleteFunc(slices.Clone(e.EarlierSchemas), func(s sink.EarlierSchema) bool {
		return s.Pin == last.Pin && slices.Equal(s.Members, last.Members)
	}), last)
	return nil
}
