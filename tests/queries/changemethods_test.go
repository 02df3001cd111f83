package queries

import (
	"context"

	"leat/queries/manage/change"
	"leat/queries/spec"
)

// changes gives each method of a change the signature of Create, so that a table can have any of these calls.
type changes struct{ *change.Service }

func (c changes) Edit(ctx context.Context, body []byte) (string, spec.Warnings, bool, error) {
	return c.by(ctx, change.ByEdit, body)
}

func (c changes) Replace(ctx context.Context, body []byte) (string, spec.Warnings, bool, error) {
	return c.by(ctx, change.ByReplace, body)
}

func (c changes) Rebuild(ctx context.Context, body []byte) (string, spec.Warnings, bool, error) {
	return c.by(ctx, change.ByRebuild, body)
}

func (c changes) by(ctx context.Context, how change.Method, body []byte) (string, spec.Warnings, bool, error) {
	result, err := c.Change(ctx, how, body)
	return result.Name, result.Warnings, result.Existing, err
}
