package oracle

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// GraphOutcome has all results of a graph over some logs.
type GraphOutcome struct {
	// Rows are the rows of the query in order, or the present rows of its table. If they keep the order of their
	// partitions only, there is a list for each partition.
	Rows [][]string
	Late []string // see lateText
	Dead []Letter // of streams
	// Failing has the stages with dead letters that are not in Dead, because their number is not defined. Those of a
	// table, for example, depend on which of its earlier rows the query has seen.
	Failing []*Stage
	In      int64 // records of all sources
	Extra   int64 // rows that "unnest" has added
	Largest int   // number of rows of the largest stage or join
	// Behind is set if a join has used a row that is behind its watermark as a version of a table.
	Behind bool
	// Unmatched has joinProgress.unmatched for each join of streams.
	Unmatched []string

	stages map[*Stage]flow // the rows of each stage
}

// Letter is a dead letter.
type Letter struct {
	Stage    *Stage // nil for the steps of a topic's source, which several stages may share
	Operator string
	Place    string // see placeText; "" for a row that is made of several records
}

func placeText(topic string, partition, offset int) string {
	return fmt.Sprintf("%s/%d/%d", topic, partition, offset)
}

func lateText(place string, t, watermark int64) string {
	return fmt.Sprintf("%s at %d, watermark %d", place, t, watermark)
}

// The watermarks before the first row and after the last one.
const (
	unmoved = math.MinInt64
	ended   = math.MaxInt64
)

// flow has all rows of a source or a stage. Those of a partitioned stream are ordered by lane and offset.
type flow struct {
	rows      []flowRow
	lanes     int   // the partitions of all entries of a union; 1 unless the stream is partitioned
	watermark int64 // of a stream
}

type flowRow struct {
	record   value
	t        int64
	lane     int
	place    string // see Letter
	appendMs int64
	group    *group // of a grouped row
	// watermark is that of the row's partition before it. It is unmoved for a row that cannot be late any more.
	watermark int64
	// unpardoned is the watermark that a row of Graph.pardoned really has, and otherwise nil.
	unpardoned *int64
}

// graphEvaluation computes each stage once, from all rows of its inputs.
type graphEvaluation struct {
	g        *Graph
	logs     [][]Record
	lateness map[*Input]int64 // of the sources that are topics
	topics   map[string]flow  // by reading
	stages   map[*Stage]flow
	lowest   int64 // the watermark of the query: the lowest of the topics that a step waits for
	now      int64
	out      *GraphOutcome
}

// Evaluate returns the results after all records up to an append time have been processed. That time is now().
func (g *Graph) Evaluate(appendMs int64) *GraphOutcome {
	if known := g.outcomes[appendMs]; known != nil {
		return known
	}
	e := &graphEvaluation{g: g, logs: g.logsUntil(appendMs), lateness: map[*Input]int64{}, topics: map[string]flow{},
		stages: map[*Stage]flow{}, lowest: ended, now: appendMs, out: &GraphOutcome{}}
	stages := g.stages()
	for _, s := range stages {
		e.allowLateness(s, s.Lateness)
		if g.SQL != nil {
			e.allowLateness(s, g.SQL.Lateness)
		}
	}
	for _, s := range stages {
		for _, in := range s.Inputs {
			e.readTopic(in)
		}
	}
	for _, s := range stages {
		for _, in := range s.Inputs {
			if s.awaits(in) && !g.UntilEnd {
				e.lowest = min(e.lowest, e.lowestBefore(in))
			}
		}
	}
	var last flow
	for _, s := range stages {
		last = e.stage(s)
		e.stages[s] = last
		e.out.Largest = max(e.out.Largest, len(last.rows))
	}
	e.out.stages = e.stages
	e.out.Rows = make([][]string, last.lanes)
	for _, r := range last.rows {
		e.out.Rows[r.lane] = append(e.out.Rows[r.lane], string(r.record.in.raw))
	}
	return e.out
}

// lastOutcome returns the results after all records.
func (g *Graph) lastOutcome() *GraphOutcome { return g.Evaluate(g.Rounds[len(g.Rounds)-1]) }

