package oracle

import (
	"fmt"
	"slices"
)

// GenerateEditable returns a case like those of Generate, for a query that runs for ever and is changed meanwhile. Its
// results depend only on the order of the records in their partitions, and not on the time at which they arrive.
func GenerateEditable(seed uint64) *Case {
	g := newGenerator(seed, 70, leaves{})
	var c *Case
	joins, ranks := seed%4 == 0, seed%6 == 1
	for c == nil || !c.isEditable() || (c.Query.Join != nil) != joins || ranks && c.Query.Top == nil ||
		c.Query.isStateless() && g.chance(0.7) {
		c = Generate(g.Uint64()).withoutThird()
	}
	c.Seed, c.Trimmed = seed, [2 * maxPartitions]int{}
	q := c.Query
	q.UntilEnd, q.Start, q.Idle, q.Ahead, q.ChangesEvery = false, Start{}, 0, 0, 0
	if q.Join != nil {
		q.Join.Start = Start{}
	}
	if q.Window > 0 && q.Join == nil && !q.waits() && !ranks && g.chance(0.3) {
		q.Running, q.Session, q.Changes, q.Window = true, true, true, endless
		q.Every, q.Calendar, q.Select, q.Having, q.Lateness = 0, nil, nil, nil, 0
		q.Top = nil
	}
	// In a window with changes, the last record of a key need not be the row of the view.
	if q.Window > 0 && q.Join == nil && q.Top == nil && (q.Window == endless || !q.Changes) && g.chance(0.4) {
		q.GroupBy, q.Select, q.Having = []*Expr{named(sinkKey, field("k"))}, nil, nil
	} else if q.Window > 0 && q.Top == nil && g.chance(0.3) {
		q.Changes = true
	}
	q.Changes, q.Sink = q.Changes || q.Window == endless, fmt.Sprint("out", seed)
	c.stampRounds()
	return c
}

// editRounds is the number of parts in which a query gets its records. It is changed between them.
const editRounds = 4

// endOfRound returns the number of records of a log after some rounds.
func endOfRound(log []Record, rounds int) int { return (len(log)*rounds + editRounds - 1) / editRounds }

// stampRounds gives the records of each round the latest event time so far as their append time. So log time never goes
// back, and no record is from the future.
func (c *Case) stampRounds() {
	e, now := &evaluation{c: c, q: c.Query}, int64(0)
	for round := range editRounds {
		part := func(log []Record) []Record { return log[endOfRound(log, round):endOfRound(log, round+1)] }
		for p, log := range c.Logs {
			for _, r := range part(log) {
				if record, ok := parseRecord(r.Value); ok {
					if t, ok := e.eventTime(p, record, 0); ok {
						now = max(now, t)
					}
				}
			}
		}
		for _, log := range c.Logs {
			for i := range part(log) {
				part(log)[i].AppendMs = now
			}
		}
	}
}

func (c *Case) isEditable() bool {
	q := c.Query
	isShort := func(log []Record) bool { return len(log) < 3 } // it would hold back the watermark
	return !c.Crowd && q.EventTime != nil && (q.Join == nil || q.Join.EventTime != nil) && q.Lookups == nil &&
		!slices.ContainsFunc(c.Logs, isShort)
}

func (q *Query) isStateless() bool { return q.Window == 0 && !q.hasWatermark() }

// sinkKey is the only group key of the queries whose sink has a key.
const sinkKey = "sink_key"

func (q *Query) hasSinkKey() bool { return len(q.GroupBy) == 1 && q.GroupBy[0].Text == sinkKey }

// editScope says what a change of a spec affects.
type editScope int

const (
	ofOutput   editScope = iota // how the state becomes rows, or where these go
	ofState                     // what gets into the state
	ofIdentity                  // what the state means, so that the query cannot keep it
)

// editKind is a way to change a spec.
type editKind struct {
	name  string
	scope editScope
	// apply changes the spec of an editor. It returns false if the spec has no such part.
	apply func(*editor) bool
}

func editKinds() []editKind {
	return []editKind{
		{"a removed aggregate", ofOutput, (*editor).removeAggregate},
		{"a renamed aggregate", ofOutput, (*editor).renameAggregate},
		{"reordered aggregates", ofOutput, (*editor).reorderAggregates},
		{"a renamed key", ofOutput, (*editor).renameKey},
		{"another select", ofOutput, (*editor).changeSelect},
		{"another having", ofOutput, (*editor).changeHaving},
		{"another sink", ofOutput, (*editor).changeSink},
		{"an added aggregate", ofState, (*editor).addAggregate},
		{"a failing aggregate", ofState, (*editor).addFailingAggregate},
		{"an altered aggregate", ofState, (*editor).alterAggregate},
		{"another filter", ofState, (*editor).changeFilter},
		{"another filter of a source", ofState, (*editor).changeWhere},
		{"another delay", ofState, (*editor).changeDelay},
		{"another group key", ofIdentity, (*editor).changeKey},
		{"another window, gap or ttl", ofIdentity, (*editor).changeWindow},
		{"another emit", ofIdentity, (*editor).changeEmit},
		{"another join", ofIdentity, (*editor).changeJoin},
	}
}

