package topic

import (
	"context"
	"errors"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/sink"
	"leat/queries/sink/records"
)

// findEnforcer returns the schema that the topic enforces at present, nil if there is none. While the topic lacks its
// schema, the sink waits.
func (t *writer) findEnforcer(ctx context.Context) (codecs.Enforcer, error) {
	all, has := t.Formats.(codecs.Enforcers)
	if !has {
		return nil, nil
	}
	e, err := all.Enforcer(ctx, t.saved.Topic)
	if err != nil && !fault.Retryable(err) && ctx.Err() == nil {
		err = fault.New(fault.Unavailable, sink.CodeRefused, "%v", err)
	}
	return e, err
}

// enforce makes a row fit the schema of the topic, or sets its Err. e may be nil.
func enforce(ctx context.Context, e codecs.Enforcer, r *records.Row) error {
	if e == nil || r.Err != nil {
		return nil
	}
	value, err := e.Fit(ctx, r.Record.Key, r.Record.Value)
	if _, isMisfit := errors.AsType[*codecs.MemberError](err); isMisfit {
		r.Err = fmt.Errorf("%w; the topic enforces the schema %q", err, e.Subject())
		return nil
	}
	r.Record.Value = value
	return err
}
