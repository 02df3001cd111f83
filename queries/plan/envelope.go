package plan

import (
	"slices"

	"leat/codecs/debezium"
	"leat/queries/plan/explain"
)

// filterChanges makes a stream with an envelope drop the records that are not changes of rows, such as heartbeats. It
// is called when all fields that the query reads are known. Deletions are rows if the query can tell them from the
// other changes.
func (s *source) filterChanges() {
	if s.from == nil || s.from.Options == nil || !s.from.Options.Stream {
		return
	}
	f, operations := &changeFilter{about: "inserted and updated rows"}, `["c", "r", "u"]`
	if slices.ContainsFunc(s.fields.Paths, debezium.Op.Equal) {
		f.about, operations = "all changes", `["c", "r", "u", "d", "t"]`
	}
	f.condition = s.parse("operation() in " + operations)
	s.steps = slices.Insert(s.steps, 0, step(f))
}

// changeFilter is the step that keeps some kinds of changes.
type changeFilter struct {
	filter
	about string
}

func (f *changeFilter) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "envelope", Kind: "filter", Text: f.about}}
}
