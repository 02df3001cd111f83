package change

import (
	"context"
	"slices"

	"leat/queries/catalogue"
	"leat/queries/plan"
)

// labelsSeen returns catalogue.Version.LabelsSeen for a spec that the user sends now.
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

// editedLabelsSeen returns catalogue.Version.LabelsSeen for an edit of version v, which has the plan old. An edit that
// does not deal with a changed label leaves the query stopped.
func (c *compiler) editedLabelsSeen(
	ctx context.Context, v *catalogue.Query, old, next *plan.Plan,
) (plan.LabelsSeen, error) {
	present, err := old.PresentTables(c.currentTables(ctx))
	if err != nil || slices.Equal(old.Strings(), next.Strings()) || old.LabelsKeptBy(next, present) != "" {
		return v.LabelsSeen, err
	}
	return c.labelsSeen(ctx, next)
}

// formerLabels returns a warning if version v names a label that has changed, and the plan that is to replace it has
// not been adapted.
func (c *compiler) formerLabels(ctx context.Context, v *catalogue.Query, next *plan.Plan) []string {
	old, err := c.catalogue.Compile(ctx, v)
	if err != nil {
		return nil
	}
	present, _ := old.PresentTables(c.currentTables(ctx)) // after an error there is nothing to compare
	if kept := old.LabelsKeptBy(next, present); kept != "" {
		return []string{kept + ", but the spec has not been adapted to that"}
	}
	return nil
}
