package oracle

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
)

// TableCase is a query over one or more tables, with the records that change them.
type TableCase struct {
	Seed        uint64
	Query       *Query
	Left, Third int   // see Case
	Every       int64 // ms between changes; 0 = with each epoch
	// Debezium: the records are in its envelope. ByField: the key of a row is a field.
	Debezium, ByField bool
	// Rounds are the records between two moments at which the topics are quiet, by partition.
	Rounds [][][]Change
	// Held are the values that lookups find before round Moved, and Later those from that round on; Moved is 0 if they
	// stay the same. A row keeps its value until the row changes. So the result of round Moved is not known, and the
	// next round deletes all rows.
	Held, Later map[string]string
	Moved       int
}

// Change is a record of a table.
type Change struct {
	AppendMs   int64
	Key, Value []byte // an empty value deletes the row of the key
	// Was is the key that the row had before, "" if the record does not say it. It only differs from Key in Debezium's
	// envelope.
	Was string
	// Sent is what the record has in place of Value, nil if it has that: another way to write an empty value, or a row
	// with a placeholder.
	Sent      []byte
	Truncates bool // the record has neither key nor row, and deletes all rows of its topic
}

// JSON returns the spec of the query.
func (c *TableCase) JSON() []byte {
	table := `true`
	switch {
	case c.Debezium && c.ByField:
		table = `{"envelope":"debezium","key":"[\"key()\"]"}`
	case c.Debezium:
		table = `{"envelope":"debezium"}`
	case c.ByField:
		table = `{"key":"[\"key()\"]"}`
	}
	text := strings.ReplaceAll(string(c.Query.JSON()), `{"topic":`, `{"table":`+table+`,"topic":`)
	if c.Every > 0 {
		text = strings.TrimSuffix(text, "}") + fmt.Sprintf(`, "emit":{"changes":{"every":%d}}}`, c.Every)
	}
	return []byte(text)
}

// GenerateTable returns the case of a seed. A case in which an expression fails has no envelope. Behind one, the engine
// computes with a value as Debezium may have sent it, such as an object as its text, which the oracle does not model.
func GenerateTable(seed uint64) *TableCase {
	c := generateTable(seed, true)
	if c.Debezium && c.fails() {
		return generateTable(seed, false)
	}
	return c
}

func generateTable(seed uint64, mayHaveEnvelope bool) *TableCase {
	g := newGenerator(seed, 20, leaves{})
	g.temper()
	g.join, g.crowd, g.nested, g.broken = false, false, false, pick(g, 0, 0, 0.05)
	g.leaf = sourceLeaves()
	q := &Query{Name: "q", Topic: "events"}
	c := &TableCase{Seed: seed, Query: q, Left: 1 + g.IntN(4)}
	partitions := c.Left
	if g.chance(0.5) {
		partitions += 1 + g.IntN(3)
		q.Join = g.tableJoin("other", "left")
		g.leaf = joinedLeaves(q.Join)
		if g.chance(0.25) {
			q.Join.Next, c.Third = g.tableJoin(thirdTopic, pick(g, "left", "right")), 1
			partitions++
		}
		g.broken = 0
	}
	groups := g.chance(0.75)
	if groups && g.chance(0.2) {
		q.Unnest = g.unnest()
		if q.Join == nil {
			g.leaf = elementLeaves(g.leaf)
		}
	}
	looking := newGenerator(seed, 21, g.leaf)
	looking.lookUp(c)
	g.leaf = looking.leaf
	if g.chance(0.5) {
		q.Filter = g.condition(1 + g.IntN(2))
	}
	if groups {
		g.tableGroups(q)
	}
	if g.chance(0.4) {
		for i := range 1 + g.IntN(3) {
			q.Select = append(q.Select, Member{Name: fmt.Sprint("x", i), Expr: g.anything(2)})
		}
	}
	if groups && g.chance(0.25) {
		q.Top = g.top(q)
	}
	c.Every = pick[int64](g, 0, 0, 100, 1000)
	if g.chance(0.2) && mayHaveEnvelope {
		c.Debezium, g.broken = true, 0
	}
	c.ByField = q.Join != nil && g.chance(0.3)
	keys, now := pick(g, 1, 3, 10, 40), int64(1000)
	for range 1 + g.IntN(4) {
		round := make([][]Change, partitions)
		for range g.IntN(60) {
			now += int64(g.IntN(3))
			p, change := g.IntN(partitions), g.change(c, now, keys)
			round[p] = append(round[p], change)
		}
		c.Rounds = append(c.Rounds, round)
	}
	if q.Lookups != nil && g.chance(0.7) {
		g.move(c, now, keys)
	}
	newGenerator(seed, 22, g.leaf).vary(c)
	return c
}

