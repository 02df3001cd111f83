package spec

import (
	"cmp"
	"slices"

	"leat/codecs"
)

// source reads a source, except for its member "table".
func (p *parser) source(n *Node) (s Source) {
	if n.Kind == codecs.Array {
		return p.union(n)
	}
	s.At, s.Steps = n, map[string]any{}
	known := slices.Concat(sourceMembers, []string{"table", "query", "values"})
	for _, step := range p.env.Steps {
		if step.OfSource {
			known = append(known, step.Name)
		}
	}
	if s.unknown = p.refuseSQL(n) || p.refuseSQL(n.Member("query")); s.unknown {
		return s
	}
	if !p.Object(n, `"source" has to be an object like {"topic": "flights"}`, known...) {
		return s
	}
	s.Filter = p.Filter(n.Member("filter"))
	for _, step := range p.env.Steps {
		if m := n.Member(step.Name); m != nil && step.OfSource {
			s.Steps[step.Name] = step.Read(p.Reader, p.spec, m)
		}
	}
	switch {
	case n.Member("values") != nil:
		p.values(n, &s)
	case n.Member("query") != nil:
		p.reference(n, &s)
	default:
		p.topic(n, &s)
	}
	return p.rolling(p.insertOnly(s))
}

// topic reads a source that names a topic.
func (p *parser) topic(n *Node, s *Source) {
	if topic := n.Member("topic"); topic == nil {
		p.Invalid(n, `field "topic" is missing in "source"`)
	} else if topic.Kind == codecs.Array {
		p.Invalid(topic, `"topic" must be a single name: to read several topics, write a union like `+
			`"source": [{"topic": "web"}, {"topic": "store"}]`)
	} else if text, ok := p.Text(topic); ok && text == "" {
		p.Invalid(topic, `"topic" is empty`)
	} else {
		s.Topic = text
	}
	s.compacted = p.env.IsCompacted != nil && p.env.IsCompacted(s.Topic)
	p.topicMembers(n, s)
}

// TopicNode returns the node at which problems with the topic of a source are reported.
func (s *Source) TopicNode() *Node { return cmp.Or(s.At.Member("topic"), s.At) }

// topicMembers reads the members of a source that say which records of its topic are read, and how.
func (p *parser) topicMembers(n *Node, s *Source) {
	if m := n.Member("start"); m != nil {
		s.Start = startReader{p.Reader}.start(m)
	}
	if m := n.Member("until"); m != nil {
		if s.UntilEnd = m.Kind == codecs.String && m.Value.Str == "end"; !s.UntilEnd {
			p.Invalid(m, `"until" must be "end"; leave it out to keep the query running`)
		}
	}
	if m := n.Member("event_time"); m != nil {
		if field, ok := p.FieldOrExpr(m); ok {
			s.EventTime = &field
		}
	}
	s.Instants = p.Instants(n.Member("event_time_unit"), n.Member("time_zone"), n.Member("event_time") != nil)
	s.MaxOutOfOrderness = p.duration(n.Member("max_out_of_orderness"))
	s.MaxAhead = p.positive(n.Member("max_ahead"),
		`"max_ahead" must be at least 1ms; leave it out for the default`)
	s.IdleTimeout = p.positive(n.Member("idle_timeout"),
		`"idle_timeout" must be at least 1ms; leave it out to always wait for idle partitions`)
	advance := n.Member("idle_advance")
	if s.IdleAdvance = p.Flag(advance); s.IdleAdvance && n.Member("idle_timeout") == nil {
		p.Invalid(advance, `"idle_advance" needs "idle_timeout", the time without new records after which it applies`)
	}
	s.MaxDelay, s.LiveFrom = p.maxDelay(n, s.Topic), p.liveFrom(n)
	s.StatesDelay = s.MaxDelay > 0 || n.Member("max_out_of_orderness") != nil
	p.formatOf(n, s)
	s.Envelope = p.envelope(n)
	p.describeTopic(s)
}

// lateness reads "allowed_lateness". n may be nil.
func (p *parser) lateness(n *Node) (ms int64) {
	ms = p.duration(n)
	p.zeroLateness = p.zeroLateness || n != nil && ms == 0
	return ms
}

// ReplacedByMaxDelay returns the members of a source that cannot be combined with "max_delay".
func ReplacedByMaxDelay(source *Node) []string {
	all := []string{"max_out_of_orderness", "idle_timeout", "idle_advance", "max_ahead"}
	return slices.DeleteFunc(all, func(name string) bool { return source.Member(name) == nil })
}

// maxDelay reads the field "max_delay" of a source.
func (p *parser) maxDelay(source *Node, topic string) (ms int64) {
	m := source.Member("max_delay")
	if m == nil {
		return 0
	}
	if p.env.IsMirror != nil && p.env.IsMirror(topic) {
		p.Invalid(m, `"max_delay" cannot be used with topic %q, which is copied from Kafka: a backlog or an outage would `+
			`make its rows late. Set "max_out_of_orderness" to that time instead, and add "idle_timeout" and "idle_advance" `+
			`to close windows while no records come`, topic)
		return 0
	}
	if source.Member("event_time") == nil {
		p.Invalid(m, `"max_delay" needs "event_time"; without both, rows have their append time and are never late`)
	}
	for _, name := range ReplacedByMaxDelay(source) {
		p.Invalid(source.Member(name), `%q cannot be combined with "max_delay", which replaces it: remove %[1]q`, name)
	}
	return p.positive(m, `"max_delay" must be at least 1ms, because it takes time to store a record`)
}

// liveFrom reads the field "live_from" of a source.
func (p *parser) liveFrom(source *Node) (ms int64) {
	m := source.Member("live_from")
	if m == nil {
		return 0
	}
	if source.Member("max_delay") == nil {
		p.Invalid(m, `"live_from" needs "max_delay", which applies to the records that are stored from then on`)
	}
	return max(0, p.appendTime(m))
}

// Instants reads the format of event times.
func (p *Reader) Instants(unitNode, zoneNode *Node, hasField bool) (read codecs.Instants) {
	if m := unitNode; m != nil {
		text, ok := p.Text(m)
		unit, known := codecs.ParseTimeUnit(text)
		switch {
		case !ok:
		case !known:
			p.Invalid(m, `"event_time_unit" must be %s, not %q`, QuotedList(codecs.TimeUnitNames()), text)
		case !hasField:
			p.Invalid(m, `"event_time_unit" has no meaning without "event_time": add that, or remove the unit`)
		}
		read.Unit = unit
	}
	read.Zone = p.zone(zoneNode)
	return read
}
