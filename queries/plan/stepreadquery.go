package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/tables"
	"leat/queries/output"
	"leat/queries/plan/explain"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// A query reads another query through an implicit stage, whose source is the other query's result log (see
// spec.Writer). There a record's value has the fields of the row, its key identifies the row, and its stamp has the
// event time.

// buildResults adds the operators that turn the records of a result log into the rows of a stream or of a table.
func (s *sourceStep) buildResults(b *builder) error {
	from := &b.stage.Sources[s.number]
	if c := from.resultKeys(); c.Parts != nil || c.Whole >= 0 {
		b.add("decode", "keys", operators.NewResultKeys(c))
	}
	c := operators.EventTimeConfig{Column: operators.AppendTime, DelayMs: from.WatermarkDelay(), Partitions: b.total}
	if !from.Writer.Table {
		c.Stamps = stampReader(from.Writer, s.awaited)
	}
	times := operators.NewEventTime(c)
	b.Times = append(b.Times, times)
	b.add("event_time", "of the rows", times)
	return s.buildSubsteps(b)
}

// resultKeys says which columns come from the keys of the records.
func (s *Source) resultKeys() operators.ResultKeysConfig {
	w, c := s.Writer, operators.ResultKeysConfig{Identity: output.IdentityOf, Whole: -1}
	// A record key begins with the start of the window, or with null.
	index := func(name string) int {
		at := slices.IndexFunc(w.Key, func(k spec.KeyMember) bool { return k.Path == "" && k.Name == name })
		switch {
		case at < 0:
			return -1
		case w.Windowed && at == len(w.Key)-1:
			return 0
		}
		return at + 1
	}
	for column, path := range s.Paths {
		switch name := rowformat.ColumnName(path); {
		case name == rowformat.WholeIdentity && w.Table:
			c.Whole = column
		case index(name) >= 0 && name != lower.RecordKey:
			c.Parts = append(c.Parts, operators.KeyPart{Column: column, Index: index(name)})
		}
	}
	for i, m := range s.Meta {
		if m.ReadsKeys() {
			c.Parts = append(c.Parts, operators.KeyPart{Column: len(s.Paths) + i, Index: index(lower.RecordKey)})
		}
	}
	return c
}

// configureResultsTable adapts a table's configuration to the records that operators.ResultKeys produces.
func (s *Source) configureResultsTable(c *tables.Config) {
	c.Keys, c.KeyPaths = []int{s.resultKeys().Whole}, nil
	c.FromRecordKey, c.ByRecord, c.Withdrawable, c.Rewritten = false, false, false, false
}

// stampReader returns the function that reads event times from the results of w. If needed is true, a step uses them,
// and a row without one is rejected.
func stampReader(w *spec.Writer, needed bool) operators.Stamps {
	if w.WindowMs > 0 {
		return func(b *dataflow.Batch, row int) (operators.Stamp, string) {
			start, _, _ := output.GroupOf(b.RecordKeys[row])
			return operators.OrderedStamp(dataflow.Time(start.Int()).Plus(w.WindowMs - 1)), ""
		}
	}
	reason := ""
	if needed {
		reason = "the row has no event time: " + rowformat.WhyUnstamped(w.Name)
	}
	return func(b *dataflow.Batch, row int) (operators.Stamp, string) {
		if s, ok := output.StampOf(b.RecordKeys[row], b.Headers[row]); ok && s.Time != dataflow.MinTime {
			return s, ""
		}
		return operators.OrderedStamp(dataflow.MinTime), reason
	}
}

// resultsText describes a source that reads another query.
func (s *Source) resultsText() string { return "query " + s.Writer.Name }

// resultsNode returns the plan node of a source that reads another query.
func (s *Source) resultsNode(id string) explain.Node {
	return explain.Node{ID: id, Kind: "source", Text: s.resultsText(), Inputs: []string{},
		Detail: map[string]any{"query": s.Writer.Name, "fields": s.resultFields()}}
}

// resultLines returns the lines of the plan text for a source that reads another query.
func (s *Source) resultLines() []string {
	lines := []string{"read " + s.resultsText()}
	if fields := s.resultFields(); len(fields) > 0 {
		lines = append(lines, "fields: "+strings.Join(fields, ", "))
	}
	return lines
}

func (s *Source) resultFields() []string {
	hidden := codecs.MemberPath(rowformat.WholeIdentity).String()
	return slices.DeleteFunc(s.pathTexts(), func(text string) bool { return text == hidden })
}
