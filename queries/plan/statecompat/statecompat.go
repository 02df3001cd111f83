// Package statecompat decides whether a query can keep its stored state when its plan changes. That happens when the
// query is edited, when a column gets a wider type, and when a table or a query that it reads is redefined.
package statecompat

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
	"leat/queries/plan/sourcebind"
	"leat/queries/sink"
	"leat/queries/spec/lower"
)

// Plan describes what the state and the results of a plan depend on.
type Plan struct {
	Query      *lower.Query // with the types of its topics
	Row        *codecs.Type // of the output rows
	Sinks      []sink.Sink
	Changes    bool                 // the query also emits rows that are not final
	Sources    []*sourcebind.Source // the topics of all stages
	Stages     []*Stage             // each after the stages that it reads
	Aggregates []*expr.Aggregate    // of all groups and window functions
	// StatefulNodes returns the stateful operators in graph order. It fails if the plan cannot be built.
	StatefulNodes func() ([]StatefulNode, error)
}

// Stage describes a stage of a plan.
type Stage struct {
	relation.Stage
	Rows    *relation.Node       // the root of its tree
	Spec    *lower.Query         // nil for a stage that a rewrite has added
	Sources []*sourcebind.Source // those that read other stages have no Topic
	Steps   []explain.Node
	Columns []string // the names of the columns before grouping, by position
	Stored  []string // equal to Columns if a step stores whole rows, and otherwise nil
	// OutputInputs are the positions of the columns from which the stage computes values for its readers.
	OutputInputs      []int
	Ranking           *Ranking // nil without a relation.TopN
	HasJoin           bool
	AsksForEarlyPairs bool // one of its joins is relation.Join.Early
	Joins06           bool // see plan.Semantics
}

// Ranking describes the top-N step of a stage.
type Ranking struct {
	relation.TopN
	ByExprs, PerExprs []string // the expressions of By and Per, as text
	Plain             bool     // see top.Config.IsPlain
	// PerWindow means that ungrouped rows are ranked in windows. The state then has only the top rows of each open
	// window, so they cannot be ranked in another way.
	PerWindow bool
}

func (p *Plan) last() *Stage { return p.Stages[len(p.Stages)-1] }

// IsStateless reports whether each result follows from a single record.
func (p *Plan) IsStateless() bool {
	nodes, err := p.StatefulNodes()
	return err == nil && len(nodes) == 0 && !p.Changes
}
