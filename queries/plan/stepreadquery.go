package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/tables"
	"leat/queries/plan/explain"
	"leat/queries/plan/rowformat"
	"leat/queries/results/output"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// The source of the stage that stands for another query reads the result log of that query, see spec.Writer. The value
// of a record has the members of a row. Its key has the identity of the row, and its stamp the event time.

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
	// In the key of a record, the start of the window or null comes first.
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

// configureResultsTable adapts the table of a source to the records that operators.ResultKeys makes.
func (s *Source) configureResultsTable(c *tables.Config) {
	c.Keys, c.KeyPaths = []int{s.resultKeys().Whole}, nil
	c.FromRecordKey, c.ByRecord, c.Withdrawable, c.Rewritten = false, false, false, false
}

// stampReader returns the stamps of the results of a query. needed says that a step uses the event times.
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

// resultsNode returns the step of such a source.
func (s *Source) resultsNode(id string) explain.Node {
	return explain.Node{ID: id, Kind: "source", Text: s.resultsText(), Inputs: []string{},
		Detail: map[string]any{"query": s.Writer.Name, "fields": s.resultFields()}}
}

// resultLines returns the lines of such a source in the text of a plan.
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
