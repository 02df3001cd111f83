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

// Expects returns what the query expects of the table whose rows a source has.
func (s *Source) Expects() tablechange.Expected {
	return tablechange.Expected{
		Table: s.Described, ByPrimaryKey: s.ByPrimaryKey, Paths: s.Paths, SinkDigits: s.sinkDigits,
		ReaderDigits: s.readerDigits, SQL: s.SQLTable, Stream: !s.Table,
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

// LabelsSeen has, by the topic of a table, the spec.LabelChange.SchemaVersion of the last change of its enums before a
// spec was written. It lacks the tables without such a change.
type LabelsSeen map[string]uint64

// ConsiderLabels says which labels of enums the strings of the query mean. upstream returns PathsIn of the queries that
// this one reads. It is only called after a label has changed.
func (p *Plan) ConsiderLabels(seen LabelsSeen, upstream func(topic string, streams bool) []codecs.Path) {
	p.labelsSeen, p.upstreamPaths = seen, upstream
}

// Strings returns the string constants of the query.
func (p *Plan) Strings() []string { return p.query.Strings() }

// PathsIn returns the fields of a topic that the query depends on, also through other queries if ConsiderLabels has
// been called. With streams, it returns only those whose earlier values matter too.
func (p *Plan) PathsIn(topic string, streams bool) (paths []codecs.Path) {
	readsChanges := false // of a query that depends on the topic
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

// TopicsToWatch returns the topics that may be those of tables whose changes concern the query, sorted. With
// betweenCuts, it returns only those for which it is not enough to compare the columns at each cut.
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

// PresentTables returns the descriptions that ChangeOfTables needs.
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

// ChangeOfTables compares the tables of the query with their present descriptions. With betweenCuts, it leaves out the
// columns and the keys of the tables that it reads at cuts.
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

// PresentLabels returns the present descriptions of the user types that the plan compares, by their IDs in the plan. It
// leaves out the other enums, because ChangeOfTables does not check whether their labels have kept their ranks.
func (p *Plan) PresentLabels(present spec.PinnedTables) map[string]*sqltype.UserType {
	types := map[string]*sqltype.UserType{}
	for _, u := range p.comparedTypes() {
		types[u.ID] = tablechange.PresentType(u, present)
	}
	return types
}

// LabelsKeptBy describes the changes of labels that stop the query, and to which the spec of another plan has not been
// adapted. It returns "" if there are none.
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

// AdoptedTables returns SourceTables for a query that continues with its state after a change, see tablechange.Adopted.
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

// LostKey describes a "key" in the spec that was the key of its table for an earlier plan, and does not tell the rows
// apart for this one. It returns "" if there is none.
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

// SourceTables returns the descriptions of the topics of sources that the query reads; nil if there are none.
func (p *Plan) SourceTables() spec.PinnedTables { return p.query.SourceTables }
