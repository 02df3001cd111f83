package oracle

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Query is a query in the form that the oracle evaluates. JSON returns its spec.
type Query struct {
	Name, Topic   string
	Sink          string // the topic for the results; "" = none
	UntilEnd      bool
	Start         Start
	Where         *Expr   // "filter" of the source; nil = every record
	Unnest        *Unnest // nil = one row per record
	EventTime     *Expr   // nil = append time
	Times         Times   // format of event times, on both sides of a join
	Ahead         int64   // ms by which a row may move the watermark past its append time; 0 = farAhead
	Defaults      bool    // the spec states neither "max_ahead" nor a delay; the fields for these have to be 0
	OutOfOrder    int64   // ms
	MaxDelay      bool    // OutOfOrder is the "max_delay" of each source that has an event time
	Lateness      int64   // ms
	Changes       bool    // emit "changes"
	ChangesEvery  int64   // ms; 0 = with each epoch
	Pairs         bool    // "emit": "changes" for a join without groups
	Idle          int64   // ms after which an idle partition no longer holds back the watermark; 0 = never
	Lookups       []*Lookup
	Lag           *Lag // nil = no values of the row before
	Filter        *Expr
	FilterList    bool      // written as a list of conditions
	Distinct      *Distinct // nil = keep duplicates
	GroupBy       []*Expr
	Window        int64     // ms; 0 = stateless
	Session       bool      // Window is the gap of session windows
	Running       bool      // running groups: sessions without window bounds; Window is endless if no gap ends them
	Every         int64     // ms between the starts of hopping windows; 0 = tumbling
	Calendar      *Calendar // aligns tumbling and hopping windows; nil = aligned with the epoch in UTC
	Having        *Expr
	HavingList    bool // written as a list of conditions
	Aggregates    []Aggregate
	AggregateList bool // written as a list
	Select        []Member
	Top           *Top  // nil = all rows of a window
	Join          *Join // nil = one topic
}

// emitIfEndless sets Changes for groups that never end, as the default of "emit" does.
func (q *Query) emitIfEndless() { q.Changes = q.Changes || q.Window == endless && !q.UntilEnd }

// endless is a session gap that is longer than the distance of any two event times.
const endless = 2*maxTime + 1

// Start is the position at which a query begins to read. Kind is "" for the first record, "latest", "offset" or
// "timestamp".
type Start struct {
	Kind      string
	Offsets   map[int]int // by partition; a missing one starts at its first record
	Timestamp int64
}

// Aggregate is one aggregate; Arg is nil for a count of rows. By or Param is the second argument, see
// function.
type Aggregate struct {
	Name, Fn string
	Arg, By  *Expr
	Param    int64
	// Filter selects the rows to aggregate; nil = all rows. FilterList: written as a list of conditions.
	Filter     *Expr
	FilterList bool
	// OfTable: the rows are in no order. Of equal values it does not matter which one was first: the result is in the form
	// of group keys, and min_by and max_by choose the smallest of the values with equal second arguments.
	OfTable bool
	// Edit is the number of the edit that has added the call to a running query; 0 = it has had all rows.
	Edit int
}

// Member is one member of the output row.
type Member struct {
	Name string
	Expr *Expr
}

// offset returns the offset at which the query begins in the log of partition p.
func (s Start) offset(p int, log []Record) int {
	switch s.Kind {
	case "latest":
		return len(log)
	case "offset":
		return min(s.Offsets[p], len(log))
	case "timestamp":
		for i, r := range log {
			if r.AppendMs >= s.Timestamp {
				return i
			}
		}
		return len(log)
	}
	return 0
}

// eventTime returns the event time of a record. ok is false if it is missing, null, of the wrong type, a fraction or
// out of range.
func (e *evaluation) eventTime(p int, record value, appendMs int64) (ms int64, ok bool) {
	of := e.timeExpr(p)
	if of == nil {
		return appendMs, true
	}
	v, err := of.eval(record.field)
	if err != nil {
		return 0, false
	}
	return e.q.Times.instant(v)
}

// JSON returns the spec of the query.
func (q *Query) JSON() []byte {
	source := q.sourceJSON(q.Topic, q.Start, q.UntilEnd, q.Where, q.Unnest, q.EventTime, q.OutOfOrder, q.Idle)
	parts := []string{`"name":` + quote(q.Name)}
	if q.Join != nil {
		parts = append(parts, q.joinJSON(source))
	} else {
		parts = append(parts, `"source":`+source)
	}
	switch {
	case q.hasSinkKey():
		parts = append(parts, `"sink":{"topic":`+quote(q.Sink)+`,"key":`+quote(sinkKey)+"}")
	case q.Sink != "":
		parts = append(parts, `"sink":{"topic":`+quote(q.Sink)+"}")
	}
	return []byte("{" + strings.Join(append(parts, q.stepsJSON()...), ",\n ") + "}")
}

// stepsJSON returns the members of the spec that say what happens to the rows of the source or the join.
func (q *Query) stepsJSON() (parts []string) {
	switch len(q.Lookups) {
	case 0:
	case 1:
		parts = append(parts, `"lookup":`+q.Lookups[0].json())
	default:
		var list []string
		for _, l := range q.Lookups {
			list = append(list, l.json())
		}
		parts = append(parts, `"lookup":[`+strings.Join(list, ",")+"]")
	}
	if q.Lag != nil {
		parts = append(parts, q.Lag.json())
	}
	if q.Filter != nil {
		filter := quote(q.Filter.String())
		if q.FilterList {
			filter = q.Filter.list()
		}
		parts = append(parts, `"filter":`+filter)
	}
	if q.Distinct != nil {
		parts = append(parts, q.Distinct.json())
	}
	if q.Lateness > 0 && q.Join == nil && q.Window == 0 {
		parts = append(parts, `"allowed_lateness":`+duration(q.Lateness))
	}
	if q.Window > 0 {
		parts = append(parts, q.windowJSON()...)
	} else if q.Pairs {
		parts = append(parts, `"emit":"changes"`)
	}
	if q.Top != nil {
		parts = append(parts, q.Top.json())
	}
	if q.Select != nil {
		parts = append(parts, `"select":`+membersJSON(q.Select))
	}
	return parts
}

