package filerun

import (
	"slices"
	"strings"
	"testing"

	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// shop has the topics of the tests of stages.
var shop = map[string]string{
	"web": `{"user":"a","amount":1,"t":1,"tags":["x","y"]}
{"user":"b","amount":2,"t":5,"tags":["y"]}
{"user":"a","amount":3,"t":12}
{"user":"b","amount":10,"t":25}`,
	"store": `{"user":"c","amount":100,"at":3}
{"user":"a","amount":200,"at":21}`,
	"orders": `{"id":1,"customer":"a","amount":10}
{"id":2,"customer":"a","amount":20}
{"id":3,"customer":"b","amount":5}
{"id":4,"customer":"c","amount":1}
{"id":2,"customer":"b","amount":50}`,
	"returns": `{"id":1,"customer":"b","amount":-5}`,
}

const (
	web     = `{"topic":"web","event_time":"t","event_time_unit":"ms"}`
	store   = `{"topic":"store","event_time":"at","event_time_unit":"ms"}`
	orders  = `{"topic":"orders","table":{"key":"id"}}`
	perUser = `{"source":` + web + `,"window":{"tumbling":"10ms"},"group_by":["user"],"aggregate":{"total":"sum(amount)"}}`
	spent   = `{"source":` + orders + `,"group_by":["customer"],"aggregate":{"total":"sum(amount)"}}`
)

// runInShop runs a spec without its name over the topics that it reads.
func runInShop(t *testing.T, members string) collected {
	t.Helper()
	var inputs []Input
	for topic, text := range shop {
		if strings.Contains(members, `"topic":"`+topic+`"`) {
			inputs = append(inputs, input(topic, text))
		}
	}
	got, err := runOver(t.Context(), `{"name":"q",`+members+`}`, 1, inputs...)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// TestZoneInUnion: the zone of an entry holds after the union, unless another entry may have texts without one.
func TestZoneInUnion(t *testing.T) {
	t.Parallel()
	const local = `{"topic":"local","time_zone":"+02:00"}`
	for other, known := range map[string]bool{
		`{"source":{"topic":"other"},"select":{"at":"int(at)"}}`: true,
		`{"source":{"topic":"other"},"select":{"n":"at"}}`:       true,
		`{"source":{"topic":"other","time_zone":"+02:00"}}`:      true,
		`{"source":{"topic":"other","time_zone":"UTC"}}`:         false,
		`{"source":{"topic":"other"}}`:                           false,
	} {
		for _, entries := range []string{local + `,{"query":"o"}`, `{"query":"o"},` + local} {
			text := `{"name":"q","with":{"o":` + other + `},"source":[` + entries + `],"select":{"ms":"epoch_ms(at)"}}`
			got, err := runOver(t.Context(), text, 1, input("local", `{"at":"1970-01-01 02:00:01"}`), input("other", `{"at":5}`))
			if err != nil || slices.Contains(got.rows, `{"ms":1000}`) != known {
				t.Errorf("%s: %v, %v", text, got.rows, err)
			}
		}
	}
}

func TestStagesOfStreams(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spec string
		want []string
	}{
		"a window of windows": {
			`"with":{"u":` + perUser + `},"source":{"query":"u"},"window":{"tumbling":"20ms"},
			"aggregate":{"mean":"avg(total)"}`,
			[]string{`{"mean":2,"window_start":0,"window_end":20}`, `{"mean":10,"window_start":20,"window_end":40}`},
		},
		"the share of a total": {
			`"with":{"u":` + perUser + `,"all":{"source":{"query":"u"},"window":{"tumbling":"10ms"},
			"aggregate":{"total":"sum(total)"}}},
			"join":{"left":{"query":"u"},"right":{"query":"all"},"window":{"tumbling":"10ms"}},
			"select":{"user":"left.user","percent":"int(100 * left.total / right.total)"}`,
			[]string{`{"user":"a","percent":33}`, `{"user":"b","percent":66}`, `{"user":"a","percent":100}`,
				`{"user":"b","percent":100}`},
		},
		"a union of topics": {
			`"source":[` + web + `,` + store + `],"window":{"tumbling":"20ms"},"aggregate":{"total":"sum(amount)"}`,
			[]string{`{"total":106,"window_start":0,"window_end":20}`, `{"total":210,"window_start":20,"window_end":40}`},
		},
		"a union of windows and a topic": {
			`"with":{"u":` + perUser + `},"source":[{"query":"u"},` + store + `],"select":{"n":"total ?? amount"}`,
			[]string{`{"n":100}`, `{"n":1}`, `{"n":2}`, `{"n":3}`, `{"n":200}`, `{"n":10}`},
		},
		"whole records": {
			`"with":{"big":{"source":` + web + `,"filter":"amount > 5"}},"source":{"query":"big"}`,
			[]string{`{"user":"b","amount":10,"t":25}`},
		},
		"fields below a member, and unnest": {
			`"with":{"s":{"source":` + web + `,"select":{"o":"{list: tags}"}}},
			"source":{"query":"s","unnest":{"path":"o.list","as":"tag"}},"select":{"tag":"tag"}`,
			[]string{`{"tag":"x"}`, `{"tag":"y"}`, `{"tag":"y"}`},
		},
		"groups that end": {
			`"with":{"s":{"source":` + web + `,"ttl":"15ms","group_by":["user"],"aggregate":{"n":"count()"}}},
			"source":{"query":"s"},"window":{"tumbling":"30ms"},"aggregate":{"rows":"sum(n)"},"select":{"rows":"rows"}`,
			[]string{`{"rows":3}`, `{"rows":1}`},
		},
		"running groups of running groups": {
			`"with":{"s":{"source":` + web + `,"group_by":["user"],"aggregate":{"total":"sum(amount)"}}},
			"source":{"query":"s"},"aggregate":{"mean":"avg(total)"},"max_state_bytes":"1GiB"`,
			[]string{`{"mean":8}`},
		},
		"the newest rows of a stream": {
			`"with":{"u":` + perUser + `},"source":{"query":"u","table":{"key":"user"}},"aggregate":{"n":"sum(total)"}`,
			[]string{`{"n":13}`},
		},
	} {
		t.Run(name, func(t *testing.T) { querytest.WantRows(t, "rows", runInShop(t, c.spec).rows, c.want...) })
	}
}

func TestStagesOfTables(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spec string
		want []string
	}{
		"above the average": {
			`"with":{"spent":` + spent + `,"typical":{"source":{"query":"spent"},"aggregate":{"mean":"avg(total)"}}},
			"join":{"left":{"query":"spent"},"right":{"query":"typical"}},"filter":"left.total > 2 * right.mean",
			"select":{"customer":"left.customer","total":"left.total"}`,
			[]string{`{"customer":"b","total":55}`},
		},
		"a select without the key": {
			`"with":{"s":{"source":` + orders + `,"select":{"who":"customer"}}},"source":{"query":"s"}`,
			[]string{`{"who":"a"}`, `{"who":"b"}`, `{"who":"b"}`, `{"who":"c"}`},
		},
		"groups by two copies of a field": {
			`"with":{"s":{"source":` + orders + `,"select":{"payer":"customer","receiver":"customer"}}},"source":{"query":"s"},
			"group_by":["payer","receiver"],"aggregate":{"n":"count()"},"having":"n > 1"`,
			[]string{`{"payer":"b","receiver":"b","n":2}`},
		},
		"a full join of two groups of nulls": {
			`"with":{"s":{"source":` + orders + `,"group_by":["coupon"],"aggregate":{"n":"count()"}}},
			"join":{"type":"full","left":{"query":"s"},"right":{"query":"s"},"on":[["coupon","coupon"]]},
			"select":{"l":"left.n","r":"right.n"}`,
			[]string{`{"l":4,"r":null}`, `{"l":null,"r":4}`},
		},
		"a full join of two single rows": {
			`"with":{"s":{"source":` + orders + `,"aggregate":{"n":"count()"}},
			"both":{"join":{"type":"full","left":{"query":"s"},"right":{"query":"s"},"filter":"left.n < right.n"},
			"select":{"l":"left.n","r":"right.n"}}},"source":{"query":"both"}`,
			[]string{`{"l":4,"r":null}`, `{"l":null,"r":4}`},
		},
		"now() after an anti join of streams": {
			`"join":{"type":"anti","left":` + web + `,"right":` + store + `,"on":[["user","user"]],"window":{"within":"1s"}},
			"filter":"left.t < now() and amount > 0","group_by":["left.user"],"aggregate":{"n":"count()"}`,
			[]string{`{"left.user":"b","n":2}`},
		},
		"a union": {
			`"source":[` + orders + `,{"topic":"returns","table":{"key":"id"}}],"select":{"id":"id","amount":"amount"},
			"filter":"id == 1"`,
			[]string{`{"id":1,"amount":-5}`, `{"id":1,"amount":10}`},
		},
		"a table beside its groups": {
			`"with":{"spent":` + spent + `},"join":{"left":` + orders + `,"right":{"query":"spent"},
			"on":[["customer","customer"]]},"filter":"left.amount < right.total","select":{"id":"left.id"}`,
			[]string{`{"id":2}`, `{"id":3}`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			querytest.WantRows(t, "rows", slices.Sorted(slices.Values(runInShop(t, c.spec).rows)), c.want...)
		})
	}
}

