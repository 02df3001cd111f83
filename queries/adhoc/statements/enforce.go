package statements

import (
	"context"
	"errors"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/sql/sqlstate"
)

// checkSchema returns an error if a record of the attempt does not fit the schema that its topic enforces. Records are
// not encoded, because the table would not read them.
func (w *writer) checkSchema(ctx context.Context) error {
	if w.config.Enforcers == nil {
		return nil
	}
	var schema codecs.Enforcer
	for r := range w.records.Records() {
		if len(r.Value) == 0 { // rows can be deleted even while the topic lacks its schema
			continue
		}
		var err error
		if schema == nil {
			if schema, err = w.config.Enforcers.Enforcer(ctx, w.topic.Name); schema == nil {
				return err
			}
		}
		err = schema.Check(ctx, r.Key, r.Value)
		if misfit, is := errors.AsType[*codecs.MemberError](err); is {
			return sqlstate.Errorf(sqlstate.CheckViolation, "new row for relation %q violates the schema %q: %s",
				w.table.Name, schema.Subject(), fault.Clip(misfit.Error(), 1<<10))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