// editor makes the successor of a spec. It does not modify anything that the two share.
type editor struct {
	*generator
	old, q *Query
	number int         // of the edit, from 1
	names  int         // counts the names that it has made up
	former []Aggregate // of all earlier specs, which may return
	// keepsIdentity is false if the state of old would mean something else to q.
	keepsIdentity bool
	kinds         []string
}

// edited applies one to three random edits to the last of the specs that a query has had.
func (g *generator) edited(specs []*Query) *editor {
	old := specs[len(specs)-1]
	e := &editor{generator: g, old: old, q: new(*old), number: len(specs), keepsIdentity: true}
	for _, q := range specs {
		e.former = append(e.former, q.Aggregates...)
	}
	e.q.Aggregates, e.q.GroupBy = slices.Clone(old.Aggregates), slices.Clone(old.GroupBy)
	e.q.Select = slices.Clone(old.Select)
	if old.Join != nil {
		e.q.Join = new(*old.Join)
	}
	count := 1 + g.IntN(3)
	switch {
	case old.Window == endless && g.chance(0.4): // such edits may be exact
		e.applySome(count, ofOutput)
	case g.chance(0.3), old.Window > 0 && old.Window != endless && old.Join == nil && g.chance(0.3):
		e.applySome(1, ofIdentity)
		e.keepsIdentity = len(e.kinds) == 0
		e.applySome(count-len(e.kinds), ofOutput, ofState)
	default:
		e.applySome(count, ofOutput, ofState)
	}
	for i := range e.q.Aggregates {
		a := &e.q.Aggregates[i]
		a.Edit = e.number
		if at := slices.IndexFunc(old.Aggregates, func(b Aggregate) bool { return b.call() == a.call() }); at >= 0 {
			a.Edit = old.Aggregates[at].Edit
		}
		if a.Edit == e.number && e.redefines(*a) {
			e.keepsIdentity = false
		}
	}
	if j := old.Join; j != nil && (differ(old.Where, e.q.Where) || differ(j.Where, e.q.Join.Where)) {
		e.keepsIdentity = false
	}
	e.q.setZone()
	e.restartWindows()
	return e
}

func differ(a, b *Expr) bool { return (a == nil) != (b == nil) || a != nil && a.String() != b.String() }

// redefines reports whether a is a running aggregate whose name had another call.
func (e *editor) redefines(a Aggregate) bool {
	hadOtherCall := func(b Aggregate) bool { return b.Name == a.Name && b.call() != a.call() }
	return e.q.Running && slices.ContainsFunc(e.old.Aggregates, hadOtherCall)
}

// applySome applies at most count edits of different kinds.
func (e *editor) applySome(count int, scopes ...editScope) {
	kinds := editKinds()
	for _, i := range e.Perm(len(kinds)) {
		e.leaf = e.q.leaves()
		if kind := kinds[i]; count > 0 && slices.Contains(scopes, kind.scope) && kind.apply(e) {
			e.kinds = append(e.kinds, kind.name)
			count--
		}
	}
}

// mustKeepState reports whether the manual leaves no reason to refuse the edits. Steps that store rows may lack a field
// that the new spec needs.
func (e *editor) mustKeepState() bool {
	q := e.q
	if e.mayMixSpecs() {
		return false
	}
	storesRows := q.Join != nil || q.waits()
	leavesKeys := q.hasSinkKey() && q.Sink != e.old.Sink // it may still have to delete some
	return e.keepsIdentity && !storesRows && !leavesKeys && !slices.ContainsFunc(q.Aggregates, e.redefines)
}

func (e *editor) newName(prefix string) string {
	e.names++
	return fmt.Sprintf("%s_%d_%d", prefix, e.number, e.names)
}

func groupedField(name string) *Expr { return &Expr{Op: "field", Text: name} }

// someAggregate returns a new call, or one that the query has or once had.
func (e *editor) someAggregate(name string) Aggregate {
	f := pick(e, functions...)
	if e.chance(0.4) {
		f = *(&Aggregate{Fn: pick(e, "count", "sum", "stddev", "count_distinct", "percentile")}).function()
	}
	a := Aggregate{Fn: f.name, Arg: e.leafFor(f.name)}
	switch f.second {
	case "", "separator":
	case "by":
		a.By = e.leafFor(f.name)
	default:
		a.Param = pick(e, f.params...)
	}
	switch {
	case e.chance(0.2):
		a = pick(e, e.former...)
	case e.chance(0.1), e.q.Join != nil && e.chance(0.4): // it needs no further field
		a = Aggregate{Fn: "count"}
	}
	a.Name = name
	return a
}