// TestFirstRowsOfWindowsHaveTimes: results keep their event times for other queries, also those that "top" emits.
func TestFirstRowsOfWindowsHaveTimes(t *testing.T) {
	t.Parallel()
	got := runInShop(t, `"source":`+web+`,"window":{"tumbling":"20ms"},"select":{"n":"amount"},"top":{"by":"-n","n":1}`)
	querytest.WantRows(t, "rows", got.rows, `{"n":3}`, `{"n":10}`)
}

// TestTopicIsReadOnce: two stages read the same records, of which each rejects one.
func TestTopicIsReadOnce(t *testing.T) {
	t.Parallel()
	got := runInShop(t, `"with":{"a":{"source":`+web+`,"select":{"n":"1 % (amount - 1)"}},
		"b":{"source":`+web+`,"select":{"n":"1 % (amount - 2)"}}},"source":[{"query":"a"},{"query":"b"}]`)
	if want := (checkpoint.RowCounts{In: 4, Used: 2, DeadLettered: 2, Out: 6}); got.counts != want {
		t.Errorf("counts %+v, want %+v", got.counts, want)
	}
	for i, want := range []string{`"offset":0,"stage":"a","operator":"select"`, `"offset":1,"stage":"b"`} {
		if i >= len(got.dead) || !strings.Contains(got.dead[i], want) {
			t.Errorf("dead letter %d of %q lacks %s", i, got.dead, want)
		}
	}
}

