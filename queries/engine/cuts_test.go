package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/internal/feeds"
	"leat/queries/engine/internal/input"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	tablestore "leat/queries/source/store"
)

const (
	tableA = `{"topic":"bank.a","table":true}`
	tableB = `{"topic":"bank.b","table":true}`
	// bankSums has the sums of both tables.
	bankSums = `"join":{"on":[["id","id"]],"left":` + tableA + `,"right":` + tableB + `},` +
		`"aggregate":{"a":"sum(left.v)","b":"sum(right.v)"}`
)

func sums(a, b int) string { return fmt.Sprintf(`{"a":%d,"b":%d}`, a, b) }

func TestPartOfATransactionIsNotEmitted(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.copied(1)
		q := r.query("q", bankSums)
		stream := r.query("stream", `"source":{"topic":"bank.a"},"select":{"v":"v"}`)
		r.put(r.a, 0, 90)
		r.mark()
		q.want(sums(100, 100))
		q.wantWait(activity.CutWait{Source: "bank", Topic: "bank.a", State: tablestore.Following, End: 1})
		if saved := stream.checkpoint(); saved.Rows.Out != 2 || saved.Whole != nil {
			t.Errorf("a stream has waited for the cut: %+v", saved)
		}
		q.start()
		q.want(sums(100, 100))
		r.put(r.b, 0, 110)
		r.mark()
		q.want(sums(100, 100))
		r.commit() // the cut moves without a record
		q.want(sums(100, 100), sums(90, 110))
		q.wantWait(activity.CutWait{})
	})
}

func TestNothingIsEmittedDuringACopy(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		q := r.query("q", bankSums)
		onlyA := r.query("a", `"source":`+tableA+`,"aggregate":{"n":"count()"}`)
		r.describe(tablestore.Following, r.a)
		r.describe(tablestore.Copying, r.b)
		r.put(r.a, 0, 100)
		r.put(r.b, 0, 1)
		r.commit()
		q.want()
		q.wantWait(activity.CutWait{Source: "bank", Topic: "bank.b", Table: "public.b", State: tablestore.Copying})
		onlyA.want(`{"n":1}`)
		if saved := q.checkpoint(); saved.CatchUp == nil || saved.Rows.In != 2 {
			t.Errorf("it does not read along: %+v", saved)
		}
		r.copied(1)
		q.want(sums(100, 100))
		if q.checkpoint().CatchUp != nil {
			t.Error("it is still catching up")
		}

		r.describe(tablestore.Stopped, r.b)
		r.put(r.a, 0, 50)
		r.commit()
		q.want(sums(100, 100))
		q.wantWait(activity.CutWait{Source: "bank", Topic: "bank.b", Table: "public.b", State: tablestore.Stopped})
		r.describe(tablestore.Copying, r.b)
		r.put(r.b, 0, 150)
		r.commit()
		q.start()
		q.want(sums(100, 100))
		r.describe(tablestore.Following, r.b)
		r.commit()
		q.want(sums(100, 100), sums(50, 150))
	})
}

// The job has taken a cut, and compaction then replaces some of its records by those of a newer one.
func TestCompactionPassesTheCut(t *testing.T) {
	t.Parallel()
	for name, again := range map[string][]int{"first": {0}, "middle": {1}, "last": {2}, "all": {0, 1, 2}} {
		for _, shared := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " shared=", shared), func(t *testing.T) {
				withBank(t, func(r *bankRig) {
					r.options.Workers = 1
					if shared {
						r.feeds = feeds.New(1<<20, nil, nil)
					}
					r.copied(3)
					q, other := r.query("q", bankSums), r.query("other", bankSums)
					transfer := func(v int, ids ...int) {
						for _, id := range ids {
							r.put(r.a, id, 100-v)
							r.put(r.b, id, 100+v)
						}
					}
					r.onRead.Store(new(func() {
						transfer(20, again...)
						r.commit()
						if err := r.Compact("bank.a"); err != nil {
							t.Error(err)
						}
					}))
					transfer(10, 0, 1, 2)
					r.commit()
					last := sums(270-10*len(again), 330+10*len(again))
					for _, q := range []*bankQuery{q, other} {
						states := slices.DeleteFunc(q.states(), func(s string) bool { return s == sums(270, 330) })
						querytest.WantRows(t, "states", states, sums(300, 300), last)
					}
				})
			})
		}
	}
}