// vary turns some records into truncations, other forms of deletions, and updates that leave out a value.
func (g *generator) vary(c *TableCase) {
	text := regexp.MustCompile(`^(\{[^{\[]*"k": ?)"[^"\\]*"`)
	for p := range c.Rounds[0] {
		rows := map[string][]byte{}
		for n, round := range c.Rounds {
			for i := range round[p] {
				change := &round[p][i]
				old := rows[string(change.Key)]
				switch {
				case c.Moved > 0 && n >= c.Moved:
				case c.Debezium && g.chance(0.03):
					*change = Change{AppendMs: change.AppendMs, Truncates: true}
					clear(rows)
				case !c.Debezium && len(change.Value) == 0 && g.chance(0.3):
					change.Sent = []byte(pick(g, "null", `{"schema":null,"payload":null}`))
				case p == 0 && c.Left == 1 && text.Match(old) && bytes.Count(old, []byte(`"k"`)) == 1 && g.chance(0.3):
					change.Value = old
					if change.Was != "" {
						change.Was = string(change.Key)
					}
					change.Sent = text.ReplaceAll(old, []byte(`$1"__debezium_unavailable_value"`))
				}
				delete(rows, change.Was)
				if _, valid := parseRecord(change.Value); valid || len(change.Value) == 0 {
					rows[string(change.Key)] = change.Value
				}
			}
		}
	}
}

// lookUp adds lookups to some queries.
func (g *generator) lookUp(c *TableCase) {
	if !g.chance(0.2) {
		return
	}
	g.temper()
	g.join = c.Query.Join != nil
	c.Query.Lookups = []*Lookup{g.lookup("found", "the one")}
	if g.chance(0.3) {
		c.Query.Lookups = append(c.Query.Lookups, g.lookup("more"))
	}
	c.Held, c.Later = g.held(), g.held()
}

// move adds a round with other values to look up, one that deletes all rows, and another one.
func (g *generator) move(c *TableCase, now int64, keys int) {
	c.Moved = len(c.Rounds)
	for kind := range 3 {
		round := make([][]Change, len(c.Rounds[0]))
		now++
		for p := range round {
			for range g.IntN(20) {
				if kind != 1 {
					round[p] = append(round[p], g.change(c, now, keys))
				}
			}
			for n := 0; kind == 1 && n < keys; n++ {
				name := fmt.Sprint("k", n)
				gone := Change{AppendMs: now, Key: []byte(name)}
				if c.Debezium && c.ByField {
					gone.Was = name
				}
				round[p] = append(round[p], gone)
			}
		}
		c.Rounds = append(c.Rounds, round)
	}
}

// change returns a record of one of some keys.
func (g *generator) change(c *TableCase, now int64, keys int) Change {
	name := fmt.Sprint("k", g.IntN(keys))
	change := Change{AppendMs: now, Key: []byte(name), Value: g.record(now, name)}
	if c.Query.Join != nil {
		change.Value = withKey(change.Value, name)
	}
	switch {
	case g.chance(0.25):
		change.Value = nil
	case g.chance(g.broken):
		change.Value = g.damage(change.Value)
		if string(change.Value) == "null" { // a deletion, not a dead letter
			change.Value, change.Sent = nil, change.Value
		}
	}
	if c.Debezium && c.ByField {
		change.Was = name
		if len(change.Value) > 0 && g.chance(0.2) {
			change.Was = fmt.Sprint("k", g.IntN(keys))
		}
	}
	return change
}

// recordKey is the key of a record, which the records of joined tables also have as a member.
func recordKey() *Expr { return &Expr{Op: "field", Path: []Step{{Member: "key()"}}, Text: "key()"} }

// tableJoin returns a join with a table: by keys, by a foreign key of either side, or by other fields.
func (g *generator) tableJoin(topic, left string) *Join {
	j := g.joinOf()
	j.Topic, j.Tables, j.Table, j.Once = topic, true, false, false
	j.Window, j.Before, j.After, j.EventTime, j.OutOfOrder = 0, 0, 0, nil, 0
	switch g.IntN(5) {
	case 0:
		j.On = [][2]*Expr{{recordKey(), recordKey()}}
	case 1, 2:
		j.On = [][2]*Expr{{field("k"), recordKey()}}
	case 3:
		j.On = [][2]*Expr{{recordKey(), field("k")}}
	}
	if g.chance(0.2) {
		number := pick(g, field("a"), field("b"))
		j.Filter = op(pick(g, "<", ">=", "!="), number.of("left"), number.of("right"))
	}
	if topic == thirdTopic {
		for i := range j.On {
			j.On[i][0] = j.On[i][0].of(left)
		}
		j.Filter = nil
	}
	return j
}

