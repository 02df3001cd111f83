package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/suggest"
	"leat/log/bus"
	"leat/queries/expr"
	"leat/queries/plan/relation"
	"leat/queries/results/output"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/spec"
)

// SinksOf returns the sinks of a query, and the problems with them. It uses only SinkKinds and Semantics.
func (n Names) SinksOf(q *Query) ([]sink.Sink, spec.Problems) {
	r := &spec.Reader{Reporter: q.Reporter()}
	return n.sinksOf(q, r), r.Problems()
}

func (n Names) sinksOf(q *Query, r *spec.Reader) (sinks []sink.Sink) {
	taken := map[string]bool{}
	for _, s := range q.Topics() {
		taken[s.Topic] = true
	}
	add := func(of output.Log, at *spec.Node, to sink.Target) {
		if to.Name == "" {
			return // the problem has been reported
		}
		if to.Topic != "" && taken[to.Topic] {
			r.Invalid(at.Member("topic"), "topic %q is read or written by this query already", to.Topic)
		}
		taken[to.Topic] = true
		s := sink.Sink{Log: of, Target: to, Members: q.Rows.Members}
		byKey := to.Connection != "" && to.Keys != nil
		s.Follow = to.WritesRecords() && !byKey && (of != output.Results || followsPartitions(q))
		rows := q.Rows
		if of == output.Results {
			s.Changes, s.Withdraws = rows.Changes != relation.AppendOnly, rows.Changes == relation.Retract
			s.AllKeys, s.Unique = rows.HasView(), s.Changes && rows.OverTables()
		}
		if !bindKeptKey(q, n.Semantics, &s, r) {
			bindKey(q, n.Semantics, &s, r)
		}
		checkKeptHeaders(q, &s, r)
		checkKeyFields(&s, r)
		checkNeeds(&s, r)
		sinks = append(sinks, s)
	}
	if q.Sink != nil {
		if to, ok := n.SinkKinds.Read(r, q.Sink); ok {
			add(output.Results, q.Sink, to)
		}
	}
	if q.Late != nil {
		add(output.Late, q.Late.At, topic.Target(q.Late.Topic))
	}
	if q.OnError != nil {
		add(output.Dead, q.OnError.At, topic.Target(q.OnError.Topic))
	}
	return sinks
}

// checkNeeds reports the members that a target needs and the output row lacks.
func checkNeeds(s *sink.Sink, r *spec.Reader) {
	for _, n := range s.Needs {
		if name := n.Value.Str; s.Members != nil && !slices.Contains(s.Members, name) {
			r.Invalid(n, "the output row has no member %q%s", name, suggest.OneOf(name, s.Members))
		}
	}
}

// bindKey resolves the key of the rows.
func bindKey(q *Query, semantics Semantics, s *sink.Sink, r *spec.Reader) {
	row := &OutputScope{Fields: expr.Fields{Settings: semantics.settings()}, Members: s.Members}
	topics := q.Topics()
	if len(topics) == 1 {
		row.Zone = topics[0].Instants.Zone
	}
	if slices.ContainsFunc(topics, func(s *spec.Source) bool { return s.Envelope != "" }) {
		row.Zone = cmp.Or(row.Zone, time.UTC)
		row.Envelope = &expr.Changes{Zone: row.Zone}
	}
	for i := range s.Keys {
		key := &s.Keys[i]
		var e *expr.Expr
		var err error
		switch {
		case s.Columns && s.Members == nil:
			e, err = expr.Field(row, key.Path)
			if key.Expr != "" || !isMember(key.Path) {
				err = fmt.Errorf(`the key of a table consists of members of the row, and %q is none: give it a name in `+
					`"select"`, key.Text)
			}
		case s.Columns, slices.Contains(s.Members, key.Text): // even if the name is not an identifier
			e, err = expr.Field(row, codecs.MemberPath(key.Text))
		case key.Expr != "":
			e, err = expr.Parse(key.Expr, row)
		default:
			e, err = expr.Field(row, key.Path)
		}
		if err != nil && strings.Contains(key.Expr, "key()") {
			err = fmt.Errorf(`the output row has no %s: give it a name in "select", and use that as the key; only a topic `+
				`can keep the whole key of a record, with "key": "key()"`, key.Text)
		}
		if err != nil {
			r.Invalid(key.At, "%v", err)
			continue // the query has a problem, so the sink is never used
		}
		part := sink.KeyPart{Expr: e.Value(), Text: e.String()}
		for _, column := range e.Columns() {
			if steps := row.Paths[column].Steps(); len(steps) > 0 {
				part.Members = append(part.Members, steps[0].Member)
			}
		}
		s.Key = append(s.Key, part)
	}
	s.Paths = row.Paths
}

