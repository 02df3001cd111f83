package oracle

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/examples/nexmark"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
)

// nexmarkQueries are the specs of examples/nexmark as the oracle understands them. Q7 and q19 are written with groups
// here, which gives the same rows.
func nexmarkQueries() map[string]*Query {
	bid := fieldsOf("auction", "bidder", "price", "dateTime", "extra")
	inEuros := slices.Clone(bid)
	inEuros[2].Expr = op("round", euros(), whole(3))
	perBidder := []Aggregate{{Name: "bid_count", Fn: "count"}}
	window := []Member{{"starttime", field("window_start")}, {"endtime", field("window_end")}}
	all := map[string]*Query{
		"q0": ofBids(Query{Select: bid}),
		"q1": ofBids(Query{Select: inEuros}),
		"q2": ofBids(Query{
			Filter: op("==", op("%", field("auction"), whole(123)), whole(0)), Select: fieldsOf("auction", "price"),
		}),
		"q5": ofBids(Query{
			Window: 10 * second, Every: 2 * second, GroupBy: []*Expr{field("auction")},
			Aggregates: []Aggregate{{Name: "num", Fn: "count"}}, Select: slices.Concat(fieldsOf("auction", "num"), window),
			Top: &Top{By: "num", Desc: true, N: 1},
		}),
		"q7": ofBids(Query{
			Window: 10 * second,
			Aggregates: []Aggregate{
				{Name: "auction", Fn: "max_by", Arg: field("auction"), By: field("price")}, {Name: "price", Fn: "max", Arg: field("price")},
				{Name: "bidder", Fn: "max_by", Arg: field("bidder"), By: field("price")},
				{Name: "dateTime", Fn: "max_by", Arg: field("dateTime"), By: field("price")},
				{Name: "extra", Fn: "max_by", Arg: field("extra"), By: field("price")},
			},
			Select: fieldsOf("auction", "price", "bidder", "dateTime", "extra"),
		}),
		"q11": ofBids(Query{
			Window: 10 * second, Session: true, GroupBy: []*Expr{field("bidder")}, Aggregates: perBidder,
			Select: slices.Concat(fieldsOf("bidder", "bid_count"), window),
		}),
		"q12": ofBids(Query{
			Window: 10 * second, GroupBy: []*Expr{field("bidder")}, Aggregates: perBidder,
			Select: slices.Concat(fieldsOf("bidder", "bid_count"), window),
		}),
		"q14": nexmarkCalculation(inEuros),
		"q21": nexmarkChannels(),
		"q22": ofBids(Query{Select: append(fieldsOf("auction", "bidder", "price", "channel"),
			Member{"dir1", directory(3)}, Member{"dir2", directory(4)}, Member{"dir3", directory(5)},
		)}),
	}
	all["q12"].EventTime, all["q12"].OutOfOrder = nil, 0
	maps.Copy(all, nexmarkDays())
	maps.Copy(all, nexmarkJoins())
	return all
}

