// Package spec parses the JSON of queries. Parse finds every problem at once, each with its JSON
// pointer, line and column. Package lower turns the result into a relational tree, and checks fields and types.
package spec

import (
	"leat/codecs"
	"leat/log/bus"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/sql/linerecord"
)

// Query is a query as written in the spec. Its syntax has been checked and defaults are set, but names are not resolved
// and expressions are not parsed. It is immutable. A stage of a query is a Query too, without what concerns the whole.
type Query struct {
	Name            string
	Stages          []*Query       // those that the query reads, directly or not, each after the ones that it reads
	Sources         []Source       // one source, or those of the joins, the left side first; see also Topics
	SQL             *Node          // the field "sql", which takes the place of all steps; nil if there is none
	Join            *Join          // nil = there is one source
	Steps           map[string]any // by member: what Step.Read has returned
	Namespaces      []string       // key-value namespaces that steps read
	Added           []string       // members that steps add to the rows
	GroupBy         []Field
	Aggregate       []Aggregate      // as written
	Window          *relation.Window // nil = no groups; without "window", they are running ones
	Having          *Filter          // condition on grouped rows; nil = every row
	Select          []Select         // as written; nil = there is no "select"
	Wildcard        *Wildcard        // nil unless "select" has one; Select has its other members
	Top             *Top             // nil = all rows
	AllowedLateness int64            // ms
	Sink            *Node            // the member, which package sink reads; nil = only the query's own result log
	Late            *Copy            // nil = only its late log
	OnError         *Copy            // nil = only its dead-letter log
	StopOnError     bool             // the first dead letter ends the query
	Changes         bool             // emit "changes", as written or by default; false if it only concerns a join
	EarlyPairs      bool             // emit "changes" is written in a stage that joins streams
	ChangesEveryMs  int64            // minimum time between changes
	MaxStateBytes   int64            // limit on the memory of the state; 0 = none of its own
	MaxDiskBytes    int64            // limit on the keys and values of the state that can be on disk; 0 = none
	Limited         bool             // Environment.Limited; set for the whole query
	Results         bus.Retention    // retention of each log: results, late rows and dead letters
	DropLatest      *Node            // "keep_latest" if it is false: trimmed results also leave the view; otherwise nil
	Zones           codecs.ZoneRules // rules of the time zones that it names

	Reads Pinned // the other queries that the spec names
	// SourceTables describes the topics of sources that the stages read. Only the whole query has them.
	SourceTables PinnedTables
	Implicit     bool // the stage is not in "with": it is an entry of a union, or a part of a stage that is split
	// PartOf is the member of "with" whose spec has the steps of this stage. It is "" for the query itself and its
	// implicit stages.
	PartOf string

	At       *Node     // the whole text, or the member of "with"
	Flawed   bool      // Parse found problems
	Warnings Warnings  // about numbers that seem to be in another unit
	Seconds  []Mistake // the durations in milliseconds that are whole minutes or hours in seconds

	// NeedsMeanings means that the stage needs feature.Meanings.
	NeedsMeanings bool

	doc          *document
	paths        int     // the largest number of ways by which a record reaches the stage through unions
	endless      bool    // a source of the stage, or of an earlier one, lacks "until"
	changeStream *Source // the rows are still the changes in this topic, see Source.changeStream; nil if they are not
}

// Reporter collects further problems with the query.
func (q *Query) Reporter() *Reporter { return &Reporter{doc: q.doc} }

// Source is the field "source".
type Source struct {
	Topic string
	// Writer is set if Topic has the results of another query. Such a source is the only one of an implicit stage.
	Writer    *Writer
	Described *SourceTable // nil unless a source owns the topic
	Values    *Values      // constants in place of a topic. Such a source is the only one of an implicit stage.
	// Shared is a name that is the same for all sources that read a topic in the same way; "" if no other one does.
	Shared string
	// From has the stage that is read, or the entries of a union; nil for a topic. If it is set, only Filter, Steps, Table
	// and Newest say more about the rows.
	From              []*Query
	Newest            bool  // the stage has a stream, and Table keeps the newest row of each key
	InsertOnly        bool  // the stage has a stream, and Table has each of its rows
	Rolling           bool  // the stage has a stream, and Filter makes a table of it with now()
	LatenessMs        int64 // the largest "allowed_lateness" of the stages that judge its rows
	Start             Start
	UntilEnd          bool
	Filter            *Filter            // of records, before anything else; nil = every one
	Steps             map[string]any     // by member: what Step.Read has returned
	EventTime         *Field             // nil = the append time, or Kafka's timestamp in a mirror
	Timeless          bool               // see Reading
	Instants          codecs.Instants    // how event times are written
	MaxDelay          int64              // ms from an event to its append time; 0 = event times move the watermark
	LiveFrom          int64              // append time in epoch ms before which MaxDelay does not apply; 0 = none
	MaxAhead          int64              // ms; 0 = the default of operators.EventTime
	StatesDelay       bool               // the spec says how long to wait for its rows, even if that is 0
	MaxOutOfOrderness int64              // ms
	IdleTimeout       int64              // ms; 0 = there is none
	IdleAdvance       bool               // event time advances with the clock while all partitions are idle
	Format            string             // "" = that of the schema, or JSON
	Schema            string             // a subject, subject:version, or text; "" = the topic's
	Message           string             // see codecs.FormatSpec
	Lines             *linerecord.Format // nil unless Format is one of that package
	Envelope          string             // EnvelopeDebezium or EnvelopeConnect; "" = none

	Table *Table // nil = a stream

	// Versioned means that the source is the table on the right side of a stream's join, as with as_of in SQL.
	Versioned bool
	// Static means that the source is the right side of a join with relation.Reach.Static.
	Static bool
	// SQLName is the name by which the field "sql" reads the rows; "" if it does not.
	SQLName string

	At *Node // nil if this side of the join is missing

	unknown   bool // it reads a stage or a query that could not be parsed, see Query.readsUnknown
	compacted bool // see Environment.IsCompacted
}