// isMember reports whether a path names a member of the row itself.
func isMember(path codecs.Path) bool {
	steps := path.Steps()
	return len(steps) == 1 && steps[0].Member != "" && steps[0] == codecs.Step{Member: steps[0].Member}
}

// OutputScope is the expr.Scope of the JSON of output rows, which sinks and views read.
type OutputScope struct {
	expr.Fields
	Members []string // nil if they are not known
}

// Field implements expr.Scope.
func (s *OutputScope) Field(path codecs.Path) (col int, t expr.Type, err error) {
	if steps := path.Steps(); s.Members != nil && len(steps) > 0 && !slices.Contains(s.Members, steps[0].Member) {
		return 0, t, fmt.Errorf("the output row has no member %q%s", steps[0].Member,
			suggest.OneOf(steps[0].Member, s.Members))
	}
	return s.Fields.Field(path)
}

// followsPartitions reports whether each result row comes from one partition of the only source.
func followsPartitions(q *Query) bool {
	return !q.Rows.HasView() && !q.Rows.OverTables() && !q.MayCombineRows()
}

// sinkBinder checks the sinks of a query against its tree.
type sinkBinder struct {
	*catalog
	spec *Query // with types

	sinks       []sink.Sink
	sinkFormats []codecs.RowFormat // see Plan.sinkFormats
	warnings    spec.Warnings
	notices     spec.Warnings // see Plan.Notices
}

// bindSinks resolves the sinks of the query. Missing topics are created later.
func (b *sinkBinder) bindSinks() {
	b.sinks = b.sinksOf(b.spec, &spec.Reader{Reporter: b.Reporter})
	for i := range b.sinks {
		s := &b.sinks[i]
		b.refuseOwned(s)
		if s.Log != output.Results {
			continue
		}
		s.SetPins(b.Pins[min(len(b.spec.Topics()), len(b.Pins)):])
		if s.Connection != "" {
			b.bindBroker(s)
			continue
		}
		b.sinkFormat(s, b.Formats)
		b.warnLongNames(s)
		if s.Keyed() && s.Keys == nil && !b.spec.Flawed && b.Found() == 0 {
			s.Identity = b.rowIdentity()
		}
		if b.Sinks == nil {
			continue
		}
		if err := b.Sinks.Check(b.spec.Name, s.Target); err != nil {
			b.AddName(b.spec.Sink.Member(s.Kind), fault.Unprocessable, spec.CodeUnsupported, "%v", err)
		}
	}
}

// refuseOwned reports a sink to a topic that a source owns. A stored query is accepted, because the source may have
// taken the name later. Only its sink fails then.
func (b *sinkBinder) refuseOwned(s *sink.Sink) {
	topic, _ := b.Topics.Topic(s.Topic)
	if topic.Source() == "" || b.Existing {
		return
	}
	rule := bus.NoWriters
	if topic.Mirrored {
		rule = bus.NoMirrorWriters
	}
	at := b.spec.Sink
	switch s.Log {
	case output.Late:
		at = b.spec.Late.At
	case output.Dead:
		at = b.spec.OnError.At
	}
	b.addFault(at.Member("topic"), bus.OwnedError(s.Topic, rule))
}

// warnLongNames warns about members whose columns get other names.
func (b *sinkBinder) warnLongNames(s *sink.Sink) {
	for _, name := range s.Members {
		if s.Columns && len(name) > s.MaxName {
			b.warnings = append(b.warnings, fmt.Sprintf(`the name %q has more than %d bytes, so its column `+
				`gets a shorter one; choose that yourself in "select"`, name, s.MaxName))
		}
	}
}
