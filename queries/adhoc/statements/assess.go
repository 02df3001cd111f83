package statements

import (
	"context"
	"fmt"

	"leat/queries/manage/change"
	"leat/queries/plan/statecompat"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
)

// noticeEffects is the dry run of CREATE OR REPLACE MATERIALIZED VIEW, for EXPLAIN. It sends notices that say what an
// existing view would keep, lose and repeat. It sends none if the statement would fail before it gets that far. It
// reports whether the statement would be an edit.
func (e *execution) noticeEffects(ctx context.Context, c *sql.CreateView) (edits bool) {
	o, err := e.locateNew(ctx, c.Object)
	if err != nil {
		return false
	}
	name := sqltable.NameOf(o.Name)
	text, err := e.withFullNames(ctx, c, name)
	if err != nil {
		return false
	}
	body, _, err := specOf(c, name, text)
	if err != nil || e.Guard.CheckSpec(body, e.queries.SinkKinds()) != nil {
		return false
	}
	a, how, err := e.queries.Changes.AssessRedefinition(ctx, change.Redefinition{
		Spec: body, FromNow: e.FromNow || e.Settings.AppliesFromNow(),
	})
	if err == nil {
		e.notify(describeAssessment(a, how)...)
	}
	return err == nil && how == change.ByEdit
}

func describeAssessment(a change.Assessment, how change.Method) (lines []string) {
	if len(a.Changes) == 0 {
		return []string{"the definition is unchanged"}
	}
	switch {
	case how == change.ByEdit:
		lines = append(lines, "the view would keep its state")
	case how == change.ByReplace:
		lines = append(lines, "the view would be computed again, and its sink would get no row twice")
	case a.Changes.Obstacles() == nil:
		lines = append(lines, "the view would be rebuilt; with leat.from_now it could keep its state")
	default:
		lines = append(lines, "the view would be rebuilt")
	}
	for _, c := range a.Changes {
		if how == change.ByEdit || c.State == statecompat.NeedsRebuild {
			lines = append(lines, fmt.Sprintf("the change of %s %s", c.At, c.Effect))
		}
	}
	for _, text := range a.Loses {
		lines = append(lines, "it would lose rows: "+text)
	}
	for _, text := range a.Repeats {
		lines = append(lines, "it would repeat rows: "+text)
	}
	for _, d := range a.Dependents {
		if d.State == statecompat.NeedsRebuild {
			lines = append(lines, fmt.Sprintf("view %q depends on it, and would be rebuilt", d.Query))
		}
	}
	return lines
}