// membersJSON returns the JSON object of expressions by name.
func membersJSON(list []Member) string {
	var members []string
	for _, m := range list {
		members = append(members, quote(m.Name)+":"+quote(m.Expr.String()))
	}
	return "{" + strings.Join(members, ",") + "}"
}

// operandsJSON returns the JSON array of expressions in a place that also takes paths.
func operandsJSON(list []*Expr) string {
	var operands []string
	for _, e := range list {
		operands = append(operands, quote(e.operand()))
	}
	return "[" + strings.Join(operands, ",") + "]"
}

func offsetsJSON(offsets map[int]int) []byte {
	b, err := json.Marshal(offsets)
	must(err)
	return b
}

func (q *Query) windowJSON() (parts []string) {
	if len(q.GroupBy) > 0 {
		var fields []string
		for _, f := range q.GroupBy {
			if f.Op == "named" {
				fields = append(fields, "{"+quote(f.Text)+":"+quote(f.Args[0].String())+"}")
				continue
			}
			fields = append(fields, quote(f.Text))
		}
		parts = append(parts, `"group_by":[`+strings.Join(fields, ",")+"]")
	}
	switch {
	case q.Running && q.Window == endless:
		parts = append(parts, `"max_state_bytes":1000000000`)
	case q.Running:
		parts = append(parts, `"ttl":`+duration(q.Window))
	case q.Session:
		parts = append(parts, `"window":{"session":`+duration(q.Window)+"}")
	case q.Every > 0:
		parts = append(parts, `"window":{"hopping":`+q.length(q.Window)+`,"every":`+q.length(q.Every)+q.Calendar.json()+"}")
	default:
		parts = append(parts, `"window":{"tumbling":`+q.length(q.Window)+q.Calendar.json()+"}")
	}
	var aggregates []string
	for _, a := range q.Aggregates {
		aggregates = append(aggregates, a.json(q.AggregateList))
	}
	switch list := strings.Join(aggregates, ","); {
	case list == "":
	case q.AggregateList:
		parts = append(parts, `"aggregate":[`+list+"]")
	default:
		parts = append(parts, `"aggregate":{`+list+"}")
	}
	switch {
	case q.Having != nil && q.HavingList:
		parts = append(parts, `"having":`+q.Having.list())
	case q.Having != nil:
		parts = append(parts, `"having":`+quote(q.Having.String()))
	}
	switch {
	case q.ChangesEvery > 0:
		parts = append(parts, `"emit":{"changes":{"every":`+duration(q.ChangesEvery)+"}}")
	case q.Changes:
		parts = append(parts, `"emit":"changes"`)
	}
	if q.Lateness > 0 && q.Join == nil {
		parts = append(parts, `"allowed_lateness":`+duration(q.Lateness))
	}
	return parts
}

// json returns the aggregate as a member of an object, or as an element of a list if inList is set.
func (a *Aggregate) json(inList bool) string {
	second, param := a.function().second, fmt.Sprint(a.Param)
	switch second {
	case "p":
		param = strconv.FormatFloat(float64(a.Param)/1000, 'f', -1, 64)
		if a.Param > 0 && a.Param < 1000 {
			param = quote(param + "%")
		}
	case "by":
		param = a.By.String()
	case "separator":
		param = quote(separator)
	}
	if !inList {
		var args []string
		if a.Arg != nil {
			args = append(args, a.Arg.String())
		}
		if second != "" {
			args = append(args, param)
		}
		return quote(a.Name) + ":" + quote(a.Fn+"("+strings.Join(args, ", ")+")")
	}
	members := fmt.Sprintf(`{"fn":%q,"as":%s`, a.Fn, quote(a.Name))
	if a.Arg != nil {
		members += `,"field":` + quote(a.Arg.operand())
	}
	switch {
	case a.Filter != nil && a.FilterList:
		members += `,"filter":` + a.Filter.list()
	case a.Filter != nil:
		members += `,"filter":` + quote(a.Filter.String())
	}
	switch second {
	case "":
	case "by":
		members += `,"by":` + quote(a.By.operand())
	default:
		members += fmt.Sprintf(`,%q:%s`, second, param)
	}
	return members + "}"
}

// operand returns the text of an expression for a place that also takes a path.
func (e *Expr) operand() string {
	if e.Op == "lit" {
		return "(" + e.String() + ")" // 5 is a path
	}
	return e.String()
}

// duration writes whole days, hours and seconds as text, other durations as a number.
func duration(ms int64) string {
	for _, unit := range []struct {
		name string
		ms   int64
	}{{"d", 86_400_000}, {"h", 3_600_000}, {"s", 1000}} {
		if ms%unit.ms == 0 {
			return fmt.Sprintf(`"%d%s"`, ms/unit.ms, unit.name)
		}
	}
	if ms%60 == 0 { // such a number may be refused, because it looks like seconds
		return fmt.Sprintf(`"%dms"`, ms)
	}
	return fmt.Sprint(ms)
}