func (e *editor) addAggregate() bool {
	return e.q.Window > 0 && e.add(e.someAggregate(e.newName("added")))
}

// addFailingAggregate adds an aggregate that divides by zero for about one record in forty.
func (e *editor) addFailingAggregate() bool {
	number := field("a")
	if e.q.Join != nil {
		number = number.of("left")
	}
	quotient := op("/", lit(ofInt(6)), op("-", number, lit(ofInt(e.Int64N(30)))))
	return e.q.Window > 0 && e.add(Aggregate{Name: e.newName("failing"), Fn: "max", Arg: quotient})
}

func (e *editor) add(a Aggregate) bool {
	q := e.q
	q.Aggregates = slices.Insert(q.Aggregates, e.IntN(len(q.Aggregates)+1), a)
	if q.Select != nil {
		q.Select = append(q.Select, Member{a.Name, groupedField(a.Name)})
	}
	return true
}

// unrankedAggregate returns a random aggregate that "top" does not read, or nil.
func (e *editor) unrankedAggregate() *Aggregate {
	q := e.q
	if q.Window == 0 {
		return nil
	}
	a := &q.Aggregates[e.IntN(len(q.Aggregates))]
	ranksIt := func(field string) bool {
		return field == a.Name || slices.ContainsFunc(q.Select, func(m Member) bool {
			return m.Name == field && m.Expr.reads(a.Name)
		})
	}
	if q.Top != nil && (ranksIt(q.Top.By) || slices.ContainsFunc(q.Top.Per, ranksIt)) {
		return nil
	}
	return a
}

// dropReaders removes the fields of "select" that read a column. It returns false if that is not enough.
func (e *editor) dropReaders(name string) bool {
	q := e.q
	left := slices.DeleteFunc(slices.Clone(q.Select), func(m Member) bool { return m.Expr.reads(name) })
	if q.Having.reads(name) || q.Select != nil && len(left) == 0 {
		return false
	}
	q.Select = left
	return true
}

func (e *editor) removeAggregate() bool {
	a := e.unrankedAggregate()
	if a == nil || len(e.q.Aggregates) == 1 || !e.dropReaders(a.Name) {
		return false
	}
	name := a.Name
	e.q.Aggregates = slices.DeleteFunc(e.q.Aggregates, func(b Aggregate) bool { return b.Name == name })
	return true
}

func (e *editor) alterAggregate() bool {
	a := e.unrankedAggregate()
	if a == nil || !plainName.MatchString(a.Name) || !e.dropReaders(a.Name) {
		return false
	}
	*a = e.someAggregate(a.Name)
	if e.q.Select != nil {
		e.q.Select = append(e.q.Select, Member{e.newName("altered"), groupedField(a.Name)})
	}
	return true
}

func (e *editor) renameAggregate() bool {
	a := e.unrankedAggregate()
	if a != nil {
		a.Name = e.renameColumn(a.Name)
	}
	return a != nil
}

func (e *editor) reorderAggregates() bool {
	list := e.q.Aggregates
	e.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return len(list) > 1
}

func (e *editor) renameKey() bool {
	q := e.q
	if len(q.GroupBy) == 0 || q.Top != nil || q.hasSinkKey() {
		return false
	}
	i := e.IntN(len(q.GroupBy))
	key := q.GroupBy[i]
	name := e.renameColumn(key.Text)
	if key.Op == "named" {
		key = key.Args[0]
	}
	q.GroupBy[i] = named(name, key)
	return true
}

// renameColumn gives a column of the grouped rows a new name in the expressions that read it, and returns that name.
func (e *editor) renameColumn(old string) string {
	name := e.newName("renamed")
	if e.q.Having.reads(old) {
		e.q.Having = e.q.Having.renamed(old, name)
	}
	for i, m := range e.q.Select {
		e.q.Select[i].Expr = m.Expr.renamed(old, name)
	}
	return name
}

// isOf reports whether an expression over grouped rows is a column, or a part of one.
func (e *Expr) isOf(name string) bool {
	return (e.Op == "field" || e.Op == "has") && (e.Text == name || len(e.Path) > 0 && e.Path[0].Member == name)
}

func (e *Expr) reads(name string) bool {
	return e != nil && (e.isOf(name) || slices.ContainsFunc(e.Args, func(arg *Expr) bool { return arg.reads(name) }))
}