// stored returns the records of a change as they are in the log.
func (c *TableCase) stored(change Change) (records [][]byte) {
	if change.Sent != nil {
		change.Value = change.Sent
	}
	if !c.Debezium {
		return [][]byte{change.Value}
	}
	if change.Truncates {
		return [][]byte{[]byte(`{"op":"t","ts_ms":1}`)}
	}
	before := "null"
	if change.Was != "" {
		before = string(withKey([]byte("{}"), change.Was))
	}
	if len(change.Value) > 0 {
		return [][]byte{fmt.Appendf(nil, `{"before":%s,"after":%s,"op":"u","ts_ms":1}`, before, change.Value)}
	}
	deletion := fmt.Appendf(nil, `{"before":%s,"after":null,"op":"d","ts_ms":1}`, before)
	if change.AppendMs%2 == 0 {
		return [][]byte{deletion}
	}
	return [][]byte{deletion, nil}
}

// withKey returns a record with its key as a member.
func withKey(record []byte, key string) []byte {
	before, after, _ := bytes.Cut(record, []byte("{"))
	member := `{"key()":` + quote(key)
	if !bytes.HasPrefix(bytes.TrimSpace(after), []byte("}")) {
		member += ","
	}
	return slices.Concat(before, []byte(member), after)
}

// tableGroups gives a query groups, with aggregates that can follow changes.
func (g *generator) tableGroups(q *Query) {
	g.grouping(q)
	q.Running, q.Session, q.Window = true, true, endless
	c := &Case{Seed: g.Uint64(), Query: q}
	for range 3 {
		c.Seed++
		addAggregates(c)
	}
	q.Aggregates = slices.DeleteFunc(q.Aggregates, func(a Aggregate) bool { return !followsTables(a.Fn) })
	if len(q.Aggregates) == 0 {
		q.Aggregates = []Aggregate{{Name: "n", Fn: "count"}}
	}
	for i := range q.Aggregates {
		q.Aggregates[i].OfTable, q.Aggregates[i].Name = true, fmt.Sprint("agg", i)
	}
	g.leaf = groupedLeaves(q)
	if g.chance(0.3) {
		q.Having = g.condition(1)
	}
}

// addEmptyTotal gives an aggregate without groups its row if the table has none.
func (e *evaluation) addEmptyTotal() {
	if q := e.q; len(q.Aggregates) > 0 && q.Aggregates[0].OfTable && len(q.GroupBy) == 0 && len(e.windows) == 0 {
		e.windows[math.MaxInt64] = map[string]*group{"": {}}
	}
}

// followsTables reports whether a function has a result over rows without an order.
func followsTables(fn string) bool {
	return !slices.Contains([]string{"first", "last", "first_value", "last_value"}, fn)
}

// Present returns the rows that a query has over the tables as they stand after some rounds: it applies the newest
// record of each key to the question as if nothing had ever changed.
func (c *TableCase) Present(rounds int) []string {
	out := c.evaluate(rounds)
	rows := slices.Concat(append(out.ByPartition, out.Rows)...)
	slices.Sort(rows)
	return rows
}

// fails reports whether an expression fails for a row that the tables have after any round.
func (c *TableCase) fails() bool {
	for n := range c.Rounds {
		if out := c.evaluate(n + 1); out.Counts.DeadLettered > 0 || len(out.Failed) > 0 {
			return true
		}
	}
	return false
}

func (c *TableCase) evaluate(rounds int) *Outcome {
	type row struct {
		Change
		partition, offset int
		topic             string
	}
	isBefore := func(a, b row) bool {
		return cmp.Or(cmp.Compare(a.AppendMs, b.AppendMs), cmp.Compare(a.partition, b.partition), a.offset-b.offset) < 0
	}
	var truncations []row
	once := *c.Query
	once.UntilEnd = true
	now := &Case{Query: &once, Logs: make([][]Record, len(c.Rounds[0])), Left: c.Left, Third: c.Third, Held: c.Held}
	if c.Moved > 0 && rounds > c.Moved {
		now.Held = c.Later
	}
	newest := map[string]row{} // by topic and key
	offsets := map[int]int{}
	for _, round := range c.Rounds[:rounds] {
		for p, changes := range round {
			_, topic, _ := now.place(p)
			for _, change := range changes {
				next := row{change, p, offsets[p], topic}
				offsets[p]++
				if change.Truncates {
					truncations = append(truncations, next)
					continue
				}
				if _, ok := parseRecord(change.Value); !ok && len(change.Value) > 0 {
					continue // a dead letter changes nothing
				}
				set := func(key string, next row) {
					if old, known := newest[topic+" "+key]; !known || !isBefore(next, old) {
						newest[topic+" "+key] = next
					}
				}
				if change.Was != "" && change.Was != string(change.Key) {
					gone := next
					gone.Value = nil
					set(change.Was, gone)
				}
				set(string(change.Key), next)
			}
		}
	}
	for _, r := range newest {
		truncated := slices.ContainsFunc(truncations, func(t row) bool { return t.topic == r.topic && isBefore(r, t) })
		if len(r.Value) > 0 && !truncated {
			now.Logs[r.partition] = append(now.Logs[r.partition], Record{Value: r.Value})
		}
	}
	return Evaluate(now)
}