func TestBoundedRunEndsAtACut(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		bounded := strings.ReplaceAll(bankSums, `"table"`, `"until":"end","table"`)
		early := r.query("early", bounded)
		r.put(r.a, 0, 7)
		r.mark()
		early.want()
		if early.checkpoint().Completed {
			t.Error("it has not waited for the copy")
		}
		r.copied(1)
		synctest.Wait()
		r.put(r.a, 0, 90)
		r.mark()
		late := r.query("late", bounded)
		half := r.query("half", strings.Replace(bankSums, `"table"`, `"until":"end","table"`, 1))
		for _, q := range []*bankQuery{early, late} {
			q.want(sums(100, 100))
			if !q.checkpoint().Completed {
				t.Errorf("%s has not completed", q.name)
			}
		}
		r.put(r.b, 0, 110)
		r.commit()
		half.start()
		half.want(sums(100, 100), sums(100, 110))
	})
}

func TestBoundedStreamEndsInAGap(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.copied(2)
		r.onRead.Store(new(func() {
			r.put(r.a, 1, 0)
			r.commit()
			if err := r.Compact("bank.a"); err != nil {
				t.Error(err)
			}
		}))
		if saved := r.query("q", `"source":{"topic":"bank.a","until":"end"}`).checkpoint(); !saved.Completed ||
			saved.Rows.Out != 1 {
			t.Errorf("checkpoint: %+v", saved)
		}
	})
}

func TestCutMovesToAnotherShard(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.copied(1)
		q := r.query("q", bankSums)
		r.put(r.a, 0, 90)
		r.put(r.b, 0, 110)
		r.mark()
		q.want(sums(100, 100))
		r.moved.Store(true)
		time.Sleep(time.Minute) // the document has not arrived
		q.want(sums(100, 100))
		r.commit()
		cut, err := r.Doc(bankShard, bus.CutKey("bank"))
		r.check(err)
		_, err = r.Transact(r.t.Context(), bus.Txn{Shard: bankShard + 1, Puts: []bus.Doc{cut}})
		r.check(err)
		q.want(sums(100, 100), sums(90, 110))
	})
}

func TestIntervalEndsAtACut(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.copied(1)
		q := r.query("q", bankSums+`,"emit":{"changes":{"every":"10s"}}`)
		for v := 1; v <= 3; v++ {
			r.put(r.a, 0, 100-v)
			r.put(r.b, 0, 100+v)
			r.commit()
			synctest.Wait()
		}
		r.put(r.a, 0, 0)
		r.mark()
		q.want(sums(100, 100))
		time.Sleep(10 * time.Second)
		q.want(sums(100, 100), sums(97, 103))
	})
}

func TestSourcesBesideOtherTopics(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		second := r.source("fund")
		r.check(r.CreateTopic("in", 2))
		r.copied(1)
		q := r.query("q", `"with":{"events":{"source":{"topic":"in"},"aggregate":{"v":"sum(v)"},"max_state_bytes":"1MiB"},`+
			`"all":{"source":[`+tableA+`,`+tableB+`,{"topic":"fund.a","table":true},{"topic":"fund.b","table":true},`+
			`{"query":"events"}],"select":{"v":"v"}}},"source":{"query":"all"},"aggregate":{"v":"sum(v)"}`)
		querytest.Append(t, r.Bus, 0, `{"v":1}`)
		q.want()
		second.copied(1)
		q.want(`{"v":401}`)
		r.put(r.a, 0, 0)
		r.mark()
		querytest.Append(t, r.Bus, 1, `{"v":1}`)
		q.want(`{"v":401}`, `{"v":402}`) // a part of a transaction holds up nothing else
		second.put(second.b, 0, 110)
		second.commit()
		q.want(`{"v":401}`, `{"v":402}`, `{"v":412}`)
	})
}

