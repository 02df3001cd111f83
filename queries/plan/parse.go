package plan

import (
	"leat/codecs"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// Query is a parsed query with its relational tree.
type Query = lower.Query

// Parse parses the text of a query. zones are the time zone rules from its creation, nil for the current ones.
func Parse(text []byte, zones codecs.ZoneRules) (*Query, spec.Problems) {
	return Names{Zones: zones}.Parse(text)
}

// Parse parses the text of a query that may read others, and the topics of sources. It uses only Zones, Others, Tables,
// SQLTables, Limited, Semantics and, if it is set, Topics. The query is nil only if the text is SQL or not a JSON
// object.
func (n Names) Parse(text []byte) (*Query, spec.Problems) { return n.ParseDraft(spec.Text(text)) }

// ParseDraft is like Parse, for a query that may have no text.
func (n Names) ParseDraft(draft spec.Draft) (*Query, spec.Problems) {
	q, problems := n.parse(draft, lower.BindTo(n.SQLTables))
	if fallback, ok := n.fallbackFor(q); ok && len(problems) > 0 {
		return fallback.ParseDraft(draft)
	}
	return q, problems
}

func (n Names) parse(draft spec.Draft, bind lower.Binder) (*Query, spec.Problems) {
	env := spec.Environment{Zones: n.Zones, Others: n.Others, Tables: n.Tables, Limited: n.Limited}
	if n.Topics != nil && !n.Existing {
		env.IsMirror = func(name string) bool {
			topic, _ := n.Topics.Topic(name)
			return topic.Mirrored
		}
	}
	return lower.Parse(draft, env, bind, n.As04())
}

// Members returns the members of queries that steps and sinks describe, in the order in which rows pass the steps.
func Members(sinks sink.Kinds) []spec.Member { return append(lower.Members(), sinks.Description()) }
