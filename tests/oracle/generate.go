package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Case is a query with the logs it reads.
type Case struct {
	Seed  uint64
	Query *Query
	Logs  [][]Record
	Left  int // joins: the first Left logs belong to the left side
	Third int // second join: the last Third logs belong to its right side
	// Topics has the topic of each log if the case runs a Graph, and is nil otherwise.
	Topics []string
	// Trimmed is the offset of the first record that each log still has. A query that
	// begins at a time has nothing trimmed.
	Trimmed [2 * maxPartitions]int
	Schemas []Schema          // registered schemas; the first has the id 1
	Held    map[string]string // keys and values of the namespaces that lookups read
	Crowd   bool              // one window has more groups than are emitted in one batch
	Gaps    [][2]int64        // the spans of log time, without their bounds, in which "max_delay" holds the watermark
}

const maxPartitions = 7

// Generate returns the case of a seed, always the same for the same seed. A few of the queries do not compile, because
// the compiler finds an error in an expression over literals.
func Generate(seed uint64) *Case {
	g := newGenerator(seed, 0, leaves{})
	g.temper()
	q := g.query()
	c := &Case{Seed: seed, Query: q, Crowd: g.crowd}
	if q.Lookups != nil {
		c.Held = g.held()
	}
	n := 1 + g.IntN(maxPartitions)
	if g.crowd {
		n = maxPartitions - g.IntN(3)
	}
	if q.Join != nil {
		n = 1 + g.IntN(3)
	}
	for p := range n {
		c.Logs = append(c.Logs, g.log(p))
	}
	q.Start = g.start(c.Logs)
	if q.Join != nil {
		c.Left = n
		for p := range 1 + g.IntN(3) {
			c.Logs = append(c.Logs, g.log(n+p))
		}
		q.Join.Start = g.start(c.Logs[n:])
	}
	if g.chance(0.05) && q.Start.Kind != "timestamp" && (q.Join == nil || q.Join.Start.Kind != "timestamp") {
		for p, log := range c.Logs {
			c.Trimmed[p] = g.IntN(len(log) + 1)
		}
	}
	if q.Join != nil && g.chance(0.4) {
		g.joinThird(c)
	}
	if !q.UntilEnd && (q.Window > 0 || q.Join != nil) && g.chance(0.7) {
		q.Idle = 1 + g.Int64N(1+pick(g, g.step, 20*g.step))
	}
	if q.Window > 0 && g.chance(0.4) {
		q.Changes = true
		g.fallBelow(q)
		if q.UntilEnd { // an unbounded query could end with changes that are still due
			q.ChangesEvery = pick[int64](g, 0, 1, second, 60*second)
		}
	}
	addExpressions(c)
	addCalendar(c)
	addTop(c)
	addDistinct(c)
	addLag(c)
	addJoinCalendar(c)
	addAggregates(c)
	alignJoin(c)
	q.setZone()
	return c
}

// fallBelow adds a "having" to some queries that groups fulfil only as long as they have few rows.
func (g *generator) fallBelow(q *Query) {
	for _, a := range q.Aggregates {
		if a.Fn == "count" && !strings.Contains(a.Name, " ") && g.chance(0.6) {
			q.Having, q.HavingList = op("<", &Expr{Op: "field", Text: a.Name}, lit(ofInt(1+g.Int64N(5)))), false
		}
	}
}

type generator struct {
	content
	leaf       leaves
	appendTime bool
	window     int64 // ms; 0 = stateless
}

// newGenerator returns a generator of its own for each use of a seed, so that a change of one leaves the others as they
// are.
func newGenerator(seed, use uint64, leaf leaves) *generator {
	return &generator{content: content{Rand: rand.New(rand.NewPCG(seed, use))}, leaf: leaf}
}

func pick[T any](r interface{ IntN(n int) int }, list ...T) T { return list[r.IntN(len(list))] }

const (
	second = 1000
	hour   = 3600 * second
	day    = 24 * hour
)

