package plan

import (
	"fmt"
	"slices"

	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/tablechange"
)

// Expects returns what the query expects of the table whose rows a source has.
func (s *Source) Expects() tablechange.Expected {
	return tablechange.Expected{
		Table: s.described, ByPrimaryKey: s.byPrimaryKey, Paths: s.Paths, SinkDigits: s.sinkDigits,
		ReaderDigits: s.readerDigits, SQL: s.sqlTable,
	}
}

// SinkDigits returns the least precision with which a sink of the query stores a decimal; 0 if none has a limit.
func (p *Plan) SinkDigits() int {
	if !slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.StoresDigits() }) {
		return 0
	}
	return tablechange.LeastDigits(p.Row)
}

// ConsiderReaders makes the sinks of other queries count when a decimal gets more digits. digits returns the least
// SinkDigits of the queries that depend on the results, or 0. It is only called after such a change.
func (p *Plan) ConsiderReaders(digits func() int) {
	for i := range p.Sources {
		p.Sources[i].readerDigits = digits
	}
}

// ChangeOfTables compares the tables that the query reads at cuts with their present descriptions.
func (p *Plan) ChangeOfTables(present spec.SourceTables) (c tablechange.Change, _ error) {
	for i := range p.Sources {
		if s := &p.Sources[i]; s.Cuts && s.described != nil {
			now, err := present.SourceTable(s.Topic)
			if err != nil {
				return c, err
			}
			c.Compare(s.Expects(), now)
		}
	}
	return c, nil
}

// WithPresentColumns returns SourceTables with the present columns of the tables whose whole rows the query reads at
// cuts. A plan for the result has the state of this one, unless the effect of the change is Outdated.
func (p *Plan) WithPresentColumns(present spec.SourceTables) (spec.PinnedTables, error) {
	tables := slices.Clone(p.SourceTables())
	for i := range tables {
		t := &tables[i]
		passes := func(s Source) bool { return s.Topic == t.Topic && s.Cuts && s.Expects().PassesRows() }
		if !slices.ContainsFunc(p.Sources, passes) {
			continue
		}
		now, err := present.SourceTable(t.Topic)
		if err != nil {
			return nil, err
		}
		if now != nil {
			t.Row = now.Row
		}
	}
	return tables, nil
}

// LostKey describes a "key" in the spec that was the key of its table for an earlier plan, and does not tell the rows
// apart for this one. It returns "" if there is none.
func (p *Plan) LostKey(earlier *Plan) string {
	for i := range min(len(p.Sources), len(earlier.Sources)) {
		was, s := &earlier.Sources[i], &p.Sources[i]
		if !was.byPrimaryKey || !s.namesKey || s.described == nil {
			continue
		}
		isNew := func(name string) bool { return !slices.Contains(was.described.Key, name) }
		if len(s.described.Key) == 0 || slices.ContainsFunc(s.described.Key, isNew) {
			return fmt.Sprintf(`several rows of table %s may now have the same "key" %s, and "table": true would use the `+
				`key of the table`, s.described.Name, tablechange.KeyText(was.described))
		}
	}
	return ""
}

// NoticeTables returns the warnings about the tables of a running query. A query that reads a table without cuts cannot
// stop before a change, so it gets a warning about that.
func (p *Plan) NoticeTables(present spec.SourceTables) (warnings spec.Warnings) {
	var c tablechange.Change
	for i := range p.Sources {
		if s := &p.Sources[i]; s.described != nil && !s.Cuts {
			now, _ := present.SourceTable(s.Topic) // after an error there is nothing to compare with
			c.Compare(s.Expects(), now)
		}
	}
	if c.Effect == tablechange.Outdated || c.Outgrown {
		harm := "reads null for a missing column"
		if c.Outgrown {
			harm = "a sink may round or refuse values with more digits"
		}
		warnings = append(warnings, fmt.Sprintf(`%s, but the query still expects the table as it was, and %s: `+
			`"leat query edit %s --rebuild" computes the results again, with or without a change of the spec`, c, harm, p.Name))
	}
	if text := p.MarkerWarning(); text != "" {
		warnings = append(warnings, text)
	}
	return warnings
}

// IsOutdated reports whether a table has changed in a way that concerns the query, however it reads that table.
func (p *Plan) IsOutdated(present spec.SourceTables) bool {
	var c tablechange.Change
	for i := range p.Sources {
		now, _ := present.SourceTable(p.Sources[i].Topic) // after an error there is nothing to compare with
		c.Compare(p.Sources[i].Expects(), now)
	}
	return c.Effect >= tablechange.Retyped
}