func TestNowIsTheClockOfTheSource(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.SetTime(1 << 40)
		r.clockMs = 50
		r.copied(1)
		// A newer transaction is always waiting, so the job never reads to the end of the topic.
		r.onRead.Store(new(func() {
			r.clockMs = 60
			r.put(r.a, 1, 55)
			r.commit()
		}))
		future := r.query("future", `"source":`+tableA+`,"filter":"v > now() + 60","aggregate":{"n":"count()"}`)
		future.want(`{"n":0}`)
		q := r.query("q", `"source":`+tableA+`,"filter":"v < now()","select":{"id":"id"}`)
		time.Sleep(time.Hour)
		q.want(`{"id":1}`)
		r.clockMs = 200
		r.describe(tablestore.Copying, r.a)
		r.commit()
		time.Sleep(time.Minute)
		q.want(`{"id":1}`)
		r.describe(tablestore.Following, r.a)
		r.put(r.a, 2, 300)
		r.commit()
		q.want(`{"id":1}`, `{"id":0} {"id":1}`)
		if q.checkpoint().WholeMs != 200 {
			t.Errorf("readers are told the time %d", q.checkpoint().WholeMs)
		}
		r.clockMs = 400
		r.commit()
		time.Sleep(time.Second)
		q.want(`{"id":1}`, `{"id":0} {"id":1}`, `{"id":0} {"id":1} {"id":2}`)
	})
}

func TestRoundTakesOneEpochAndWakesNoOtherQuery(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.options.Workers = 1 // it reads one table after the other
		r.copied(1)
		q := r.query("q", bankSums)
		time.Sleep(time.Minute)
		before := q.checkpoint().Epoch
		r.put(r.a, 0, 90)
		r.put(r.b, 0, 110)
		r.commit()
		q.want(sums(100, 100), sums(90, 110))
		if q.checkpoint().Epoch != before+1 {
			t.Errorf("the round has taken %d epochs", q.checkpoint().Epoch-before)
		}
		looks := r.looks.Load()
		r.commit()
		time.Sleep(time.Minute)
		synctest.Wait()
		if r.looks.Load() != looks {
			t.Error("an idle query was woken")
		}
	})
}

// Whenever the job reads, another transaction is stored, so it never reaches the newest cut.
func TestSteadyLoad(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.options.Workers = 1
		r.copied(1)
		var load func()
		stored := 0
		load = func() {
			stored++
			r.put(r.a, 0, 100-stored)
			r.put(r.b, 0, 100+stored)
			r.commit()
			if stored == 1 {
				_ = r.Compact("bank.a") // a failure would show as an earlier first state
			}
			if stored < 40 {
				r.onRead.Store(&load)
			}
		}
		r.onRead.Store(&load)
		states := r.query("q", bankSums).states()
		if len(states) < 10 || states[0] == sums(100, 100) || states[len(states)-1] != sums(60, 140) {
			t.Errorf("states: %v", states)
		}
	})
}

func TestPreviewEndsAtTheCut(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		p := querytest.Plan(r.t, r, `{"name":"q",`+strings.ReplaceAll(bankSums, `"table"`, `"until":"end","table"`)+`}`)
		preview := func() (rows []string) {
			topics, _, err := AtCuts(p, r, r)
			r.check(err)
			_, err = RunScratch(r.t.Context(), Config{Plan: p, Clock: querytest.BubbleClock{}}, topics,
				Output{Results: func(row []byte) error { rows = append(rows, string(row)); return nil }})
			r.check(err)
			return rows
		}
		r.put(r.a, 0, 1)
		r.put(r.b, 0, 2)
		r.mark()
		querytest.WantRows(t, "during the copy", preview(), sums(1, 2))
		r.copied(1)
		r.put(r.a, 0, 90)
		r.mark()
		querytest.WantRows(t, "during a transaction", preview(), sums(100, 100))
	})
}

