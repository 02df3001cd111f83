package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/plan/tablechange"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/sql/sqltype"
)

// Expects returns what the query expects of the database table that the source reads.
func (s *Source) Expects() tablechange.Expected {
	return tablechange.Expected{
		Table: s.Described, ByPrimaryKey: s.ByPrimaryKey, Paths: s.Paths, SinkDigits: s.sinkDigits,
		ReaderDigits: s.readerDigits, SQL: s.SQLTable, Stream: !s.Table,
	}
}

// SinkDigits returns the lowest precision with which a sink of the query stores decimals, or 0 if none has a limit.
func (p *Plan) SinkDigits() int {
	if !slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.StoresDigits() }) {
		return 0
	}
	return tablechange.LeastDigits(p.Row)
}

// ConsiderReaders makes ChangeOfTables also check the sinks of downstream queries when a decimal column gains digits.
// digits returns the lowest SinkDigits among those queries, or 0. It is called only after such a change.
func (p *Plan) ConsiderReaders(digits func() int) {
	for i := range p.Sources {
		p.Sources[i].readerDigits = digits
	}
}

// LabelsSeen maps the topic of a table to the spec.LabelChange.SchemaVersion of the last enum change before the spec
// was written. Tables without such a change have no entry.
type LabelsSeen map[string]uint64

// ConsiderLabels records which version of the enum labels the query's string constants refer to. upstream returns
// PathsIn for the queries that this one reads. It is called only after a label has changed.
func (p *Plan) ConsiderLabels(seen LabelsSeen, upstream func(topic string, streams bool) []codecs.Path) {
	p.labelsSeen, p.upstreamPaths = seen, upstream
}

// Strings returns the string constants of the query.
func (p *Plan) Strings() []string { return p.query.Strings() }

// PathsIn returns the fields of topic that the query depends on. After ConsiderLabels, that includes dependencies
// through other queries. If streams is true, it returns only the fields that are read as a stream, whose earlier values
// matter too.
func (p *Plan) PathsIn(topic string, streams bool) (paths []codecs.Path) {
	readsChanges := false // it reads, as a stream, a query that depends on the topic
	for i := range p.Sources {
		s := &p.Sources[i]
		if s.Topic == topic && !(streams && s.Table) {
			paths = append(paths, s.Paths...)
		}
		readsChanges = readsChanges || !s.Table && s.Writer != nil && slices.Contains(s.Writer.Topics, topic)
	}
	if p.upstreamPaths != nil {
		paths = append(paths, p.upstreamPaths(topic, streams && !readsChanges)...)
	}
	return paths
}