// nexmarkJoins are the queries that join, and those that look up values or keep rows.
func nexmarkJoins() map[string]*Query {
	join := func(left, right string, leftKey, rightKey string, j Join, q Query) *Query {
		q.Topic, q.UntilEnd, q.EventTime, q.OutOfOrder = left, true, field("dateTime"), 4*second
		j.Type, j.Topic, j.EventTime, j.OutOfOrder = "inner", right, field("dateTime"), 4*second
		j.On = [][2]*Expr{{field(leftKey), field(rightKey)}}
		q.Join = &j
		return &q
	}
	of := func(side string, names ...string) (list []Member) {
		for _, name := range names {
			list = append(list, Member{name, field(side, name)})
		}
		return list
	}
	inTen := op("==", field("category"), whole(10))
	near := op("in", field("state"), words("OR"), words("ID"), words("CA"))
	aggregates := func(fn, side string, names ...string) (list []Aggregate) {
		for _, name := range names {
			list = append(list, Aggregate{Name: name, Fn: fn, Arg: field(side, name)})
		}
		return list
	}
	price := field("right", "price")
	best := aggregates("max_by", "right", "auction", "bidder", "price", "dateTime", "extra")
	for i := range best {
		best[i].By = price
	}
	best[2] = Aggregate{Name: "price", Fn: "max", Arg: price}
	best[3].Name, best[4].Name = "bid_dateTime", "bid_extra"
	auction := []string{"itemName", "description", "initialBid", "reserve", "dateTime", "expires", "seller", "category", "extra"}
	named := func(list []Member, at int, name string) []Member { list[at].Name = name; return list }
	bid := named(named(of("left", "auction", "bidder", "price", "channel", "url", "dateTime", "extra"), 5, "bid_dateTime"), 6, "bid_extra")
	return map[string]*Query{
		"q3": join("auction", "person", "seller", "id", Join{Before: hour, After: 60 * second, Where: near},
			Query{Where: inTen, Select: append(of("right", "name", "city", "state"), of("left", "id")...)}),
		"q8": join("person", "auction", "id", "seller", Join{Window: 10 * second, Once: true},
			Query{Select: append(of("left", "id", "name"), Member{"starttime", field("window_start")})}),
		"q9": join("auction", "bid", "id", "auction", Join{After: 60 * second}, Query{
			Filter:  op("<=", field("right", "dateTime"), field("left", "expires")),
			GroupBy: []*Expr{{Op: "named", Text: "id", Args: []*Expr{field("left", "id")}}},
			Window:  60 * second, Session: true, Running: true, Aggregates: append(aggregates("first", "left", auction...), best...),
		}),
		"q13": ofBids(Query{
			Lookups: []*Lookup{{KV: "side_input", As: "value", Key: op("%", field("auction"), whole(10_000))}},
			Select:  fieldsOf("auction", "bidder", "price", "dateTime", "value"),
		}),
		"q18": ofBids(Query{
			GroupBy: []*Expr{field("bidder"), field("auction")}, Window: hour,
			Select: fieldsOf("bidder", "auction", "price", "channel", "url", "dateTime", "extra"),
			Aggregates: []Aggregate{
				{Name: "price", Fn: "last", Arg: field("price")}, {Name: "channel", Fn: "last", Arg: field("channel")},
				{Name: "url", Fn: "last", Arg: field("url")}, {Name: "dateTime", Fn: "last", Arg: field("dateTime")},
				{Name: "extra", Fn: "last", Arg: field("extra")},
			},
		}),
		"q19": ofBids(Query{
			GroupBy: []*Expr{field("auction"), field("bidder"), field("price"), field("channel"), field("url"), field("dateTime"), field("extra")},
			Window:  day, Aggregates: []Aggregate{{Name: "bids", Fn: "count"}},
			Select: fieldsOf("auction", "bidder", "price", "channel", "url", "dateTime", "extra"),
			Top:    &Top{By: "price", Desc: true, N: 10, Per: []string{"auction"}},
		}),
		"q20": join("bid", "auction", "auction", "id", Join{Before: hour, After: 60 * second, Where: inTen},
			Query{Select: append(bid, named(named(of("right", auction...), 4, "auction_dateTime"), 8, "auction_extra")...)}),
	}
}

// ofBids completes a query that reads bids.
func ofBids(q Query) *Query {
	q.Topic, q.UntilEnd = "bid", true
	if q.Window > 0 {
		q.EventTime, q.OutOfOrder = field("dateTime"), 4*second
	}
	return &q
}

func fieldsOf(names ...string) (list []Member) {
	for _, name := range names {
		list = append(list, Member{name, field(name)})
	}
	return list
}

func whole(i int64) *Expr { return lit(ofInt(i)) }

func words(s string) *Expr { return lit(ofText(s)) }

func euros() *Expr { return op("*", lit(ofFloat(0.908)), field("price")) }

func directory(i int64) *Expr { return op("part", field("url"), words("/"), whole(i)) }

// nexmarkCalculation is q14.
func nexmarkCalculation(inEuros []Member) *Query {
	hour := op("hour", field("dateTime"))
	timeOfDay := op("?:", op("and", op(">=", hour, whole(8)), op("<=", hour, whole(18))), words("dayTime"),
		op("?:", op("or", op("<=", hour, whole(6)), op(">=", hour, whole(20))), words("nightTime"), words("otherTime")))
	row := slices.Clone(inEuros)
	row = slices.Insert(row, 3, Member{"bidTimeType", timeOfDay})
	return ofBids(Query{
		Filter: op("and", op(">", euros(), whole(1_000_000)), op("<", euros(), whole(50_000_000))),
		Select: append(row, Member{"c_counts", op("regexp_count", field("extra"), words("c"))}),
	})
}

