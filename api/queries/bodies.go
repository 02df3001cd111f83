package queries

import "encoding/json"

// The types in this file describe bodies that package oneshot parses, and the plan that package plan writes.

// OnceQuery is a query of one range of records.
type OnceQuery struct {
	Source    Source      `json:"source"`
	Filter    any         `json:"filter,omitempty"` // an expression or a list of conditions
	Distinct  *OnceMember `json:"distinct,omitempty"`
	Aggregate *struct {
		GroupBy []string    `json:"group_by,omitempty"`
		Aggs    []Aggregate `json:"aggs,omitempty"`
	} `json:"aggregate,omitempty"`
	Window    *OnceMember `json:"window,omitempty"`
	Transform *struct {
		LeftFields []string `json:"left_fields,omitempty"`
		EmitRows   int      `json:"emit_rows,omitempty"`
	} `json:"transform,omitempty"`
}

// OnceMember is a member whose own members docs/http/one-time.md describes.
type OnceMember = map[string]any

// Source is a range of a partition: from an offset, or from the commit of a group on.
type Source struct {
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	Group     string      `json:"group,omitempty"`
	Offset    int64       `json:"offset,omitempty"`
	Limit     int         `json:"limit,omitempty"`
	EventTime string      `json:"event_time,omitempty"`
	Decode    *OnceMember `json:"decode,omitempty"`
}

// Condition is a filter as Ayder writes it.
type Condition struct {
	Field string          `json:"field,omitempty"`
	Op    string          `json:"op,omitempty"`
	Value json.RawMessage `json:"value,omitempty"`
	And   []Condition     `json:"and,omitempty"`
	Or    []Condition     `json:"or,omitempty"`
	Not   *Condition      `json:"not,omitempty"`
}

// Aggregate is a function over the records of a group.
type Aggregate struct {
	Fn    string `json:"fn"`
	Field string `json:"field,omitempty"`
	As    string `json:"as,omitempty"`
}

// OnceJoin joins two ranges.
type OnceJoin struct {
	Left  Source `json:"left"`
	Right Source `json:"right"`
	On    struct {
		LeftKey   string   `json:"left_key,omitempty"`
		RightKey  string   `json:"right_key,omitempty"`
		LeftKeys  []string `json:"left_keys,omitempty"`
		RightKeys []string `json:"right_keys,omitempty"`
	} `json:"on"`
	Window     *OnceMember `json:"window,omitempty"`
	Join       *OnceMember `json:"join,omitempty"`
	DedupeOnce bool        `json:"dedupe_once,omitempty"`
	Emit       *struct {
		LeftFields  []string `json:"left_fields,omitempty"`
		RightFields []string `json:"right_fields,omitempty"`
		MaxRows     int      `json:"max_rows,omitempty"`
		MissingAs   string   `json:"missing_as,omitempty"`
	} `json:"emit,omitempty"`
}

// Planned is the plan of a query.
type Planned struct {
	Name  string     `json:"name"`
	Nodes []PlanNode `json:"nodes"`
}

// PlanNode is a step of a plan with its figures.
type PlanNode struct {
	ID         string         `json:"id"`
	Stage      string         `json:"stage,omitempty"` // absent for the steps of the query itself
	Kind       string         `json:"kind"`
	Text       string         `json:"text"`
	Inputs     []string       `json:"inputs"`
	Detail     map[string]any `json:"detail,omitempty"`
	RowsIn     int64          `json:"rows_in"`
	RowsOut    int64          `json:"rows_out"`
	Busy       *float64       `json:"busy"` // share of time, from 0 to 1
	StateBytes int64          `json:"state_bytes"`
	Watermark  *int64         `json:"watermark"`
}
