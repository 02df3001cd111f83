package oracle

import (
	"fmt"
	"slices"
	"strings"
)

// Graph is a query of several stages, with the logs that it reads.
type Graph struct {
	Seed     uint64
	UntilEnd bool
	Root     *Stage
	Topics   []string // of each log; the partitions of a topic follow each other
	Logs     [][]Record
	// Rounds are the append times after which the topics are quiet until the query has read everything.
	Rounds []int64
	SQL    *Statement // nil = the query is written as a spec with steps

	pardoned  []string                // late rows that are evaluated as if they were in time; see lateText
	unlimited bool                    // joins return their rows even if there are more than maxStageRows
	outcomes  map[int64]*GraphOutcome // by the end of a round, if the generator has needed them
	parsed    map[string]value        // records by their text, because each round evaluates all of them again
}

// Stage is the query itself or one of its stages. Of the Query, only the name, the joins and the steps count; Inputs
// take the place of its sources.
type Stage struct {
	Query
	Inputs  []*Input // the source, the entries of a union, or the sides of the joins
	Union   bool
	Pattern *Pattern // nil = none
	Overs   []*Over  // they follow "having", and precede "select"
	Ranking *Ranking // nil = all rows
	// Bare is set if all joins are semi or anti joins, and the steps name the fields of the left row without "left".
	Bare bool

	columns []column // of its rows, for the generator
}

// Input is a source: a topic or another stage.
type Input struct {
	Topic      string
	Stage      *Stage
	Where      *Expr
	Unnest     *Unnest
	OutOfOrder int64  // ms, of a topic that is a stream; its event time is the field t
	Table      bool   // reads a topic, or the stream of a stage, as a table
	Key        *Expr  // of that table; nil = the key of the record, or the group and window
	TTL        int64  // ms, if a join reads the stream as a table; the join writes it
	Declared   string // the name of the table in SQL; "" = one that follows from how the topic is read
}

// Ranking is "top".
type Ranking struct {
	By  []string // members of the output row; with "-" the greatest first
	N   int
	Per []string
}

// shape is the way in which rows arrive.
type shape int

const (
	partitioned shape = iota // a stream in the order of its logs, whose rows may be late
	ordered                  // a stream of final rows in the order of their event times
	changing                 // a table
)

func (in *Input) shape() shape {
	switch {
	case in.Table:
		return changing
	case in.Stage == nil:
		return partitioned
	}
	return in.Stage.shape()
}

// inputShape returns the shape of the rows after the union or the joins.
func (s *Stage) inputShape() shape {
	of := partitioned
	if s.Join != nil {
		of = ordered
	}
	for _, in := range s.Inputs {
		of = max(of, in.shape())
	}
	return of
}

// overTable reports whether the rows are those of a table after the filter, as they are if it uses now().
func (s *Stage) overTable() bool { return s.inputShape() == changing || s.Filter.usesNow() }

func (e *Expr) usesNow() bool {
	return e != nil && (e.Op == "now" || slices.ContainsFunc(e.Args, (*Expr).usesNow))
}

// isTimed reports whether the rows of a graph depend on now().
func (g *Graph) isTimed() bool {
	return slices.ContainsFunc(g.stages(), func(s *Stage) bool {
		return s.Filter.usesNow() || s.Having.usesNow() ||
			slices.ContainsFunc(s.Inputs, func(in *Input) bool { return in.Where.usesNow() })
	})
}

// filters reports whether a join only decides which left rows are kept.
func (j *Join) filters() bool { return j.Type == "semi" || j.Type == "anti" }

// onlyFilters reports whether a stage has joins, and all of them are semi or anti joins.
func (s *Stage) onlyFilters() bool {
	return s.Join != nil && s.Join.filters() && (s.Join.Next == nil || s.Join.Next.filters())
}

// waits reports whether rows wait for the watermark before groups, or in a pattern.
func (s *Stage) waits() bool { return s.Query.waits() || s.Pattern != nil }

