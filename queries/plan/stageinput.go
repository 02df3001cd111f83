package plan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/operators/stages"
	"leat/queries/expr"
	"leat/queries/relation"
)

// stageScope is the Scope of the rows of a stage, or of a union of several, in a source that reads them.
type stageScope struct {
	exprSettings
	entries  []*stageRows
	columns  [][]int // by column of the source, then by entry: the output column
	numbered bool    // see rowNumber
}

// Field implements expr.Scope. A field is missing in the rows of an entry that does not have it.
func (s *stageScope) Field(path codecs.Path) (col int, kinds expr.Kinds, err error) {
	columns, found := append(s.unionKey(path), s.rowNumber(path)...), false
	if columns != nil {
		return s.column(columns, expr.KindAny)
	}
	_, casts := s.types(path)
	for k, r := range s.entries {
		column, own, failure := r.field(path)
		if casts != nil && casts[k] != nil && failure == nil {
			column, own = r.cast(path, *casts[k])
		}
		if err, found = cmp.Or(err, failure), found || failure == nil; failure != nil {
			column, own = r.missing(), expr.KindNull
		}
		columns, kinds = append(columns, column), kinds|own
	}
	if !found {
		return 0, 0, err
	}
	return s.column(columns, kinds)
}

// column returns the column of the source with the given columns of the entries.
func (s *stageScope) column(columns []int, kinds expr.Kinds) (int, expr.Kinds, error) {
	at := slices.IndexFunc(s.columns, func(c []int) bool { return slices.Equal(c, columns) })
	if at >= 0 {
		return at, kinds, nil
	}
	if len(s.columns) == expr.MaxFields {
		return 0, 0, expr.ErrTooManyFields
	}
	s.columns = append(s.columns, columns)
	return len(s.columns) - 1, kinds, nil
}

// unionKey returns the columns of the entries for a hidden member of a union of tables, nil for other paths.
func (s *stageScope) unionKey(path codecs.Path) (columns []int) {
	if len(s.entries) == 1 || !s.entries[0].stage.spec.Rows.IsTable() {
		return nil
	}
	index := -1
	for _, r := range s.entries {
		for i := range r.stage.spec.Rows.Key {
			if path.Equal(memberPath(relation.UnionKey(i))) {
				index = i
			}
		}
	}
	for k, r := range s.entries {
		switch {
		case path.Equal(memberPath(relation.UnionEntry)):
			columns = append(columns, r.constant(k+1))
		case index >= len(r.stage.spec.Rows.Key):
			columns = append(columns, r.missing())
		case index >= 0:
			columns = append(columns, r.key(index))
		}
	}
	return columns
}

// TimeZone implements expr.Scope. It is nil if the entries have different zones. An entry without a zone does not count
// if it has no text in the field.
func (s *stageScope) TimeZone(of codecs.Path) (zone *time.Location) {
	var without []*stageRows
	for _, r := range s.entries {
		switch own := r.timeZone(of); {
		case own == nil:
			without = append(without, r)
		case zone != nil && own.String() != zone.String():
			return nil
		default:
			zone = own
		}
	}
	if zone == nil || slices.ContainsFunc(without, func(r *stageRows) bool { return r.mayHaveText(of) }) {
		return nil
	}
	return zone
}

// mayHaveText reports whether an output row may have a text at a path, or inside the value there.
func (r *stageRows) mayHaveText(path codecs.Path) bool {
	if r.lacks(path) {
		return false
	}
	kinds := r.typeOf(path).Kinds
	return kinds.Has(codecs.String) || kinds.Has(codecs.Object) || kinds.Has(codecs.Array)
}

// Changes implements expr.Scope. It describes the first entry with an envelope.
func (s *stageScope) Changes(of codecs.Path) *expr.Changes {
	for _, r := range s.entries {
		if c := r.converted(of); c != nil {
			return c
		}
	}
	return nil
}

// Type implements expr.Scope.
func (s *stageScope) Type(path codecs.Path) *codecs.Type {
	t, _ := s.types(path)
	return t
}

// lacks reports whether it is known that no output row has a value at a path.
func (r *stageRows) lacks(path codecs.Path) bool {
	steps := path.Steps()
	if len(steps) == 0 || expr.IsMeta(path) || r.hidden(path) >= 0 || slices.Contains(r.members, path.String()) {
		return false
	}
	return !r.rowType().Leads(codecs.NewPath(steps[0]))
}

