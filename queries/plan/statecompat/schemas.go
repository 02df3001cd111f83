package statecompat

import (
	"reflect"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/sink"
)

// ofSourceSchemas returns a change for each source that reads the fields of another version of its schema.
func ofSourceSchemas(old, next *Plan) (changes Changes) {
	for i, s := range next.Sources[:min(len(old.Sources), len(next.Sources))] {
		before := old.Sources[i]
		if s.Format == nil || before.Format == nil || s.Format.Pin() != before.Format.Pin() ||
			s.FormatText() == before.FormatText() || s.Topic != before.Topic || s.Message != before.Message || s.HasLines {
			continue
		}
		c := kept("reads the fields that a later version of the schema has added")
		// Protobuf messages have always had the fields of later versions, and SQL could name them.
		isAvro := strings.HasPrefix(s.FormatText(), codecs.FormatAvro)
		if isAvro && !old.IsStateless() && gainsFields(before, s) { // such an object may be a key
			c = needsRebuild("adds fields to an object that the state may have")
		}
		c.NeedsFeature, c.Reshapes = isAvro || next.Query.Statement == nil, isAvro
		c.At = "/sql"
		if next.Query.Statement == nil {
			c.At = next.Query.Topics()[i].At.Pointer()
		}
		c.Member = c.At
		changes = append(changes, c)
	}
	return changes
}

// gainsFields reports whether a value that old reads has another type in next.
func gainsFields(old, next *sourcebind.Source) bool {
	return slices.ContainsFunc(old.Paths, func(path codecs.Path) bool {
		before, err := old.Format.TypeAt(path)
		after, _ := next.Format.TypeAt(path)
		return err == nil && !reflect.DeepEqual(before, after)
	})
}

// ofSinkSchema returns the change of a sink whose schema was chosen for rows of another type, if there is one.
func ofSinkSchema(old, next *Plan, changes Changes) Changes {
	if !changes.Reshapes() || !slices.ContainsFunc(next.Sinks, hasSchema) || reflect.DeepEqual(old.Row, next.Row) {
		return nil
	}
	c := kept("writes the new rows with a schema that fits them")
	if next.hasKeySchema() {
		c = needsRebuild(changesKeySchema)
	}
	c.At, c.Member, c.NeedsFeature, c.choosesSchema = "/sink", "/sink", true, true
	return Changes{c}
}

const changesKeySchema = "may change the schema of the sink's keys"

func hasSchema(to sink.Sink) bool { return to.HasSchema() }

// hasKeySchema reports whether the keys of a sink have a schema. Its ID is a part of each key, so it must not change.
func (p *Plan) hasKeySchema() bool {
	return slices.ContainsFunc(p.Sinks, func(to sink.Sink) bool { return to.KeyFormat.Name != "" })
}