func (e *Expr) renamed(old, name string) *Expr {
	next := *e
	switch {
	case !e.isOf(old):
		next.Args = nil
		for _, arg := range e.Args {
			next.Args = append(next.Args, arg.renamed(old, name))
		}
	case e.Text == old:
		next.Text, next.Path = name, nil
	default:
		next.Text, next.Path = name+e.Text[len(old):], slices.Concat([]Step{{Member: name}}, e.Path[1:])
	}
	return &next
}

// otherCondition returns a random condition, or sometimes none if there is one.
func (e *editor) otherCondition(old *Expr) *Expr {
	if old != nil && e.chance(0.5) {
		return nil
	}
	return e.condition(1)
}

func (e *editor) changeFilter() bool {
	e.q.Filter, e.q.FilterList = e.otherCondition(e.q.Filter), false
	return true
}

func (e *editor) changeWhere() bool {
	where := &e.q.Where
	if e.q.Join != nil && e.chance(0.5) {
		where = &e.q.Join.Where
	}
	e.leaf = sourceLeaves()
	*where = e.otherCondition(*where)
	return true
}

// useOutputLeaves makes the generator use the fields that "select" and "having" can read.
func (e *editor) useOutputLeaves() {
	if e.q.Window == 0 {
		return
	}
	q := *e.q
	q.GroupBy = nil
	for _, key := range e.q.GroupBy {
		if key.Op == "named" {
			key = groupedField(key.Text)
		}
		q.GroupBy = append(q.GroupBy, key)
	}
	e.leaf = groupedLeaves(&q)
}

func (e *editor) changeSelect() bool {
	q := e.q
	if q.Top != nil || q.hasSinkKey() {
		return false
	}
	if q.Select != nil && e.chance(0.3) {
		q.Select = nil
		return true
	}
	e.useOutputLeaves()
	if q.Select == nil {
		for _, a := range q.Aggregates {
			if plainName.MatchString(a.Name) {
				q.Select = append(q.Select, Member{a.Name, groupedField(a.Name)})
			}
		}
	}
	q.Select = append(q.Select, Member{e.newName("selected"), e.anything(e.IntN(2))})
	return true
}

func (e *editor) changeHaving() bool {
	if e.q.Window == 0 {
		return false
	}
	e.useOutputLeaves()
	e.q.Having, e.q.HavingList = e.otherCondition(e.q.Having), false
	return true
}

func (e *editor) changeDelay() bool {
	q := e.q
	if !q.hasWatermark() {
		return false
	}
	delay, span := &q.OutOfOrder, q.Window%endless
	switch {
	case q.Join != nil && e.chance(0.4):
		delay, span = &q.Join.OutOfOrder, q.Join.Window+q.Join.Before
	case e.chance(0.4) && (q.Join != nil || q.Window != endless):
		delay = &q.Lateness
	}
	if *delay > 0 && e.chance(0.5) {
		*delay = e.Int64N(*delay)
	} else {
		*delay += 1 + e.Int64N(1+*delay+2*min(span, 400*day))
	}
	return true
}

func (e *editor) changeSink() bool {
	e.q.Sink = e.newName(e.q.Name + "-out")
	return true
}

func (e *editor) changeKey() bool {
	q := e.q
	switch {
	case q.Window == 0:
		return false
	case q.hasSinkKey() && q.GroupBy[0].Args[0].Text == "k":
		q.GroupBy[0] = named(sinkKey, field("flag"))
	case q.hasSinkKey():
		q.GroupBy[0] = named(sinkKey, field("k"))
	default:
		q.GroupBy = append(q.GroupBy, named(e.newName("key"), pick(e, e.leaf.texts...)))
	}
	return true
}

func (e *editor) changeWindow() bool {
	q := e.q
	if q.Window == 0 || q.Window == endless || q.Calendar != nil || q.Window > 100*day {
		return false
	}
	if q.Window > 1 && q.Every == 0 && e.chance(0.5) {
		q.Window /= 2
	} else {
		q.Window *= 2
	}
	return true
}

func (e *editor) changeEmit() bool {
	q := e.q
	if q.Window == 0 || q.Window == endless || q.Top != nil || q.Join != nil || q.hasSinkKey() {
		return false
	}
	q.Changes = !q.Changes
	return true
}

func (e *editor) changeJoin() bool {
	j := e.q.Join
	switch {
	case j == nil:
		return false
	case j.Window == 0 && e.chance(0.5):
		j.Before += 1 + e.Int64N(1+j.Before)
	case j.Type == "inner":
		j.Type = "left"
	default:
		j.Type = "inner"
	}
	return true
}

// recomputed returns the spec with aggregates that have had all rows.
func (q *Query) recomputed() *Query {
	next := *q
	next.Aggregates = slices.Clone(q.Aggregates)
	for i := range next.Aggregates {
		next.Aggregates[i].Edit = 0
	}
	return &next
}
