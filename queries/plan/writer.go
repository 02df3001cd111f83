package plan

import (
	"cmp"
	"slices"
	"time"

	"leat/codecs"
	"leat/operators"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// Reads returns the other queries that the query reads; nil if there are none.
func (p *Plan) Reads() spec.Pinned { return p.query.Reads }

// HasUnorderedResults reports whether the results are a stream that is not ordered by event time. Their stamps then
// have to carry watermarks.
func (p *Plan) HasUnorderedResults() bool { return p.last().isUnordered() }

func (s *stage) isUnordered() bool { return s.rows.Order == relation.Partitioned || s.hasPairs }

// Partitioned reports whether the results are a stream whose rows belong to partitions.
func (p *Plan) Partitioned() bool { return p.last().rows.Order == relation.Partitioned }

// AsWriter describes the results for other queries that read them. The catalogue fills in the fields that only it
// knows.
func (p *Plan) AsWriter() spec.Writer {
	s := p.last()
	rows, endless := s.rows, slices.ContainsFunc(p.Sources, func(s Source) bool { return !s.UntilEnd })
	w := spec.Writer{
		Name: s.Name, Table: !s.hasFinalRows(), Partitioned: p.Partitioned(), OneRow: rows.OneRow, Grouped: rows.Grouped,
		Windowed: rows.Windowed, WindowMs: s.fixedLength(), Members: rows.Members, Row: spec.AsStored(p.Row),
		Silent: !rows.IsTable() && !s.hasFinalRows() && endless, Sources: p.follows, OutOfStep: p.outOfStep(),
	}
	w.LacksDelay = w.Partitioned && !w.Table && slices.ContainsFunc(p.Sources, func(s Source) bool {
		return !s.StatesDelay && s.hasOwnTimes()
	})
	w.HasFractions = p.writesFractions()
	if w.Table || w.Grouped {
		w.Key, w.NullableKey = keyMembersOf(rows.Key), w.Table && rows.NullableKey
	}
	var zones []string
	for i := range p.Sources {
		s, zone := &p.Sources[i], ""
		if s.Options != nil || s.Writer != nil && s.Writer.Evolves {
			w.Evolves, zone = true, "UTC"
		}
		if s.Described != nil || s.Writer != nil && s.Writer.OfTables {
			w.Evolves, w.OfTables, zone = true, true, "UTC"
		}
		if s.Instants.Zone != nil {
			zone = s.Instants.Zone.String()
		}
		zones = append(zones, zone)
	}
	if len(slices.Compact(zones)) == 1 {
		w.Zone = zones[0]
	}
	if bound := p.query.Statement; bound != nil { // SQL spells its values as the tables of database sources do
		w.HasSQL, w.Evolves, w.OfTables, w.Zone = true, true, true, "UTC"
		w.UserTypes = bound.UserTypes
		for i, unit := range bound.Units() {
			addUnit(&w, bound.Columns[i].Member, unit.Name())
		}
	}
	if member, unit := timeMember(rows); unit == "" {
		w.EventTime = member
	} else {
		w.CountedTime = member
		addUnit(&w, member, unit)
	}
	return w
}

// addUnit records the time unit of a field in w.TimeUnits, unless unit is "".
func addUnit(w *spec.Writer, member, unit string) {
	if unit == "" {
		return
	}
	if w.TimeUnits == nil {
		w.TimeUnits = map[string]string{}
	}
	w.TimeUnits[member] = unit
}

// timeMember returns the output field that carries the event time of a stream, or "" if there is none. unit is the name
// of its unit, if the source states one.
func timeMember(rows *relation.Node) (member, unit string) {
	source, read := relation.Find[relation.Source](rows)
	if rows.Order != relation.Partitioned {
		return "", ""
	}
	name := ""
	if scan, n := relation.Find[relation.Scan](read); n != nil {
		from := scan.From.(*sourcebind.Source)
		_, isField := source.EventTime.Expr.Column()
		if from.Writer != nil {
			name, unit = cmp.Or(from.Writer.EventTime, from.Writer.CountedTime), from.Writer.TimeUnits[from.Writer.CountedTime]
		} else if isField && cmp.Or(from.Instants.Zone, time.UTC) == time.UTC {
			name, unit = rowformat.ColumnName(source.EventTime.Expr.Tree.Field()), from.Instants.Unit.Name()
		}
	} else if _, union := relation.Find[relation.Union](read); union != nil && len(union.Inputs) == 1 {
		name, unit = timeMember(union.Inputs[0])
	}
	for _, member := range append([]string{name}, rows.Members...) {
		e, err := rows.Value(codecs.MemberPath(member))
		if name != "" && err == nil && e.Yields(relation.Column{ID: read.Resolve(codecs.MemberPath(name))}) {
			return member, unit
		}
	}
	return "", ""
}

// keyMembersOf converts a key to the form that readers store.
func keyMembersOf(key []relation.Column) (members []spec.KeyMember) {
	for _, c := range key {
		switch {
		case c.Hidden || !c.IsField() && c.Name == lower.RecordKey:
			members = append(members, spec.KeyMember{Name: c.Name})
		case !c.IsField():
			members = append(members, spec.KeyMember{Name: "(" + c.Name + ")"})
		default:
			members = append(members, spec.KeyMember{Name: c.Name, Path: c.Path.String()})
		}
		members[len(members)-1].Caseless = c.Caseless
		members[len(members)-1].Implied = c.Implied
	}
	return members
}

// hasFinalRows reports whether the results of a query are a stream. Groups without an end have no final rows.
func (s *stage) hasFinalRows() bool { return !s.rows.IsTable() && !s.Window.Endless() }

// fixedLength returns spec.Writer.WindowMs.
func (s *stage) fixedLength() int64 {
	if w := s.Window; w != nil && w.Calendar == nil && !s.rows.IsTable() {
		return cmp.Or(w.TumblingMs, w.HoppingMs)
	}
	return 0
}

// stampResults stores event times with the results, unless a reader can derive them from the record keys.
func (s *stage) stampResults(project *operators.Project, l layout) {
	if !s.hasFinalRows() || s.fixedLength() > 0 {
		return
	}
	project.Stamp(operators.Stamping{End: l.at(s.windowEnd), Unordered: s.isUnordered()})
}
