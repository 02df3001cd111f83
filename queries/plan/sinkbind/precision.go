package sinkbind

import (
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/sink"
	"leat/queries/spec"
)

// PrecisionWarnings warns about times that are truncated to milliseconds although the sink could store more digits. row
// is the type of the output rows. Source.Paths, the list of fields that the query reads, must already be set in each
// source.
func PrecisionWarnings(
	b *sourcebind.Binding, sinks []sink.Sink, row *codecs.Type, sources []*sourcebind.Source,
) (warnings spec.Warnings) {
	if !b.Details.Records && !b.Details.Columns || !row.Contains(mayBeFineTime) {
		return nil
	}
	add := func(names []string, why string) {
		if len(names) == 0 {
			return
		}
		for i, name := range names {
			names[i] = strconv.Quote(name)
		}
		slices.Sort(names)
		warnings = append(warnings, `the times in `+strings.Join(slices.Compact(names), ", ")+` are truncated to `+
			`milliseconds `+why)
	}
	stage := `a stage in "with"`
	if b.Query.Statement != nil {
		stage = "a subquery in WITH"
	}
	for _, s := range sources {
		// SQL and queries over change data capture events lose no digits: they pass times on as text.
		if s.Writer != nil && !s.Writer.Evolves && !s.Writer.HasSQL && !s.Writer.HasFractions {
			add(fineTimes(s), "in the results of query "+s.Writer.Name+": to keep all digits, make that query "+stage)
		}
	}
	if b.Query.Statement == nil && slices.ContainsFunc(sources, func(s *sourcebind.Source) bool { return s.Details }) {
		add(truncatedKeyFields(sinks, row), `in the key of the sink, so rows within one millisecond replace each other`)
	}
	return warnings
}

// mayBeFineTime reports whether t may be more precise than milliseconds. That includes SQL times of unknown unit.
func mayBeFineTime(t *codecs.Type) bool {
	isTime := t.Logical == codecs.LogicalTimestamp || t.Logical == codecs.LogicalLocalTimestamp ||
		t.Logical == codecs.LogicalTime
	return t.IsFineTime() || isTime && t.SecondDigits() > 3
}

func hasFineTimes(t *codecs.Type) bool { return t.Contains((*codecs.Type).IsFineTime) }

// fineTimes returns the fields with sub-millisecond times that s reads from the results of another query.
func fineTimes(s *sourcebind.Source) (names []string) {
	for _, path := range s.Paths {
		switch t, _ := s.Writer.Row.At(path); {
		case !hasFineTimes(t):
		case len(path.Steps()) > 0:
			names = append(names, path.String())
		default:
			names = append(names, fineTimeFields(t)...)
		}
	}
	return names
}

func fineTimeFields(row *codecs.Type) (names []string) {
	for _, f := range row.Fields {
		if hasFineTimes(f.Type) {
			names = append(names, f.Name)
		}
	}
	return names
}

// truncatedKeyFields returns the key fields of a table sink whose times get truncated to milliseconds.
func truncatedKeyFields(sinks []sink.Sink, row *codecs.Type) []string {
	if len(sinks) == 0 || !sinks[0].Columns || sinks[0].HasDetailedKeys() {
		return nil
	}
	return slices.DeleteFunc(fineTimeFields(row), func(name string) bool {
		return !slices.ContainsFunc(sinks[0].Paths, codecs.MemberPath(name).Equal)
	})
}