// Join is the field "join", or an element of its list. Its sides are in Query.Sources.
type Join struct {
	As   string // the member of the joined row that has the right row
	Next *Join  // joins the joined rows with the next source; nil = none
	Type relation.JoinType
	On   [][2]Field // left and right field or expression of each pair that has to be equal
	// Unkeyed means that "on" is left out, because a side has at most one row. On then compares two constants.
	Unkeyed bool
	// Filter is a further condition for a pair of rows; nil = none.
	Filter *Filter
	relation.Reach
}

// Distinct is the field "distinct": a row is dropped if another row with the same key has passed less than WithinMs
// before it.
type Distinct struct {
	By       []Field
	WithinMs int64
}

// Field is a field path as written, or an expression in its place.
type Field struct {
	Text string      // text as written; for a member of "group_by" its name
	Path codecs.Path // where Expr is ""
	Expr string      // "" if there is a path

	At *Node
}

// Filter is a condition, such as the field "filter", in one of its two forms.
type Filter struct {
	Expr       string      // for a list, its equivalent if it has only expressions, and otherwise ""
	Conditions []Condition // all must hold
	timing     expr.Timing

	At *Node
}

// Condition is one element of a filter list: an expression, a comparison of a field with a value,
// or a combination of conditions.
type Condition struct {
	Expr   string // if it is an expression; Op is then ""
	Op     string // eq ne lt le gt ge in contains exists, or and or not
	Field  codecs.Path
	Values []codecs.Value // one; for in, any number; for exists, one Bool
	Nested []Condition    // of and, or; one element for not

	At *Node
}

// Aggregate is one aggregate in either form.
type Aggregate struct {
	Name string
	Fn   string // "" until Expr has been parsed
	Expr string // of the map form: "fn(expr)"
	Arg  *Field // list form: the argument; nil to count rows
	By   *Field // list form of min_by and max_by: the value that is compared
	// Param is the parameter in the list form of percentile, in thousandths of a percent, and of top_k.
	Param     int64
	Separator string  // list form of string_agg
	Filter    *Filter // list form: condition on the rows to aggregate; nil = all rows
	// Constant is Param as it is written.
	Constant codecs.Value

	At *Node
}

// Running reports whether the query has groups without windows.
func (q *Query) Running() bool { return q.Window != nil && q.Window.Running }

// Select is one member of "select".
type Select struct {
	Name string
	Expr string

	At *Node
}

// Wildcard is the member of "select" that keeps all fields of the row, or of an object in it.
type Wildcard struct {
	Of   codecs.Path // of the object; empty for the row
	Drop []*Node     // the members of "select" that are false
	At   *Node
}

// Maximum lengths of the lists in a spec.
const (
	MaxGroupBy    = 64 // also of "distinct"
	MaxAggregates = 256
	MaxSelect     = 1024
	maxConditions = 1000   // of one filter, nested ones included
	maxNesting    = 64     // of conditions and of expressions
	maxInValues   = 10_000 // of one "in"
)

// Sides returns the names of the rows of the sources in a join, in their order; nil without a join.
func (q *Query) Sides() (members []string) {
	for j := q.Join; j != nil; j = j.Next {
		if members == nil {
			members = append(members, "left")
		}
		members = append(members, j.As)
	}
	return members
}

// TumblingJoin reports whether the joined rows have the bounds of a window.
func (q *Query) TumblingJoin() bool {
	for j := q.Join; j != nil; j = j.Next {
		if j.TumblingMs > 0 && !j.Type.Filters() {
			return true
		}
	}
	return false
}