// invariants are queries whose rows are the same in all states of the bank, in which a transaction moves an amount
// between the rows of an id, and inserts or deletes an id in both tables. "pairs" has the rows of a join.
var invariants = []struct{ name, fields, rows string }{
	{"pairs", `"join":{"type":"full","on":[["id","id"]],"left":` + tableA + `,"right":` + tableB + `},` +
		`"select":{"a":"left.v","b":"right.v"}`, ""},
	{"reader", `"source":{"query":"pairs"},"aggregate":{"v":"sum((a ?? 0) + (b ?? 0) - 200)"}`, `{"v":0}`},
	{"inner", `"join":{"on":[["id","id"]],"left":` + tableA + `,"right":` + tableB + `},` +
		`"aggregate":{"v":"max(abs(left.v + right.v - 200))"}`, `{"v":0}`},
	{"anti", `"join":{"type":"anti","on":[["id","id"]],"left":` + tableA + `,"right":` + tableB + `},` +
		`"aggregate":{"n":"count()"}`, `{"n":0}`},
	{"stages", `"with":{"x":{"source":` + tableA + `,"aggregate":{"v":"sum(v - 100)"}},` +
		`"y":{"source":{"topic":"bank.b","table":{"key":"id"}},"aggregate":{"v":"sum(v - 100)"}}},` +
		`"join":{"left":{"query":"x"},"right":{"query":"y"}},"select":{"v":"left.v + right.v"}`, `{"v":0}`},
}

// alignedInvariants read the source in two ways, so they hold only with moments.
var alignedInvariants = []struct{ name, fields, rows string }{
	{"sumOfA", `"source":` + tableA + `,"aggregate":{"v":"sum(v - 100)"}`, ""},
	{"sumOfB", `"source":{"topic":"bank.b","table":{"key":"id"}},"aggregate":{"v":"sum(v - 100)"}`, ""},
	{"views", `"join":{"left":{"query":"sumOfA"},"right":{"query":"sumOfB"}},"select":{"v":"left.v + right.v"}`, `{"v":0}`},
	{"viewAndTable", `"with":{"y":{"source":{"topic":"bank.b","table":{"key":"id"}},"aggregate":{"v":"sum(v - 100)"}}},` +
		`"join":{"left":{"query":"sumOfA"},"right":{"query":"y"}},"select":{"v":"left.v + right.v"}`, `{"v":0}`},
}

func TestTransfers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	partial := 0
	for seed := range testenv.Seeds(t, 8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withBank(t, func(r *bankRig) { partial += runTransfers(r, rand.New(rand.NewPCG(seed, 46))) })
		})
	}
	if partial == 0 {
		t.Error("no round has taken several epochs")
	}
}

// runTransfers checks the invariants under failures. It returns the number of epochs that ended within a round.
func runTransfers(r *bankRig, random *rand.Rand) (partial int) {
	pick := func(values ...int) int { return values[random.IntN(len(values))] }
	r.options = Options{
		BatchRows: pick(2, 7, 0), EpochRows: pick(5, 0), EpochBytes: pick(1, 1, 0), ReadBytes: pick(1, 0),
		Workers: pick(1, 2), Backlog: pick(2, 0), KeyedMemory: int64(pick(0, 1000)), ReadSeed: uint64(pick(0, 1)),
		QuietInterval: time.Duration(pick(0, 1)) * time.Second,
	}
	if pick(0, 1) == 1 {
		r.feeds = feeds.New(1<<20, nil, nil)
	}
	r.copied(1)
	var all []*bankQuery
	invariants := invariants
	r.aligns = pick(0, 1, 1) == 1
	if r.aligns {
		invariants = slices.Concat(invariants, alignedInvariants)
	}
	for _, c := range invariants {
		all = append(all, r.query(c.name, c.fields))
	}
	failures := rand.New(rand.NewPCG(random.Uint64(), 1))
	r.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
		if t.Shard == bankShard || failures.IntN(12) > 0 {
			return fakebus.Pass
		}
		return 1 + fakebus.Outcome(failures.IntN(int(fakebus.KillDelayed)))
	})
	for range 12 {
		r.transact(random, pick(1, 3, 30))
		table := r.w.Tables()[random.IntN(2)]
		switch random.IntN(5) {
		case 0:
			r.check(r.Compact(table.Table().Topic))
		case 1: // queries that are behind read the table again
			r.check(r.Compact(table.Table().Topic))
			r.RemoveDeletions(table.Table().Topic, table.Next())
		case 2:
			time.Sleep(time.Minute)
		}
	}
	time.Sleep(time.Minute)
	for i, q := range all {
		r.mu.Lock()
		partial += q.partial
		r.mu.Unlock()
		if invariants[i].rows != "" {
			q.want(invariants[i].rows)
		}
	}
	return partial
}