// TestStageOfDeadLetters: a dead letter names the member of "with" in which the failing expression is written.
func TestStageOfDeadLetters(t *testing.T) {
	t.Parallel()
	const filter = `"filter":"1 % (amount - 1) >= 0"`
	const plain = `"plain":{"source":` + web + `}`
	for name, c := range map[string]struct{ spec, want string }{
		"a topic in a union": {
			`"with":{"u":{"source":[{"topic":"web",` + filter + `}]}},"source":{"query":"u"}`, `"stage":"u",`,
		},
		"a stage in a union": {
			`"with":{` + plain + `,"u":{"source":[{"query":"plain",` + filter + `}]}},"source":{"query":"u"}`, `"stage":"u",`,
		},
		"before now()": {
			`"with":{"u":{"source":{"topic":"web",` + filter + `},"filter":"t > now() - 5"}},"source":{"query":"u"}`,
			`"stage":"u",`,
		},
		"a union of the query itself": {`"with":{` + plain + `},"source":[{"query":"plain",` + filter + `}]`, ``},
	} {
		t.Run(name, func(t *testing.T) {
			want := `"offset":0,` + c.want + `"operator":"filter"`
			if got := runInShop(t, c.spec).dead; len(got) != 1 || !strings.Contains(got[0], want) {
				t.Errorf("dead letters %q, want one with %s", got, want)
			}
		})
	}
}
