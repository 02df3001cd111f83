package view

import (
	"context"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/queries/plan"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/catalogue"
)

// The JSON of a row does not tell how its values compare. For example, intervals, bytes and NaN are texts, and a
// decimal may have more digits than a float. So a view takes the types of its members from the plan of its query.
// It compiles that with the local schemas, because a node that is cut off has to answer too.

// planOf returns the plan of a query. It returns nil without an error if the query can no longer run, as after the
// deletion of its topic, because its view can still be read.
func (v *Views) planOf(ctx context.Context, q *catalogue.Query) (*plan.Plan, error) {
	p, err := v.config.Catalogue.Compile(readscope.WithLocalMetadata(ctx), q)
	return p, ifTemporary(ctx, err)
}

// rowType returns the type of the rows in the plan of a query. Like planOf, it may return nil without an error.
func (v *Views) rowType(ctx context.Context, q *catalogue.Query) (*codecs.Type, error) {
	row, err := v.config.Catalogue.PlannedRow(readscope.WithLocalMetadata(ctx), q)
	return row, ifTemporary(ctx, err)
}

func ifTemporary(ctx context.Context, err error) error {
	if fault.Retryable(err) || ctx.Err() != nil {
		return err
	}
	return nil
}

// memberType returns the type of a member of rows of a type. It is unknown if row or path is nil.
func memberType(row *codecs.Type, path []string) *codecs.Type {
	if row != nil && path != nil {
		if t, err := row.At(pathOf(path)); err == nil {
			return t
		}
	}
	return codecs.UnknownType()
}

// sortedAs returns the type of SQL in whose order the values of a member are sorted. It returns the zero type if they
// are sorted as JSON values.
//
// It uses the widest type for the values and not the declared one, because a spec keeps its plan when a column
// changes from integer to bigint, for example.
func sortedAs(member *codecs.Type) sqltype.Type {
	t := sqltype.FromCodec(member).Plain()
	if declared := sqltype.Declared(member); declared.Base == sqltype.Char {
		return declared.Plain()
	}
	isMilliseconds := t.IsTime() && !member.Kinds.Has(codecs.String)
	if t.Base == sqltype.JSONB || t.Is(sqltype.Bool) || t.IsInteger() || t.Is(sqltype.Text) || isMilliseconds {
		return sqltype.Type{}
	}
	return t
}

func pathOf(members []string) codecs.Path {
	steps := make([]codecs.Step, len(members))
	for i, member := range members {
		steps[i].Member = member
	}
	return codecs.NewPath(steps...)
}