// lowestBefore returns the lowest watermark of the topics whose rows lead to the stream of an input.
func (e *graphEvaluation) lowestBefore(in *Input) int64 {
	if in.Stage == nil {
		return e.topics[e.reading(in)].watermark
	}
	lowest := int64(ended)
	for _, before := range in.Stage.Inputs {
		lowest = min(lowest, e.lowestBefore(before))
	}
	return lowest
}

// reading is the same for the inputs that read a topic in the same way, so that its records count once, and so do their
// dead letters.
func (e *graphEvaluation) reading(in *Input) string {
	flat := !e.g.Root.Union && len(e.g.stages()) == 1 && !e.g.isTimed() && !e.g.Root.ranksAllRows() &&
		e.g.Root.Overs == nil
	switch {
	case flat, in.TTL > 0, in.Unnest != nil && !in.Table:
		return fmt.Sprintf("%p", in)
	case in.Table: // its filter comes after the table
		return e.g.inputJSON(&Input{Topic: in.Topic, Table: true, Key: in.Key})
	}
	return fmt.Sprint(e.g.inputJSON(in), e.lateness[in])
}

// allowLateness raises the allowed lateness of the topics whose rows reach a stage in their partitions.
func (e *graphEvaluation) allowLateness(s *Stage, ms int64) {
	for _, in := range s.Inputs {
		switch {
		case in.shape() != partitioned:
		case in.Stage != nil:
			e.allowLateness(in.Stage, ms)
		default:
			e.lateness[in] = max(e.lateness[in], ms)
		}
	}
}

// readTopic reads the topic of an input, unless another input has read it in the same way.
func (e *graphEvaluation) readTopic(in *Input) {
	source := e.reading(in)
	if _, known := e.topics[source]; known || in.Stage != nil {
		return
	}
	f, first := flow{watermark: ended}, slices.Index(e.g.Topics, in.Topic)
	for p := first; p < len(e.logs) && e.g.Topics[p] == in.Topic; p++ {
		e.out.In += int64(len(e.logs[p]))
		rows := e.decoded(in, p-first, e.logs[p])
		if !in.Table {
			var w int64
			rows, w = e.timed(e.selectedBy(in, rows, steps{e, nil, false}), in.OutOfOrder+e.lateness[in])
			f.watermark = min(f.watermark, w)
		}
		f.rows, f.lanes = append(f.rows, rows...), f.lanes+1
	}
	e.topics[source] = f
}

// decoded returns the rows of a partition. The place of a table's row is its key, and a deletion has no record.
func (e *graphEvaluation) decoded(in *Input, partition int, log []Record) (rows []flowRow) {
	for offset, r := range log {
		row := flowRow{lane: partition, place: placeText(in.Topic, partition, offset), appendMs: r.AppendMs}
		if len(r.Value) > 0 {
			if row.record = e.g.parse(r.Value); row.record.kind != object {
				steps{e, nil, in.Table}.dead(row, "decode")
				continue
			}
		}
		if in.Table {
			row.place = string(r.Key)
		}
		rows = append(rows, row)
	}
	return rows
}

// parse returns a record, or a missing value if it cannot be decoded.
func (g *Graph) parse(text []byte) value {
	if g.parsed == nil {
		g.parsed = map[string]value{}
	}
	record, known := g.parsed[string(text)]
	if !known {
		record, _ = parseRecord(text)
		g.parsed[string(text)] = record
	}
	return record
}

// timed gives the rows of a partition their event times and watermarks, and returns the watermark after them.
func (e *graphEvaluation) timed(all []flowRow, delay int64) (rows []flowRow, watermark int64) {
	watermark = unmoved
	for _, r := range all {
		t := r.record.member("t")
		if t.kind != integer {
			steps{e, nil, false}.dead(r, "event_time")
			continue
		}
		r.t, r.watermark = t.i, watermark
		if e.g.pardoned != nil && slices.Contains(e.g.pardoned, lateText(r.place, r.t, watermark)) {
			r.watermark, r.unpardoned = unmoved, new(watermark)
		}
		rows, watermark = append(rows, r), max(watermark, t.i-delay)
	}
	return rows, watermark
}