// nexmarkChannels is q21.
func nexmarkChannels() *Query {
	channel := op("lower", field("channel"))
	inURL := op("regexp_extract", field("url"), words("(&|^)channel_id=([^&]*)"), whole(2))
	id := inURL
	known := []string{"apple", "google", "facebook", "baidu"}
	for i, name := range slices.Backward(known) {
		id = op("?:", op("==", channel, words(name)), words(fmt.Sprint(i)), id)
	}
	return ofBids(Query{
		Filter: op("or", op("notnil", inURL), op("in", channel, words(known[0]), words(known[1]), words(known[2]), words(known[3]))),
		Select: append(fieldsOf("auction", "bidder", "price", "channel"), Member{"channel_id", id}),
	})
}

// nexmarkDays are the queries that sum up days.
func nexmarkDays() map[string]*Query {
	price := field("price")
	ranks := []*Expr{
		op("<", price, whole(10_000)),
		op("and", op(">=", price, whole(10_000)), op("<", price, whole(1_000_000))),
		op(">=", price, whole(1_000_000)),
	}
	ranked := func(fn string, arg *Expr, what string) []Aggregate {
		list := []Aggregate{{Name: "total_" + what, Fn: fn, Arg: arg}}
		for i, filter := range ranks {
			list = append(list, Aggregate{Name: fmt.Sprintf("rank%d_%s", i+1, what), Fn: fn, Arg: arg, Filter: filter})
		}
		return list
	}
	bids := ranked("count", nil, "bids")
	all := slices.Concat(bids, ranked("approx_count_distinct", field("bidder"), "bidders"), ranked("approx_count_distinct", field("auction"), "auctions"))
	columns := func(aggregates []Aggregate) (list []Member) {
		for _, a := range aggregates {
			list = append(list, fieldsOf(a.Name)...)
		}
		return list
	}
	today := []Member{{"day", op("date", field("window_start"))}}
	minute := []Member{{"minute", op("slice", op("rfc3339", field("last")), whole(11), whole(16))}}
	prices := []Aggregate{
		{Name: "min_price", Fn: "min", Arg: price}, {Name: "max_price", Fn: "max", Arg: price},
		{Name: "avg_price", Fn: "avg", Arg: price}, {Name: "sum_price", Fn: "sum", Arg: price},
	}
	perAuction := slices.Concat(fieldsOf("auction"), today, columns(bids), columns(prices))
	perAuction[len(perAuction)-2].Expr = op("int", field("avg_price"))
	return map[string]*Query{
		"q15": ofBids(Query{Window: day, Aggregates: all, Select: slices.Concat(today, columns(all))}),
		"q16": ofBids(Query{
			Window: day, GroupBy: []*Expr{field("channel")}, Aggregates: append(slices.Clone(all), Aggregate{Name: "last", Fn: "max", Arg: field("dateTime")}),
			Select: slices.Concat(fieldsOf("channel"), today, minute, columns(all)),
		}),
		"q17": ofBids(Query{
			Window: day, GroupBy: []*Expr{field("auction")}, Aggregates: slices.Concat(bids, prices), Select: perAuction,
		}),
	}
}

// nexmarkEvents are the events of a kind among 6000, 5520 of them bids, over 5 partitions from each of the times on, so
// many events to a second.
func nexmarkEvents(of nexmark.Kind, rate int64, starts ...int64) (logs [][]Record) {
	const events, partitions = 6000, 5
	logs = make([][]Record, partitions)
	random := rand.New(rand.NewPCG(1, 2))
	for i, start := range starts {
		g := nexmark.Generator{Rate: rate, StartMs: start, Disorder: 600}
		for n := range int64(events) {
			if value, kind := g.Append(nil, n); kind == of {
				p, came := random.IntN(partitions), 1_700_000_000_000+(int64(i)*events+n)/10*200
				logs[p] = append(logs[p], Record{AppendMs: came, Value: value})
			}
		}
	}
	return logs
}