func (g *generator) temper() {
	rates := []float64{0, 0, 0.02, 0.3}
	g.nulls, g.missing, g.wrong = pick(g, rates...), pick(g, rates...), pick(g, rates...)
	g.broken = pick(g, 0, 0, 0.02, 0.2)
	g.textTimes, g.nested = g.chance(0.3), g.chance(0.2)
	g.appendTime = g.chance(0.1)
	g.keys = pick(g, 1, 3, 8, 40)
	g.dotted = pick(g, 0, 0, 0, 0, 0.2, 1)
	g.floats = []string{"0.5", "-0.5", "0.1", "0.2", "1.0", "3.0", "-0.0", "2.5e3", "1e-7", "123456.789", "1e15",
		"9007199254740993.0", "1E2", "2.675", "1.10", "0.30", "10.00"}
	if g.chance(0.1) {
		g.floats = append(g.floats, "1e300", "-1e300", "1.7e308", "5e-324", "1e-400", "9223372036854775808",
			"-9223372036854775809", "1e19")
	}
	g.window = pick[int64](g, 1, 2, 7, 50, second, 60*second, hour, hour, day, 3*day, 400*day)
	g.step = max(1, int64(float64(g.window)*pick(g, 0.01, 0.1, 0.3, 1, 2.5)))
	g.jitter = int64(float64(g.step) * pick[float64](g, 0, 0, 1, 5, 30))
	g.base = pick[int64](g, 0, 0, 0, 1, -1, -10*g.step, -g.step/2, 1_357_016_400_000, 1_357_016_400_000,
		-62_135_596_800_000, -8_600_000_000_000_000, maxTime-5*g.step)
	if g.appendTime {
		g.base = pick[int64](g, 0, 1_357_016_400_000)
	}
	if !g.appendTime && g.chance(0.3) {
		g.times = Times{Unit: pick(g, "", "s", "ms", "us", "ns"),
			Zone: pick(g, "", "UTC", "Europe/Berlin", "America/New_York")}
		if g.times.Unit == "ns" && max(g.base, -g.base) > 4e12 {
			g.times.Unit = "us"
		}
	}
	switch {
	case g.chance(0.25):
		g.join = true
		if g.chance(0.5) {
			g.window = 0
		}
	case g.chance(0.3):
		g.window = 0
	case g.chance(0.04):
		g.crowd = true
		g.window, g.step, g.jitter, g.base = 400*day, second, 0, 0
		g.nulls, g.missing, g.wrong, g.broken = 0, 0, 0, 0
	}
}

func (g *generator) query() *Query {
	q := &Query{Name: "q", Topic: pick(g, "events", "t-1.x"), UntilEnd: g.chance(0.8), Window: g.window}
	if !g.appendTime {
		q.EventTime = field("t")
		if g.nested {
			q.EventTime = field("e", "t")
		}
	}
	q.Times = g.times
	if !g.appendTime && g.chance(0.2) {
		q.Ahead = 1 + g.Int64N(pick(g, 1, g.step, 20*g.step, 1000*g.step))
	}
	if g.chance(0.6) {
		q.OutOfOrder = g.Int64N(1 + pick(g, g.step, g.jitter, 3*g.jitter))
	}
	if (g.window > 0 || g.join) && g.chance(0.3) {
		q.Lateness = g.Int64N(1 + 2*g.step)
	}
	g.leaf = sourceLeaves()
	if g.join {
		q.Join = g.joinOf()
		g.leaf = joinedLeaves(q.Join)
	}
	if !g.crowd && g.chance(0.2) {
		q.Lookups = []*Lookup{g.lookup("found", "found", "the one")}
		if g.chance(0.4) {
			q.Lookups = append(q.Lookups, g.lookup("more"))
		}
	}
	switch g.IntN(5) {
	case 0, 1:
		q.Filter = g.condition(1 + g.IntN(3))
	case 2:
		q.Filter, q.FilterList = g.listCondition(1+g.IntN(2)), true
	}
	if g.crowd {
		q.Filter, q.FilterList = nil, false
	}
	if g.window > 0 {
		g.aggregation(q)
	}
	if g.window == 0 && g.chance(0.2) { // many text functions in one query
		for i := range 5 {
			q.Select = append(q.Select, Member{Name: fmt.Sprint("text", i), Expr: g.text(2)},
				Member{Name: fmt.Sprint("call", i), Expr: g.called(1)})
		}
	} else if g.chance(0.4) {
		for i := range 1 + g.IntN(4) {
			q.Select = append(q.Select, Member{Name: pick(g, "x", "naïve", "a b", "\"q\\") + fmt.Sprint(i), Expr: g.anything(2)})
		}
	}
	return q
}

