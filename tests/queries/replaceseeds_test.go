package queries

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// expiring is a node with the tables "in" and "names", whose records expire, and their twins "all_in" and "all_names",
// which keep them.
type expiring struct {
	*managed
	random *rand.Rand
	keys   int
}

func startExpiring(t *testing.T, keys int, options ...func(*manage.ManagerConfig)) *expiring {
	b := fakebus.New()
	for _, topic := range []string{"in", "names", "all_in", "all_names"} {
		if err := b.CreateTopic(topic, 2); err != nil {
			t.Fatal(err)
		}
	}
	options = append(options, withCopies(b), func(c *manage.ManagerConfig) {
		c.Spaces, c.Sinks = &fakebus.Spaces{}, b.Sinks()
	})
	return &expiring{startManager(t, b, "one", options...), rand.New(rand.NewPCG(1, 2)), keys}
}

// restart kills the node, and starts another one.
func (e *expiring) restart() {
	e.stop()
	e.bus.Interfere(nil)
	config := e.config
	e.managed = startManager(e.t, e.bus, "", func(c *manage.ManagerConfig) {
		*c = config
		c.Owner += "+"
	})
}

// change writes or deletes n random rows of "in", and renames some of their groups.
func (e *expiring) change(n int) {
	blocks := map[bus.TopicPartition]*log.Block{}
	add := func(topic string, id int, value string) {
		for _, name := range []string{topic, "all_" + topic} {
			at := bus.TopicPartition{Topic: name, Partition: int32(id % 2)}
			if blocks[at] == nil {
				blocks[at] = &log.Block{}
			}
			blocks[at].Add(fmt.Append(nil, id), []byte(value))
		}
	}
	for i := range n {
		id, g := e.random.IntN(e.keys), e.random.IntN(8)
		if e.random.IntN(4) == 0 {
			add("in", id, "")
		} else {
			add("in", id, fmt.Sprintf(`{"id":%d,"g":%d,"x":%d,"y":%d}`, id, g, e.random.IntN(100), i))
		}
		if i%10 == 0 {
			add("names", g, fmt.Sprintf(`{"g":%d,"name":"n%d"}`, g, e.random.IntN(4)))
		}
	}
	for at, block := range blocks {
		if err := e.bus.AppendBlock(at.Topic, at.Partition, *block); err != nil {
			e.t.Fatal(err)
		}
	}
	settle()
}

// expire deletes all records of the topics.
func (e *expiring) expire(topics ...string) {
	for _, topic := range topics {
		for number := range int32(2) {
			p, _ := e.bus.Partition(topic, number)
			if err := e.bus.Trim(topic, number, p.Next); err != nil {
				e.t.Fatal(err)
			}
		}
	}
}

// overAll returns a spec that reads the twins of its tables.
var overAll = strings.NewReplacer(`"topic":"in"`, `"topic":"all_in"`, `"topic":"names"`, `"topic":"all_names"`,
	`"query":"q"`, `"query":"fresh"`, `"kv":"latest"`, `"kv":"fresh"`,
	`{"in":`, `{"all_in":`, `\"in\"`, `\"all_in\"`).Replace

// wantLike checks that a query has the rows of its twin, also after further changes.
func (e *expiring) wantLike(name, twin string) {
	e.t.Helper()
	for range 2 {
		want := e.tableOf(twin)
		if len(want) == 0 {
			e.t.Fatalf("%s has no rows", twin)
		}
		e.wantTable(name, want...)
		e.change(e.keys / 2)
	}
}

const (
	itemTable = `{"topic":"in","table":{"key":"id"}}`
	nameTable = `{"topic":"names","table":{"key":"g"}}`
	itemSums  = `"source":` + itemTable + `,"filter":"x > 50","group_by":["g"],"aggregate":{"n":"sum(x)","m":"max(y)"}`
	// itemRanges reads the same columns as itemSums in another order, and also the rows that its filter drops.
	itemRanges = `"source":` + itemTable + `,"group_by":[{"k":"y % 5"}],"aggregate":{"n":"min(x)","m":"count()"}`
)