// TestNexmark runs the specs of the Nexmark benchmark, with jobs that die on the way.
func TestNexmark(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	specs, err := nexmark.Specs()
	if err != nil {
		t.Fatal(err)
	}
	all := nexmarkQueries()
	const midnight = 1_436_918_400_000
	events := map[string][][]Record{} // some so late that no window takes them
	for _, kind := range []nexmark.Kind{nexmark.Person, nexmark.Auction, nexmark.Bid} {
		events[kind.Topic()] = nexmarkEvents(kind, 50, midnight-55*second)
	}
	if len(all)+2 != len(specs) {
		t.Errorf("%d specs, %d of which the oracle knows", len(specs), len(all))
	}
	for _, spec := range specs {
		if spec.Name == "q4" || spec.Name == "q6" {
			continue // these have stages; examples/nexmark compares them with their SQL
		}
		q := all[spec.Name]
		if q == nil {
			t.Errorf("the oracle does not know %s", spec.Name)
			continue
		}
		c := nexmarkCase(q, events)
		if spec.Name == "q14" { // it asks for the time of day
			c.Logs = nexmarkEvents(nexmark.Bid, 1, midnight+13*hour/2, midnight+37*hour/2)
		}
		t.Run(spec.Name, func(t *testing.T) {
			t.Parallel()
			want := Evaluate(c)
			windowed := q.Window > 0 && q.EventTime != nil && q.OutOfOrder > 0
			if want.Counts.Out < 2 || want.Counts.DeadLettered > 0 || windowed && want.Counts.Late == 0 && want.Counts.LateWindows == 0 {
				t.Errorf("the bids make a poor test: %+v", want.Counts)
			}
			if err := difference(c, want, runNexmark(t, c, spec.Bounded())); err != nil {
				t.Error(err)
			}
		})
	}
}

// nexmarkCase has a query read the logs of its topics.
func nexmarkCase(q *Query, events map[string][][]Record) *Case {
	c := &Case{Query: q, Logs: events[q.Topic], Left: len(events[q.Topic])}
	if q.Join != nil {
		c.Logs = slices.Concat(c.Logs, events[q.Join.Topic])
	}
	if q.Lookups != nil {
		c.Held = map[string]string{}
		for key := range 2000 {
			if key%4 > 0 {
				c.Held[fmt.Sprint(key)] = fmt.Sprintf(`"side %d"`, key)
			}
		}
	}
	return c
}

func runNexmark(t *testing.T, c *Case, spec []byte) *observed {
	t.Helper()
	e := &caseRun{Bus: fakebus.New(), c: c, s: newSchedule(c), held: &fakebus.Values{}}
	e.s.chunk = 20
	if err := e.CreateTopic(c.Query.Topic, int32(c.Left)); err != nil {
		t.Fatal(err)
	}
	if j := c.Query.Join; j != nil {
		if err := e.CreateTopic(j.Topic, int32(len(c.Logs)-c.Left)); err != nil {
			t.Fatal(err)
		}
	}
	e.hold(c)
	if err := e.newFeed().run(func(*feeding) bool { return true }); err != nil {
		t.Fatal(err)
	}
	plan, _, problems := plan.Names{Topics: e}.Compile(t.Context(), spec)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	random, kills := rand.New(rand.NewPCG(3, 4)), 0
	e.Interfere(func(int, bus.Txn) fakebus.Outcome {
		if kills < 5 && random.IntN(4) == 0 {
			kills++
			return fakebus.KillBefore + fakebus.Outcome(kills%2)
		}
		return fakebus.Pass
	})
	clock, err := &hurry{random: rand.New(rand.NewPCG(5, 6))}, fakebus.ErrKilled
	for run := uint64(1); errors.Is(err, fakebus.ErrKilled); run++ {
		err = engine.NewJob(engine.Config{
			ID: queryID, Owner: fmt.Sprint(run), Shard: fakebus.DataShard, Plan: plan, Topics: e, Docs: e,
			Values: e.held, Clock: clock,
			Options: engine.Options{ReadSeed: 7 + run, BatchRows: 100, EpochRows: 1000},
		}).Run(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	o, err := observe(e.Bus, queryID)
	if err != nil {
		t.Fatal(err)
	}
	return o
}