// grouped reports whether the stage has groups. A window without them is one of "top".
func (s *Stage) grouped() bool { return len(s.GroupBy)+len(s.Aggregates) > 0 }

func (s *Stage) shape() shape {
	of := s.inputShape()
	switch {
	case s.overTable(), s.Changes, s.Window == endless, s.ranksAllRows(), s.hasTableOver():
		return changing
	case s.Window > 0, s.waits(), s.hasStreamOver():
		return ordered
	default:
		return of
	}
}

// awaits reports whether a step of the stage waits for the watermark of an input.
func (s *Stage) awaits(in *Input) bool {
	if s.inputShape() == changing {
		return in.Table && in.Stage != nil
	}
	return s.inputShape() == ordered || s.waits() || s.hasStreamOver() || s.Window > 0 && s.Window != endless
}

// ranksAllRows reports whether the stage has a "top" that is not one of each window.
func (s *Stage) ranksAllRows() bool { return s.Ranking != nil && (s.Window == 0 || s.Session) }

// members returns the members of the rows of a stage, nil if they are those of records.
func (s *Stage) members() (names []string) {
	switch {
	case s.Select != nil:
		for _, m := range s.Select {
			names = append(names, m.Name)
		}
		return names
	case s.Pattern != nil:
		names = s.Pattern.members()
	case s.Window > 0:
		for _, k := range s.GroupBy {
			names = append(names, k.Text)
		}
		for _, a := range s.Aggregates {
			names = append(names, a.Name)
		}
		if !s.Running {
			names = append(names, "window_start", "window_end")
		}
	case s.Join != nil && !s.onlyFilters():
		names = append(s.joinedMembers(), s.added()...)
	default:
		if names = s.sourceMembers(); names != nil {
			names = append(names, s.added()...)
		}
	}
	if names == nil {
		return nil
	}
	return append(names, s.overNames()...)
}

// joinedMembers returns the members of the rows after the joins.
func (s *Stage) joinedMembers() []string {
	names, tumbling := []string{"left"}, false
	for i, j := 0, s.Join; j != nil; i, j = i+1, j.Next {
		tumbling = tumbling || j.Window > 0 && (!j.filters() || s.onlyFilters())
		if !j.filters() {
			names = append(names, []string{"right", thirdTopic}[i])
		}
	}
	if tumbling {
		names = append(names, "window_start", "window_end")
	}
	return names
}

