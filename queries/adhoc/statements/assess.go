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
	a, _, err := e.queries.Changes.AssessRedefinition(ctx, change.Redefinition{
		Name: name, Spec: body, FromNow: e.FromNow || e.Settings.AppliesFromNow(),
	})
	if err == nil {
		e.notify(describeAssessment(a)...)
	}
	return err == nil && a.Method == change.ByEdit
}

func describeAssessment(a change.Assessment) (lines []string) {
	switch a.Method {
	case change.Unchanged:
		return []string{"the definition is unchanged"}
	case change.ByEdit:
		lines = append(lines, "the view would keep its state")
		for _, c := range a.Changes {
			lines = append(lines, fmt.Sprintf("the change of %s %s", c.At, c.Effect))
		}
	case change.ByReplace:
		lines = append(lines, "the view would be computed again, and no row would be sent twice")
	default:
		lines = append(lines, "the view would be rebuilt")
	}
	for _, text := range a.Loses {
		lines = append(lines, "it would lose rows: "+text)
	}
	for _, text := range a.Repeats {
		lines = append(lines, "it would repeat rows: "+text)
	}
	for _, d := range a.Dependents {
		if d.State == statecompat.NeedsRebuild {
			lines = append(lines, fmt.Sprintf("view %q depends on it, and would be computed again", d.Query))
		}
	}
	if a.Refusal != nil {
		lines = append(lines, "the statement would be refused: "+a.Refusal.Message)
	} else if a.Unchecked != "" {
		lines = append(lines, a.Unchecked)
	}
	return lines
}
