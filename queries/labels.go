package queries

import (
	"context"

	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/tablechange"
)

// labelsSeen returns catalogue.Version.LabelsSeen for a spec that the user sends now.
func (m *Manager) labelsSeen(ctx context.Context, p *plan.Plan) (seen plan.LabelsSeen, _ error) {
	present, err := p.PresentTables(m.config.names(ctx, nil, nil).Tables)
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

// formerLabels returns a warning if the spec that is to replace version v still names a label that has changed since v
// was written.
func (m *Manager) formerLabels(ctx context.Context, v, next *catalogue.Query) []string {
	asBefore := next.Version
	asBefore.LabelsSeen = v.LabelsSeen
	p, err := m.catalogue.Compile(ctx, v.WithVersion(asBefore, next.Role))
	if err != nil {
		return nil // the job of the rebuild reports it
	}
	present, _ := p.PresentTables(m.config.names(ctx, nil, nil).Tables) // after an error there is nothing to compare with
	if change := p.ChangeOfTables(present, false); change.Effect == tablechange.Relabeled {
		return []string{change.String() + ", but the spec still has the former label"}
	}
	return nil
}
