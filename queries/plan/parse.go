package plan

import (
	"leat/codecs"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// Query is a parsed query with its relational tree.
type Query = lower.Query

// KeyRule says whether a plan may have the false keys of release 0.4, see package lower. One that may also has the
// arithmetic of that release, see expr.Settings.As04, so one flag of a stored query stands for both.
type KeyRule int

// The rules for keys.
const (
	// BestKeys is for new queries. It is ExactKeys, unless the spec is valid only with Keys04. For example, the key of its
	// sink may be a false key that happens to be unique.
	BestKeys  KeyRule = iota
	ExactKeys         // no false keys
	Keys04            // the keys of release 0.4
)

// Parse parses the text of a query. zones are the time zone rules from its creation, nil for the current ones.
func Parse(text []byte, zones codecs.ZoneRules) (*Query, spec.Problems) {
	return Names{Zones: zones}.Parse(text)
}

// Parse parses the text of a query that may read others, and the topics of sources. It uses only Zones, Others, Tables,
// SQLTables, Limited and Keys. The query is nil only if the text is SQL or not a JSON object.
func (n Names) Parse(text []byte) (*Query, spec.Problems) {
	return n.parse(text, lower.BindTo(n.SQLTables))
}

func (n Names) parse(text []byte, bind lower.Binder) (*Query, spec.Problems) {
	env := spec.Environment{Zones: n.Zones, Others: n.Others, Tables: n.Tables, Limited: n.Limited}
	return lower.Parse(text, env, bind, n.Keys == Keys04)
}

// Members returns the members of queries that steps and sinks describe, in the order in which rows pass the steps.
func Members(sinks sink.Kinds) []spec.Member { return append(lower.Members(), sinks.Description()) }