func namedItems(aggregate string) string {
	return `"join":{"left":` + itemTable + `,"right":` + nameTable + `,"on":[["g","g"]]},` +
		`"group_by":[{"k":"right.name"}],"aggregate":{"n":"` + aggregate + `"}`
}

func selectItems(list string) string {
	return `"tables":{"in":{"columns":{"id":"int","g":"int","x":"numeric"},"key":["id"]}},` +
		`"sql":"SELECT g AS k, ` + list + ` FROM \"in\" GROUP BY g"`
}

// TestReplaceFromStoredRows: a query over tables whose records have expired gets the rows of a fresh run over all
// records, and so do its sink and its reader. That also holds for a second replacement.
func TestReplaceFromStoredRows(t *testing.T) {
	t.Parallel()
	const spills = `,"max_state_bytes":40000`
	for name, c := range map[string]struct {
		old, next string
		keys      int
		expired   []string
	}{
		"groups":        {itemSums, itemRanges, 100, []string{"in"}},
		"spilled":       {itemSums + spills, itemRanges + spills, 6000, []string{"in"}},
		"join":          {namedItems("sum(left.x)"), namedItems("max(left.x)"), 100, []string{"in", "names"}},
		"one side":      {namedItems("sum(left.x)"), namedItems("count()"), 100, []string{"names"}},
		"SQL":           {selectItems("sum(x) AS n"), selectItems("count(DISTINCT x) AS n, avg(x)"), 100, []string{"in"}},
		"a further one": {itemSums, namedItems("sum(left.y)"), 100, []string{"in"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				e := startExpiring(t, c.keys)
				defer e.stop()
				const reader = `"source":{"query":"q"},"aggregate":{"total":"sum(n)"}`
				next := c.next + `,"sink":{"kv":"latest","key":"k"}`
				e.create(named("q", c.old))
				e.change(2 * c.keys)
				e.expire(c.expired...)
				before := e.status("q").Rows.In
				e.replace(t.Context(), named("q", next))
				if after := e.status("q").Rows.In; len(c.expired) == len(e.status("q").Partitions)/2 && after != before {
					t.Errorf("%d records have been read, and %d before the replacement", after, before)
				}
				if e.hasWarning("q", "have been deleted") {
					t.Errorf("warnings %q", e.status("q").Warnings)
				}
				e.create(named("r", reader))
				e.create(named("fresh", overAll(next)))
				e.create(named("fresh_r", overAll(reader)))
				e.wantLike("q", "fresh")
				e.expire(c.expired...)
				e.replace(t.Context(), named("q", next+`,"emit":{"changes":{"every":"1s"}}`))
				e.wantLike("q", "fresh")
				e.wantLike("r", "fresh_r")
				if got, want := e.bus.Namespace("latest"), e.bus.Namespace("fresh"); !maps.Equal(got, want) {
					t.Errorf("the sink has %v, want %v", got, want)
				}
			})
		})
	}
}

// TestReaderWithAnExpiredTable: a reader that is handed over after its writer keeps the rows of its own table.
func TestReaderWithAnExpiredTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := startExpiring(t, 100)
		defer e.stop()
		const reader = `"join":{"left":{"query":"q"},"right":` + nameTable + `,"on":[["g","g"]]},` +
			`"select":{"g":"left.g","name":"right.name","n":"left.n"}`
		next := strings.Replace(itemSums, "x > 50", "x < 70", 1)
		e.create(named("q", itemSums))
		e.create(named("r", reader))
		e.create(named("fresh", overAll(next)))
		e.create(named("fresh_r", overAll(reader)))
		e.change(300)
		e.expire("in", "names")
		e.replace(t.Context(), named("q", next))
		settle()
		e.wantSettled()
		e.wantLike("r", "fresh_r")
	})
}