// selectedBy applies the filter of a source, and its "unnest".
func (e *graphEvaluation) selectedBy(in *Input, rows []flowRow, at steps) []flowRow {
	rows = at.filter(rows, in.Where)
	if in.Unnest == nil {
		return rows
	}
	arrays := &evaluation{q: &Query{Unnest: in.Unnest}}
	arrays.c = &Case{Query: arrays.q}
	var elements []flowRow
	for _, r := range rows {
		records, ok := arrays.unnested(0, r.record)
		if !ok {
			at.dead(r, "unnest")
		}
		e.out.Extra += int64(max(0, len(records)-1))
		for _, r.record = range records {
			elements = append(elements, r)
		}
	}
	return elements
}

// input returns the rows of a source of a stage.
func (e *graphEvaluation) input(s *Stage, in *Input) flow {
	f := e.stages[in.Stage]
	if in.Stage == nil {
		f = e.topics[e.reading(in)]
		f.watermark = e.lowest
		if !in.Table {
			return f
		}
	}
	if in.Table {
		f = steps{e, s, true}.newest(in, f)
	}
	f.rows = e.selectedBy(in, f.rows, steps{e, s, in.shape() == changing})
	return f
}

// newest makes a table of the last row of each key: of a topic by append time, of a stage by event time.
func (at steps) newest(in *Input, f flow) flow {
	rows := slices.Clone(f.rows)
	if in.Stage == nil {
		slices.SortStableFunc(rows, func(a, b flowRow) int { return cmp.Compare(a.appendMs, b.appendMs) })
	} else {
		rows = released(at.inTime(rows), f.watermark)
	}
	table, seen := flow{lanes: 1}, map[string]bool{}
	for i, r := range slices.Backward(rows) {
		key := r.place
		switch {
		case in.Stage == nil:
		case in.Key == nil: // each row of a window has a key of its own
			key = fmt.Sprint(i)
		default:
			key = r.record.field(in.Key).key()
		}
		if !seen[key] && r.record.kind == object {
			table.rows = append(table.rows, flowRow{record: r.record, watermark: unmoved})
		}
		seen[key] = true
	}
	return table
}

// union returns the rows of all entries. If one of several is an ordered stream, all rows wait for the watermark. If
// the members of all entries are known, each row is written with all of them.
func (at steps) union(entries []flow) flow {
	all, members := flow{watermark: ended}, at.s.sourceMembers()
	for _, f := range entries {
		for _, r := range f.rows {
			if members != nil {
				r.record = withMembers(r.record, members)
			}
			r.lane += all.lanes
			all.rows = append(all.rows, r)
		}
		all.lanes, all.watermark = all.lanes+f.lanes, min(all.watermark, f.watermark)
	}
	switch at.s.inputShape() {
	case ordered:
		if len(entries) > 1 {
			all.rows = released(at.inTime(all.rows), all.watermark)
		}
		return all.merged()
	case changing:
		return all.merged()
	}
	return all
}

// released returns the rows before a watermark in the order of their event times. They cannot be late afterwards.
func released(all []flowRow, watermark int64) (rows []flowRow) {
	for _, r := range all {
		if r.t < watermark {
			r.watermark = unmoved
			rows = append(rows, r)
		}
	}
	slices.SortStableFunc(rows, func(a, b flowRow) int { return cmp.Compare(a.t, b.t) })
	return rows
}

// merged returns the rows without their partitions.
func (f flow) merged() flow {
	one := flow{lanes: 1, watermark: f.watermark}
	for _, r := range f.rows {
		one.rows = append(one.rows, flowRow{record: r.record, t: r.t, watermark: unmoved})
	}
	return one
}

// timeless returns the rows as those of a table.
func (f flow) timeless() flow {
	table := f.merged()
	for i := range table.rows {
		table.rows[i].t = 0
	}
	return table
}

// withMembers returns an object with the given members of a record.
func withMembers(record value, names []string) value {
	values := make([]value, len(names))
	for i, name := range names {
		values[i] = record.member(name)
	}
	return objectOf(names, values)
}

// objectOf returns an object whose JSON has the members in the given order. A missing value stays missing, and is
// written as null.
func objectOf(names []string, values []value) value {
	in, texts := &container{}, make([]string, len(names))
	for i, name := range names {
		texts[i] = quote(name) + ":" + values[i].json()
		place, _ := slices.BinarySearch(in.names, name)
		in.names, in.list = slices.Insert(in.names, place, name), slices.Insert(in.list, place, values[i])
	}
	in.raw = []byte("{" + strings.Join(texts, ",") + "}")
	return value{kind: object, in: in}
}
