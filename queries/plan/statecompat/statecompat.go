// Package statecompat decides whether a query can keep its stored state when its plan changes. That happens when the
// query is edited, when a column gets a wider type, and when a table or a query that it reads is redefined.
package statecompat

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/spec/lower"
)

// Plan has the parts of a query plan that determine its stored state and its results.
type Plan struct {
	Query       *lower.Query // the query, type-checked against the schemas of its topics
	Row         *codecs.Type // the type of the output rows
	Sinks       []sink.Sink
	WritesTopic bool                 // one of Sinks does
	Changes     bool                 // the query emits rows that it may later update or withdraw
	Sources     []*sourcebind.Source // the input topics of all stages
	Stages      []*Stage             // the plan's stages, each after the stages that it reads
	Aggregates  []*expr.Aggregate    // the aggregates of all groupings and window functions
	// Obstacle is the Change.Effect that says why the present edit cannot change what the state holds, or "".
	Obstacle string
	// ChangesKeySymbols means that the present edit reads an enum with other symbols than the stored keys have.
	ChangesKeySymbols bool
	// Rekeyed means that other fields tell the results apart than before the present edit.
	Rekeyed bool
	// StatefulNodes returns the stateful operators in graph order. It fails if the plan cannot be built.
	StatefulNodes func() ([]StatefulNode, error)
}

// Stage describes a stage of a plan.
type Stage struct {
	relation.Stage
	Rows    *relation.Node       // the root of the stage's operator tree
	Spec    *lower.Query         // the stage's spec; nil if the planner added the stage
	Sources []*sourcebind.Source // the stage's inputs; Topic is empty for an input that is another stage
	Window  *relation.Window     // nil if the stage has no groups
	Steps   []explain.Node
	Columns []string // the names of the columns before grouping, by position
	// Stored names the columns kept in state. It equals Columns if an operator keeps whole rows, and is otherwise nil.
	Stored []string
	// OutputInputs are the positions in Columns of the columns from which the stage computes its output.
	OutputInputs []int
	Ranking      *Ranking  // the stage's top-N operator; nil if there is none
	Groups       *Grouping // nil unless the stage has groups over a stream
	Having       string    // identifies the condition on its groups; "" if there is none
	// Identities describe what the state of the steps means, apart from Groups and the Ranking of groups. FilterID
	// identifies the filters whose rows may be stored, and OutputID the names and the values of the output fields.
	Identities         []Identity
	FilterID, OutputID string
	ConditionsID       string // identifies all filters before the groups
	// PatternInputs names the columns that a pattern keeps of the rows that wait for the watermark.
	PatternInputs []string
	// ViewsGroups means that the stage is over tables, but only selects from the changing groups of a stream. Viewed is
	// the stage that has these groups.
	ViewsGroups bool
	Viewed      *Stage
	// ExtendsJoin means that an edit has changed the columns of the join, so its buffered rows may differ from Stored.
	ExtendsJoin       bool
	AsksForEarlyPairs bool // the spec asks a join to emit matches on arrival, without waiting for the watermark
	OrderedJoins      bool // see plan.Choices
}

// Identity describes a step. Two plans have the same one if the step can continue with its state.
type Identity struct {
	Of string // completes "changes"
	ID string
}

// Ranking describes the top-N operator of a stage.
type Ranking struct {
	relation.TopN
	ID                string   // identifies the order, the partitions and the extent, whatever the fields are named
	ByExprs, PerExprs []string // the text of the sort (TopN.By) and partition (TopN.Per) expressions
	Plain             bool     // the operator keeps a small, fixed number of rows, without OFFSET or WITH TIES
	// PerWindow means that the stage ranks the input rows of each window, without aggregating them. The state then has
	// only the top rows of each open window, so an edit cannot change the ranking.
	PerWindow bool
}

func (p *Plan) last() *Stage { return p.Stages[len(p.Stages)-1] }

// IsStateless reports whether the query needs no state, because it computes each result from a single record.
func (p *Plan) IsStateless() bool {
	nodes, err := p.StatefulNodes()
	return err == nil && len(nodes) == 0 && !p.Changes
}