// TopicsToWatch returns, sorted, the topics whose table changes may affect the query. If betweenCuts is true, it omits
// the topics for which comparing the columns at each cut is enough.
func (p *Plan) TopicsToWatch(betweenCuts bool) (topics []string) {
	hasStrings := len(p.Strings()) > 0
	for i := range p.Sources {
		switch s := &p.Sources[i]; {
		case s.Described != nil && (hasStrings || !s.Cuts || !betweenCuts):
			topics = append(topics, s.Topic)
		case s.Writer != nil && hasStrings:
			topics = append(topics, s.Writer.Topics...)
		}
	}
	for _, u := range p.comparedTypes() {
		for _, from := range u.From {
			topics = append(topics, from.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// PresentTables fetches the current table descriptions that ChangeOfTables needs.
func (p *Plan) PresentTables(present spec.SourceTables) (tables spec.PinnedTables, _ error) {
	for _, topic := range p.TopicsToWatch(false) {
		now, err := present.SourceTable(topic)
		if err != nil {
			return nil, err
		}
		if now != nil {
			tables = append(tables, *now)
		}
	}
	return tables, nil
}

// ChangeOfTables compares the tables as the plan expects them with their current descriptions. If betweenCuts is true,
// it skips the columns and keys of the tables that are read only at cuts.
func (p *Plan) ChangeOfTables(present spec.PinnedTables, betweenCuts bool) (c tablechange.Change) {
	for i := range present {
		now := &present[i]
		for k := range p.Sources {
			if s := &p.Sources[k]; s.Topic == now.Topic && !(s.Cuts && betweenCuts) {
				c.Compare(s.Expects(), now)
			}
		}
		c.CompareLabels(p.labelUse(now.Topic), now)
		for _, u := range p.comparedTypes() {
			c.CompareUserType(u, p.Strings(), now)
		}
	}
	return c
}

// comparedTypes returns sql.Query.Compared. It is nil for a spec, which compares all texts by their bytes.
func (p *Plan) comparedTypes() []*sqltype.UserType {
	if p.query.Statement == nil {
		return nil
	}
	return p.query.Statement.Compared
}

// DependsOnUserTypes reports whether a statement compares or returns an enum or a citext.
func (p *Plan) DependsOnUserTypes() bool {
	s := p.query.Statement
	return s != nil && len(s.Compared)+len(s.UserTypes) > 0
}

// PresentLabels returns the current descriptions of the user types that the plan compares, keyed by their IDs in the
// plan. It omits other enums, because ChangeOfTables does not check whether their labels have kept their order.
func (p *Plan) PresentLabels(present spec.PinnedTables) map[string]*sqltype.UserType {
	types := map[string]*sqltype.UserType{}
	for _, u := range p.comparedTypes() {
		types[u.ID] = tablechange.PresentType(u, present)
	}
	return types
}

// LabelsKeptBy describes the label changes that stop this query and that the edited plan next does not account for
// either. It returns "" if there are none.
func (p *Plan) LabelsKeptBy(next *Plan, present spec.PinnedTables) string {
	var c tablechange.Change
	for i := range present {
		c.CompareKeptLabels(p.labelUse(present[i].Topic), &present[i], next.Strings())
	}
	return c.String()
}

func (p *Plan) labelUse(topic string) tablechange.LabelUse {
	paths := func(streams bool) []codecs.Path { return p.PathsIn(topic, streams) }
	return tablechange.LabelUse{Strings: p.Strings(), Since: p.labelsSeen[topic], Paths: paths}
}

// AdoptedTables returns the new SourceTables of a query that keeps its state after a table change, see
// tablechange.Adopted.
func (p *Plan) AdoptedTables(present spec.PinnedTables) spec.PinnedTables {
	tables := slices.Clone(p.SourceTables())
	for i := range tables {
		var readings []tablechange.Expected
		for k := range p.Sources {
			if s := &p.Sources[k]; s.Topic == tables[i].Topic && s.Described != nil {
				readings = append(readings, s.Expects())
			}
		}
		if now, _ := present.SourceTable(tables[i].Topic); now != nil && readings != nil {
			tables[i] = tablechange.Adopted(readings, now)
		}
	}
	return tables
}

// LostKey describes an explicit "key" that was the table's primary key in the earlier plan, but is no longer unique. It
// returns "" if there is none.
func (p *Plan) LostKey(earlier *Plan) string {
	for i := range min(len(p.Sources), len(earlier.Sources)) {
		was, s := &earlier.Sources[i], &p.Sources[i]
		if !was.ByPrimaryKey || !s.NamesKey || s.Described == nil {
			continue
		}
		isNew := func(name string) bool { return !slices.Contains(was.Described.Key, name) }
		if len(s.Described.Key) == 0 || slices.ContainsFunc(s.Described.Key, isNew) {
			return fmt.Sprintf(`several rows of table %s may now have the same "key" %s, and "table": true would use the `+
				`key of the table`, s.Described.Name, tablechange.KeyText(was.Described))
		}
	}
	return ""
}

// SourceTables returns the descriptions of the database tables that the query reads, or nil if there are none.
func (p *Plan) SourceTables() spec.PinnedTables { return p.query.SourceTables }
