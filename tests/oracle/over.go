package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Over is one element of the field "over" of a spec. In SQL, it is the window functions with one PARTITION BY and one
// ORDER BY.
type Over struct {
	// OfTable is set if the rows are those of a table. Otherwise they are a stream, which is ordered by event time.
	OfTable bool
	Per     []*Expr
	By      []SortKey
	// Key is the key of the table, which orders peers. If it is nil, no call over a table depends on their order.
	Key    []*Expr
	Calls  []*OverCall
	Filter *Expr // of the rows with their new values; it cannot fail
}

// SortKey is a part of the order of a table. Nulls come last in both directions.
type SortKey struct {
	*Expr
	Descending bool
}

// OverCall is a call of an aggregate or of a window function. Param is the distance of lag and lead, and the n of
// nth_value and ntile.
type OverCall struct {
	Aggregate
	Default *Expr  // of lag and lead; nil = null
	Frame   *Frame // nil = the default. In a spec, all calls of an Over have the same frame.
}

// Frame says which rows of its partition a call reads.
type Frame struct {
	Unit string // "rows", "range" or "groups"
	// Start and End are distances from the current row, which are negative before it; nil = no limit.
	Start, End *int64
	Exclude    string // "", "row", "ties" or "group"
	Durations  bool   // a spec writes the distances of a range as durations
}

// The window functions that have no frame.
var (
	rankFunctions     = []string{"row_number", "rank", "dense_rank", "percent_rank", "cume_dist"}
	positionFunctions = []string{"ntile", "lag", "lead"}
)

func (c *OverCall) hasFrame() bool {
	return !slices.Contains(rankFunctions, c.Fn) && !slices.Contains(positionFunctions, c.Fn)
}

func (c *OverCall) isAggregate() bool { return c.hasFrame() && c.Fn != "nth_value" }

// frame returns the frame of a call. By default, it reaches from the first row to the last peer.
func (c *OverCall) frame() *Frame {
	return cmp.Or(c.Frame, &Frame{Unit: "range", End: new(int64(0))})
}

// isDistance reports whether a bound is neither the current row nor without a limit.
func isDistance(bound *int64) bool { return bound != nil && *bound != 0 }

// computesOrder reports whether a frame adds distances to the values by which the rows are ordered.
func (f *Frame) computesOrder() bool {
	return f.Unit == "range" && (isDistance(f.Start) || isDistance(f.End))
}

// ahead returns how far the frames of a stream reach beyond the event time of their row.
func (o *Over) ahead() (ms int64) {
	for _, c := range o.Calls {
		if c.hasFrame() {
			ms = max(ms, *c.frame().End)
		}
	}
	return ms
}

// overNames returns the names of the members that "over" adds to the rows of a stage.
func (s *Stage) overNames() (names []string) {
	for _, o := range s.Overs {
		for _, c := range o.Calls {
			names = append(names, c.Name)
		}
	}
	return names
}

// hasTableOver and hasStreamOver report whether a stage has "over", and over which kind of rows.
func (s *Stage) hasTableOver() bool  { return len(s.Overs) > 0 && s.Overs[0].OfTable }
func (s *Stage) hasStreamOver() bool { return len(s.Overs) > 0 && !s.Overs[0].OfTable }

// oversJSON returns the field "over" of a spec.
func oversJSON(overs []*Over) string {
	var elements []string
	for _, o := range overs {
		elements = append(elements, o.json())
	}
	if len(elements) == 1 {
		return `"over":` + elements[0]
	}
	return `"over":[` + strings.Join(elements, ",") + "]"
}

func (o *Over) json() string {
	var calls, order []string
	for _, c := range o.Calls {
		calls = append(calls, c.json())
	}
	parts := []string{`"values":{` + strings.Join(calls, ",") + "}"}
	if len(o.Per) > 0 {
		parts = append(parts, `"per":`+operandsJSON(o.Per))
	}
	for _, k := range o.By {
		sign := ""
		if k.Descending {
			sign = "-"
		}
		order = append(order, quote(sign+k.operand()))
	}
	if order != nil {
		parts = append(parts, `"by":[`+strings.Join(order, ",")+"]")
	}
	if i := slices.IndexFunc(o.Calls, (*OverCall).hasFrame); i >= 0 && o.Calls[i].Frame != nil {
		parts = append(parts, o.Calls[i].Frame.json())
	}
	if o.Filter != nil {
		parts = append(parts, `"filter":`+quote(o.Filter.String()))
	}
	return "{" + strings.Join(parts, ",") + "}"
}

func (c *OverCall) json() string {
	if c.isAggregate() {
		return c.Aggregate.json(false)
	}
	return quote(c.Name) + ":" + quote(c.windowFunction((*Expr).String))
}

// windowFunction returns the call of a function that is not an aggregate. It is the same in specs and in SQL, apart
// from the text of expressions.
func (c *OverCall) windowFunction(text func(*Expr) string) string {
	var args []string
	if c.Arg != nil {
		args = append(args, text(c.Arg))
	}
	isImplied := (c.Fn == "lag" || c.Fn == "lead") && c.Param == 1 && c.Default == nil
	if !slices.Contains(rankFunctions, c.Fn) && !isImplied {
		args = append(args, fmt.Sprint(c.Param))
	}
	if c.Default != nil {
		args = append(args, text(c.Default))
	}
	return c.Fn + "(" + strings.Join(args, ", ") + ")"
}

// json returns the members for a frame. One that ends at the current row is written as a length if it has one.
func (f *Frame) json() string {
	distance := func(d *int64) string {
		switch {
		case d == nil:
			return "null"
		case f.Durations:
			return fmt.Sprintf(`"%dms"`, *d)
		}
		return fmt.Sprint(*d)
	}
	text := "[" + distance(f.Start) + "," + distance(f.End) + "]"
	switch {
	case f.Start == nil || f.End == nil || *f.End != 0:
	case f.Unit == "range":
		text = distance(new(-*f.Start))
	default:
		text = distance(new(1 - *f.Start))
	}
	if f.Exclude != "" {
		text += `,"exclude":` + quote(f.Exclude)
	}
	return quote(f.Unit) + ":" + text
}