// transact stores a transaction in pieces. It may copy a table again meanwhile. Id 0 is never deleted.
func (r *bankRig) transact(random *rand.Rand, changes int) {
	copies := random.IntN(6) == 0
	if copies {
		r.describe(tablestore.Copying, r.b)
	}
	for range changes {
		id, v := random.IntN(20), random.IntN(100)
		for i, table := range []*tablestore.TableWriter{r.a, r.b} {
			if id > 0 && v < 20 {
				table.Put(nil, fmt.Append(nil, id), nil)
			} else {
				r.put(table, id, 100+v*(2*i-1))
			}
			if random.IntN(changes) > 0 {
				continue
			}
			if copies {
				r.commit()
			} else {
				r.mark()
			}
			if random.IntN(2) == 0 {
				synctest.Wait()
			}
		}
	}
	r.describe(tablestore.Following, r.b)
	r.commit()
}

// TestWhenCutsAreReached: both tables have two records, and their readers are moved by hand.
func TestWhenCutsAreReached(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		source  func(r *bankRig)      // before the cut is taken
		reader  func(b *input.Reader) // after it has read to its limit
		limit   log.Offset            // of the reader of b
		reached bool
	}{
		"at the cut":              {limit: 2, reached: true},
		"a part of a transaction": {source: func(r *bankRig) { r.put(r.b, 0, 1); r.mark() }, limit: 2, reached: true},
		"a table is being copied": {source: func(r *bankRig) { r.describe(tablestore.Copying, r.b); r.put(r.b, 0, 1); r.commit() }, limit: 3},
		"a table has stopped":     {source: func(r *bankRig) { r.describe(tablestore.Stopped, r.b); r.commit() }, limit: 2},
		"before the cut":          {reader: func(b *input.Reader) { b.Next = 1 }, limit: 2},
		"after the cut":           {reader: func(b *input.Reader) { b.Next = 3 }, limit: 2},
		"after a gap":             {reader: func(b *input.Reader) { b.Next, b.Gap = 2, true }, limit: 2},
		"it is being read again":  {reader: func(b *input.Reader) { b.RereadUntil = 3 }, limit: 2},
		"its bounded run is over": {reader: func(b *input.Reader) { b.Next, b.Stop = 1, 1 }, limit: 2, reached: true},
	} {
		t.Run(name, func(t *testing.T) {
			withBank(t, func(r *bankRig) {
				r.clockMs = 77
				r.copied(2)
				if c.source != nil {
					c.source(r)
				}
				p := startPasses(r.t, r.Bus, bankSums, nil)
				for _, reader := range p.readers {
					reader.Next = reader.Limit
				}
				b, clock := p.readers[1], int64(0)
				if c.reader != nil {
					c.reader(b)
				}
				if c.reached {
					clock = 77
				}
				if b.Limit != c.limit || p.follower.IsReached() != c.reached || p.follower.ClockOf(b.Source) != clock {
					r.t.Errorf("limit %d, reached %v, clock %d", b.Limit, p.follower.IsReached(), p.follower.ClockOf(b.Source))
				}
			})
		})
	}
}
