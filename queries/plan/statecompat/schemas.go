package statecompat

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/plan/internal/sourcebind"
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
		} else if isAvro && next.ChangesKeySymbols {
			c = needsRebuild("changes the symbols of an enum whose values the state has")
		}
		c.Reshapes = isAvro
		c.At = "/sql"
		if next.Query.Statement == nil {
			c.At = next.Query.Topics()[i].At.Pointer()
		}
		c.Member, c.exactness = c.At, exactnessOfAnyEdit(old, next)
		changes = append(changes, c)
	}
	return changes
}

// gainsFields reports whether a value that old reads has more fields in next.
func gainsFields(old, next *sourcebind.Source) bool {
	return slices.ContainsFunc(old.Paths, func(path codecs.Path) bool {
		before, err := old.Format.TypeAt(path)
		after, _ := next.Format.TypeAt(path)
		return err == nil && countFields(before) != countFields(after)
	})
}

// countFields returns the number of fields in t and in the types inside it.
func countFields(t *codecs.Type) (count int) {
	t.Contains(func(t *codecs.Type) bool {
		count += len(t.Fields)
		return false
	})
	return count
}