// aggregation gives a query its groups, its kind of window and its condition on the groups.
func (g *generator) aggregation(q *Query) {
	g.grouping(q)
	if q.Running = g.chance(0.25) && !g.crowd; q.Running && g.chance(0.4) {
		q.Window = endless
		if q.Join == nil {
			q.Lateness = 0
		}
	}
	if q.Running && g.chance(0.3) {
		q.GroupBy = nil
	}
	g.leaf = groupedLeaves(q)
	if q.Session = q.Running || g.chance(0.3); !q.Session && g.chance(0.5) && !g.crowd {
		q.Every = max(1, pick(g, g.window/2, g.window/3, g.window/6, 1+g.window*2/3, g.window-1, g.window))
	}
	switch g.IntN(6) {
	case 0:
		q.Having = g.condition(1 + g.IntN(2))
	case 1:
		q.Having, q.HavingList = g.listCondition(1+g.IntN(2)), true
	}
}

func (g *generator) grouping(q *Query) {
	fields := []*Expr{field("k"), field("s"), field("n", "x"), field("a"), field("flag"), field("arr"), field("obj"),
		field("u"), field("b")}
	g.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	q.GroupBy = fields[:g.IntN(4)]
	for i, f := range q.GroupBy {
		if q.Join != nil {
			q.GroupBy[i] = f.of(pick(g, "left", "left", "right"))
		}
	}
	if len(q.GroupBy) > 0 && q.Join == nil && g.chance(0.5) &&
		!slices.ContainsFunc(q.GroupBy, func(e *Expr) bool { return e.Text == "k" }) {
		q.GroupBy[0] = field("k")
	}
	if q.Lookups != nil && g.chance(0.5) {
		as := q.Lookups[len(q.Lookups)-1].As
		q.GroupBy = append(q.GroupBy[:len(q.GroupBy):len(q.GroupBy)], field(as, pick(g, "name", "size", "deep")))
	}
	if g.crowd {
		q.GroupBy = []*Expr{field("id")}
	}
	q.AggregateList = g.chance(0.3)
	for i := range 1 + g.IntN(5) {
		a := Aggregate{Fn: pick(g, "count", "sum", "avg", "min", "max", "count", "sum", "avg", "min", "max", "stddev",
			"first", "last",
			"min_by", "max_by", "count_distinct", "approx_count_distinct", "percentile",
			"approx_percentile", "top_k", "collect"),
			Name: fmt.Sprintf("agg%d", i)}
		if i == 1 && g.chance(0.3) {
			a.Name = "avg delay"
		}
		switch {
		case a.Fn == "count" && g.chance(0.6):
		case q.AggregateList && g.chance(0.5):
			a.Arg = g.leafFor(a.Fn)
		case a.function().numbers:
			a.Arg = g.number(g.IntN(3))
		default:
			a.Arg = g.anything(g.IntN(3))
		}
		switch a.Fn {
		case "min_by", "max_by":
			a.By = g.leafFor(a.Fn)
			if !q.AggregateList || g.chance(0.5) {
				a.By = g.anything(g.IntN(2))
			}
		case "percentile", "approx_percentile", "top_k":
			a.Param = pick(g, a.function().params...)
		}
		if q.AggregateList {
			switch g.IntN(4) {
			case 0:
				a.Filter = g.condition(1 + g.IntN(2))
			case 1:
				a.Filter, a.FilterList = g.listCondition(1+g.IntN(2)), true
			}
		}
		q.Aggregates = append(q.Aggregates, a)
	}
}