// sourceMembers returns the members that the rows of the first source have, nil if some of them are records.
func (s *Stage) sourceMembers() (names []string) {
	entries := s.Inputs[:1]
	if s.Union {
		entries = s.Inputs
	}
	for _, in := range entries {
		if in.Stage == nil || in.Stage.members() == nil {
			return nil
		}
		own := in.Stage.members()
		if in.Unnest != nil {
			own = append(own, in.Unnest.As)
		}
		for _, name := range own {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// stages returns the stages that the root depends on and the root, each after those it reads.
func (g *Graph) stages() (list []*Stage) {
	var visit func(s *Stage)
	visit = func(s *Stage) {
		if s == nil || slices.Contains(list, s) {
			return
		}
		for _, in := range s.Inputs {
			visit(in.Stage)
		}
		list = append(list, s)
	}
	visit(g.Root)
	return list
}

// JSON returns the spec of the query. Half of the specs have each stage before those that it reads.
func (g *Graph) JSON() []byte {
	if g.SQL != nil {
		return g.sqlJSON()
	}
	var with []string
	for _, s := range g.stages() {
		if s != g.Root {
			with = append(with, quote(s.Name)+":{"+g.stageJSON(s)+"}")
		}
	}
	if g.Seed%2 == 0 {
		slices.Reverse(with)
	}
	text := `{"name":"q",`
	if with != nil {
		text += "\"with\":{\n  " + strings.Join(with, ",\n  ") + "},"
	}
	return []byte(text + "\n " + g.stageJSON(g.Root) + "}")
}

func (g *Graph) stageJSON(s *Stage) string {
	var sources []string
	for _, in := range s.Inputs {
		sources = append(sources, g.inputJSON(in))
	}
	from := `"source":` + sources[0]
	switch {
	case s.Union:
		from = `"source":[` + strings.Join(sources, ",") + "]"
	case s.Join != nil:
		from = s.joinsJSON(sources[0], func(j *Join) string {
			if j == s.Join {
				return sources[1]
			}
			return sources[2]
		})
	}
	parts := append([]string{from}, s.stepsJSON()...)
	if s.overTable() { // its groups need no limit
		parts = slices.DeleteFunc(parts, func(p string) bool { return strings.HasPrefix(p, `"max_state_bytes"`) })
	}
	if s.Pattern != nil {
		parts = append(parts, s.Pattern.json())
	}
	if s.Ranking != nil {
		parts = append(parts, s.Ranking.json())
	}
	if s.Overs != nil {
		parts = append(parts, oversJSON(s.Overs))
	}
	if (s.ranksAllRows() && s.Ranking.Per != nil || s.hasStreamOver()) && !s.overTable() && s.Window != endless {
		parts = append(parts, `"max_state_bytes":1000000000`)
	}
	return strings.Join(parts, ", ")
}

func (g *Graph) inputJSON(in *Input) string {
	parts := []string{`"topic":` + quote(in.Topic)}
	switch {
	case in.Stage != nil:
		parts[0] = `"query":` + quote(in.Stage.Name)
	case !in.Table:
		parts = append(parts, `"event_time":"t"`+in.timeOptions(Milliseconds))
	}
	if in.Stage == nil && g.UntilEnd {
		parts = append(parts, `"until":"end"`)
	}
	switch {
	case in.Key != nil:
		parts = append(parts, `"table":{"key":`+quote(in.Key.operand())+"}")
	case in.Table:
		parts = append(parts, `"table":true`)
	}
	if in.Where != nil {
		parts = append(parts, `"filter":`+quote(in.Where.String()))
	}
	if in.Unnest != nil {
		parts = append(parts, in.Unnest.json())
	}
	return "{" + strings.Join(parts, ",") + "}"
}

func (r *Ranking) json() string {
	names := func(list []string) string {
		var quoted []string
		for _, name := range list {
			quoted = append(quoted, quote(name))
		}
		return "[" + strings.Join(quoted, ",") + "]"
	}
	by := names(r.By)
	if len(r.By) == 1 {
		by = quote(r.By[0])
	}
	return fmt.Sprintf(`"top":{"by":%s,"n":%d,"per":%s}`, by, r.N, names(r.Per))
}

// logsUntil returns the records that have been appended up to a time.
func (g *Graph) logsUntil(appendMs int64) (logs [][]Record) {
	for _, log := range g.Logs {
		n := len(log)
		for n > 0 && log[n-1].AppendMs > appendMs {
			n--
		}
		logs = append(logs, log[:n])
	}
	return logs
}

// String prints the query and its logs.
func (g *Graph) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\nrounds end at %v; partitions %v\n", g.JSON(), g.Rounds, g.Topics)
	for p, log := range g.Logs {
		for _, r := range log {
			fmt.Fprintf(&b, "%s/%d at %d: %s %s\n", g.Topics[p], p-slices.Index(g.Topics, g.Topics[p]), r.AppendMs, r.Key,
				r.Value)
		}
	}
	return b.String()
}

// timeOptions returns the members that let every event time move the watermark of a topic, and accept late rows.
func (in *Input) timeOptions(c Clock) string {
	return `,"max_ahead":` + duration(farAhead) + `,"max_out_of_orderness":` + duration(c.milliseconds(in.OutOfOrder))
}
