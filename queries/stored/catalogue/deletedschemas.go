package catalogue

import (
	"context"
	"slices"
	"time"

	"leat/codecs/formats"
	"leat/queries/output"
)

// DeletionWarner is a plan.Formats whose schemas can be deleted.
type DeletionWarner interface {
	// DeletionWarning returns "" unless the schema of a pin is known to be gone.
	DeletionWarning(ctx context.Context, pin string) string
}

// SchemaWarnings returns a warning for each schema of this cluster's registry that q needs and that has been deleted.
func (c *Catalogue) SchemaWarnings(q *Query) (warnings []string) {
	registry, ok := c.formats.(DeletionWarner)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // for a schema that this node does not have yet
	defer cancel()
	for _, pin := range q.ownPins() {
		if text := registry.DeletionWarning(ctx, pin); text != "" && !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}
	return warnings
}

// NeedsSchema reports whether the version needs a schema of this cluster's registry that has one of the IDs.
func (q *Query) NeedsSchema(ids []int) bool {
	return slices.ContainsFunc(q.ownPins(), func(pin string) bool { return slices.Contains(ids, formats.PinnedID(pin)) })
}

// ownPins returns the pins of the version that refer to this cluster's registry.
func (q *Query) ownPins() []string {
	if q.Parsed == nil {
		return nil
	}
	if to := q.SinkOf(output.Results); to == nil || to.Kind != "topic" { // it may have the pins of another registry
		return slices.Concat(q.SourceFormats(), q.LaterFormats)
	}
	return slices.Concat(q.Formats, q.LaterFormats)
}