func (g *generator) leafFor(fn string) *Expr {
	switch f := (&Aggregate{Fn: fn}).function(); {
	case f.only == boolean:
		return pick(g, g.leaf.bools...)
	case f.only == text:
		return pick(g, g.leaf.texts...)
	case f.numbers:
		return g.leaf.numbers[g.IntN(len(g.leaf.numbers))]
	}
	return g.leaf.all[g.IntN(len(g.leaf.all))]
}

// start returns the position at which a query begins, sometimes another one than the first record.
func (g *generator) start(logs [][]Record) (s Start) {
	switch g.IntN(20) {
	case 0:
		s.Kind = "latest"
	case 1, 2:
		s = Start{Kind: "offset", Offsets: map[int]int{}}
		for p, log := range logs {
			if g.chance(0.6) {
				s.Offsets[p] = g.IntN(len(log) + 1)
			}
		}
	case 3:
		if log := logs[g.IntN(len(logs))]; len(log) > 0 {
			s = Start{Kind: "timestamp", Timestamp: log[g.IntN(len(log))].AppendMs + g.Int64N(2)}
		}
	}
	return s
}

// joinOf returns a random join, mostly on field k, which has few distinct values.
func (g *generator) joinOf() *Join {
	j := &Join{Type: pick(g, "inner", "left", "right", "full"), Topic: "other", Once: g.chance(0.3)}
	j.On = [][2]*Expr{{field("k"), field("k")}}
	switch g.IntN(6) {
	case 0:
		j.On = append(j.On, [2]*Expr{field("flag"), field("flag")})
	case 1:
		j.On = [][2]*Expr{{field("a"), field("n", "x")}}
	case 2:
		j.On = [][2]*Expr{{field("flag"), field("flag")}}
	}
	span := func() int64 { return g.Int64N(1 + pick[int64](g, 0, 1, g.step, 3*g.step, 10*g.step)) }
	switch g.IntN(3) {
	case 0:
		j.Window = 1 + span()
	case 1:
		j.Before = span()
		j.After = j.Before
	default:
		j.Before, j.After = span(), span()
	}
	if j.Window == 0 && (j.Type == "inner" || j.Type == "left") && g.chance(0.4) {
		j.Table, j.Once = true, false
		j.Before, j.After = pick(g, j.Before, 20*g.step, 1000*g.step), 0
	}
	if !g.appendTime && g.chance(0.95) {
		j.EventTime = field("t")
		if g.nested {
			j.EventTime = field("e", "t")
		}
	}
	if g.chance(0.6) {
		j.OutOfOrder = g.Int64N(1 + pick(g, g.step, g.jitter, 3*g.jitter))
	}
	return j
}

// joinThird joins the joined rows of a case to a third topic.
func (g *generator) joinThird(c *Case) {
	q := c.Query
	next := g.joinOf()
	next.Topic = thirdTopic
	for i := range next.On {
		next.On[i][0] = next.On[i][0].of(pick(g, "left", "left", "right"))
	}
	if g.chance(0.3) {
		same := op("len", field("k"))
		next.On = append(next.On, [2]*Expr{op("len", field("k").of("left")), same})
	}
	if g.chance(0.3) {
		number := pick(g, field("a"), field("b")).of(pick(g, "left", "right"))
		next.Filter = op(pick(g, "<", ">=", "!="), number, field("a").of("third"))
	}
	q.Join.Next = next
	if q.Select != nil {
		q.Select = append(q.Select, Member{thirdTopic, field("k").of("third")})
	}
	for range 1 + g.IntN(2) {
		c.Logs = append(c.Logs, g.log(len(c.Logs)))
		c.Third++
	}
}

// withoutThird returns the case without its second join.
func (c *Case) withoutThird() *Case {
	if c.Third == 0 {
		return c
	}
	one, q, j := *c, *c.Query, *c.Query.Join
	one.Query, q.Join, j.Next = &q, &j, nil
	one.Logs, one.Third = c.Logs[:len(c.Logs)-c.Third], 0
	q.Select = slices.DeleteFunc(slices.Clone(q.Select), func(m Member) bool { return m.Name == thirdTopic })
	return &one
}
