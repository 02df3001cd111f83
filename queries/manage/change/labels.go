package change

import (
	"context"
	"slices"

	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/stored/catalogue"
)

// labelsSeen returns, for each source table of p, the schema version in which the table's enum labels last changed. A
// new query version stores the result as a baseline. Only label changes after that baseline stop its job.
func (c *compiler) labelsSeen(ctx context.Context, p *plan.Plan) (seen plan.LabelsSeen, _ error) {
	present, err := p.PresentTables(c.currentTables(ctx))
	for _, t := range present {
		if len(t.LabelChanges) == 0 {
			continue
		}
		if seen == nil {
			seen = plan.LabelsSeen{}
		}
		seen[t.Topic] = t.LabelChanges[len(t.LabelChanges)-1].SchemaVersion
	}
	return seen, err
}

// editedLabelsSeen returns the value that v.LabelsSeen should have after an edit that replaces oldPlan with newPlan. A
// change of enum labels stops the query unless LabelsSeen acknowledges that change. An edit acknowledges renamed labels
// only if it updates the spec to use the new names.
func (c *compiler) editedLabelsSeen(
	ctx context.Context, v *catalogue.Query, oldPlan, newPlan *plan.Plan,
) (plan.LabelsSeen, error) {
	present, err := oldPlan.PresentTables(c.currentTables(ctx))
	if err != nil || slices.Equal(oldPlan.Strings(), newPlan.Strings()) || oldPlan.LabelsKeptBy(newPlan, present) != "" {
		return v.LabelsSeen, err
	}
	return c.labelsSeen(ctx, newPlan)
}

// formerLabels returns a warning if the database has renamed an enum label that version v uses, and the new plan still
// uses the old name.
func (c *compiler) formerLabels(ctx context.Context, v *catalogue.Query, next *plan.Plan) []string {
	old, err := c.catalogue.Compile(ctx, v)
	if err != nil {
		return nil
	}
	// The error is safe to ignore: source tables whose definitions cannot be loaded count as unchanged.
	present, _ := old.PresentTables(c.currentTables(ctx))
	if kept := old.LabelsKeptBy(next, present); kept != "" {
		return []string{kept + ", but the spec has not been adapted to that"}
	}
	return nil
}

// lossesBySchemas says which records q has used that a new version with the plan next could not use, because their
// schemas have changed.
func (c *compiler) lossesBySchemas(ctx context.Context, q *catalogue.Query, next *plan.Plan) (losses sweep.LossList) {
	old, err := c.catalogue.Compile(ctx, q)
	if fault.CodeOf(err) == registry.CodeSchemaNotFound && !next.IsStateless() {
		return sweep.LossList{{Text: "a schema that it has read records with has been deleted permanently"}}
	} else if fault.Retryable(err) {
		return sweep.LossList{{Text: "its schemas cannot be compared now: " + err.Error(), Err: err}}
	} else if err != nil {
		return nil
	}
	for _, text := range next.LostSymbols(old) {
		losses = append(losses, sweep.Loss{Text: text})
	}
	return losses
}