// readStages makes source i read the output of earlier stages.
func (b *binder) readStages(i int, outputs map[*Query]*stageRows) {
	scope := &stageScope{exprSettings: b.settings, numbered: b.spec.Sources[i].Rolling}
	s := &b.bound.sources[i]
	for _, from := range b.spec.inputs[i].from {
		r := outputs[from]
		scope.entries = append(scope.entries, r)
		for _, before := range r.stage.bound.sources {
			if from.Rows.Order == relation.Partitioned {
				s.unnested = max(s.unnested, before.unnested)
			}
		}
	}
	b.sources[i].From, s.stages, s.eventTime = scope, scope, -1
}

// stageKey resolves the key of a source whose rows are those of a stage that is read as a table.
func (b *binder) stageKey(i int) {
	s := &b.bound.sources[i]
	for _, field := range b.spec.inputs[i].key {
		column, e := b.field(&field, &b.sources[i], &s.added, &s.computed) // always a field
		s.key, s.compared = append(s.key, column), append(s.compared, e.Key())
	}
}

// lanes are the source partitions whose rows reach a source of a stage, see dataflow.Batch.Lane. There are none after
// an exchange.
type lanes struct {
	Partitions
	sources []int // by lane: the source partition; 0 for a lane that is not used
}

// unite returns the lanes of a union, and for each entry the lane of the union by its own. A lane never changes: first
// come those that the query began with, entry by entry, and then the added ones, with the entries taking turns.
func unite(entries []produced) (all lanes, places [][]int) {
	for _, e := range entries {
		all.Began += e.lanes.Began
	}
	first := 0
	for k, e := range entries {
		places = append(places, make([]int, e.lanes.Count))
		for own, source := range e.lanes.sources {
			lane := first + own
			if added := own - e.lanes.Began; added >= 0 {
				lane = all.Began + added*len(entries) + k
			}
			all.sources = append(all.sources, make([]int, max(0, lane+1-len(all.sources)))...)
			all.sources[lane], places[k][own] = source, lane
		}
		first += e.lanes.Began
	}
	all.Count = len(all.sources)
	return all, places
}

// entries returns the outputs of the stages that a source reads.
func (b *building) entries(s *source) (list []produced) {
	for _, r := range s.stages.entries {
		list = append(list, b.produced[r.stage.bound])
	}
	return list
}

// buildInput adds the operators that bring the rows of other stages to a source.
func (s *sourceStep) buildInput(b *building) {
	q, entries, names := &b.stage.bound.Spec.Sources[s.number], b.entries(s.source), b.stage.Sources[s.number].pathTexts()
	_, places := unite(entries)
	var inputs []int
	for k, e := range entries {
		c := stages.InputConfig{Names: names, Sources: b.total}
		for _, columns := range s.stages.columns {
			c.Columns = append(c.Columns, e.columns[columns[k]])
		}
		for _, lane := range places[k] {
			c.Lanes = append(c.Lanes, b.firstLane(s.number)+lane)
		}
		inputs = append(inputs, b.Graph.Add("source", "stage "+q.From[k].Name, stages.NewInput(c), e.node))
	}
	switch b.last = inputs[0]; {
	case b.stage.bound.Spec.inputs[s.number].read.Merges():
		b.last = b.Graph.Add("union", "in the order of event times", stages.NewMerge(names), inputs...)
	case len(inputs) > 1:
		b.last = b.Graph.Add("union", "", stages.Union{}, inputs...)
	}
	if q.Newest {
		c := stages.LatestConfig{Keys: b.layout.all(s.key), Names: names}
		for column := range names {
			c.Columns = append(c.Columns, column)
		}
		for _, e := range s.compared {
			c.Compared = append(c.Compared, b.layout.value(e))
		}
		b.latest("table", c)
	}
}

// stageNames returns what a source reads, for plans.
func (q *Query) stageNames(source int) string {
	var names []string
	for _, from := range q.inputs[source].from {
		names = append(names, from.Name)
	}
	text := "stage " + names[0]
	if len(names) > 1 {
		text = "the union of " + strings.Join(names, ", ")
	}
	if q.Sources[source].Newest {
		text += ", " + (&table{key: q.inputs[source].key}).title()
	}
	return text
}

// inputNode returns the step of a source that reads stages.
func (s *stage) inputNode(source int) planNode {
	q := s.bound.Spec
	n := planNode{ID: s.sourceID(source), Kind: "input", Text: q.stageNames(source), Inputs: []string{},
		Detail: map[string]any{"fields": s.Sources[source].pathTexts()}}
	if len(q.inputs[source].from) > 1 {
		n.Kind = "union"
	}
	for _, from := range q.inputs[source].from {
		n.stages = append(n.stages, stepID(from, stepRows))
	}
	return n
}