// TestStoredRowsOfAPausedQuery: the query is replaced while it holds back changes, and stays paused.
func TestStoredRowsOfAPausedQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := startExpiring(t, 100)
		defer e.stop()
		e.create(named("q", itemSums+`,"emit":{"changes":{"every":"1h"}}`))
		e.create(named("fresh", overAll(itemRanges)))
		e.change(100)
		e.change(100)
		e.must(e.Changes.Pause)
		settle()
		e.expire("in")
		e.replace(t.Context(), named("q", itemRanges))
		e.wantTable("q", e.tableOf("fresh")...)
		e.change(100)
		e.must(e.Changes.Resume)
		e.wantLike("q", "fresh")
	})
}

// TestStoredRowsThatDoNotSuffice: the refusal says why the stored rows cannot take the place of the records.
func TestStoredRowsThatDoNotSuffice(t *testing.T) {
	t.Parallel()
	const stored = `have expired or been deleted, and the rows that the query has stored `
	synctest.Test(t, func(t *testing.T) {
		e := startExpiring(t, 100)
		defer e.stop()
		e.create(named("q", itemSums))
		e.change(100)
		e.expire("in")
		for reason, edit := range map[string][2]string{
			`lack the column "z"`:              {"max(y)", "max(z)"},
			"have another key":                 {`"key":"id"`, `"key":"y"`},
			"have been decoded in another way": {`"topic":"in"`, `"topic":"in","envelope":"debezium"`},
		} {
			e.wantNoReplace(named("q", strings.Replace(itemSums, edit[0], edit[1], 1)), loss.CodeRows, stored+reason)
		}
		_, warnings, _, err := e.Changes.Replace(t.Context(), []byte(named("q", itemRanges)))
		if err != nil || strings.Contains(fmt.Sprint(warnings), "deleted") {
			t.Errorf("warnings %q: %v", warnings, err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		e := startExpiring(t, 100, inRelease08)
		defer e.stop()
		e.create(named("q", itemSums))
		e.change(100)
		e.expire("in")
		e.wantNoReplace(named("q", itemRanges), loss.CodeRows, "have expired")
	})
}

// TestKillWhileRowsAreCopied: the node is killed after each of the first commits of the new version. The old version
// then continues, and deletes rows that have already been copied.
func TestKillWhileRowsAreCopied(t *testing.T) {
	t.Parallel()
	const spills = `,"max_state_bytes":40000`
	for _, commits := range []int64{1, 2, 3, 5, 8} {
		t.Run(fmt.Sprint(commits), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				e := startExpiring(t, 4000, func(c *manage.ManagerConfig) { c.Options.StateLogBytes = 1 })
				defer func() { e.stop() }()
				e.create(named("fresh", overAll(itemRanges)))
				e.create(named("q", itemSums+spills))
				e.change(8000)
				e.expire("in")
				var seen atomic.Int64
				e.bus.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
					isOfNew := func(d bus.Doc) bool { return d.Key == checkpoint.Key("3") }
					if slices.ContainsFunc(txn.Puts, isOfNew) && seen.Add(1) > commits {
						return fakebus.Refused
					}
					return fakebus.Pass
				})
				if _, err := e.startReplacing(named("q", itemRanges+spills)); err != nil {
					t.Fatal(err)
				}
				saved, _, _ := checkpoint.Load(e.bus, fakebus.DataShard, "3")
				if saved.TookOver != nil || commits <= 3 && !saved.Seeding {
					t.Fatalf("the kill is too late: %+v", saved)
				}
				for range 5 { // enough for the old version to rewrite its log
					e.change(4000)
				}
				if saved.Seeding {
					e.expire("in")
				}
				e.restart()
				time.Sleep(5 * time.Second)
				e.wantSettled()
				e.wantLike("q", "fresh")
			})
		})
	}
}
