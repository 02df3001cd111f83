package filerun

import (
	"testing"

	"leat/queries/querytest"
)

func TestTopOfAnyRows(t *testing.T) {
	t.Parallel()
	const (
		stream = `"source":` + web
		table  = `"source":` + orders
		amount = `,"select":{"amount":"amount"}`
		limit  = `,"max_state_bytes":"1GiB"`
		totals = `,"group_by":["user"],"aggregate":{"total":"sum(amount)"}`
		pairs  = `"join":{"left":` + web + `,"right":` + store + `,"on":[["user","user"]],"window":{"within":"1s"}}`
	)
	for name, c := range map[string]struct {
		spec string
		want []string
	}{
		"rows of a table": {table + `,"top":{"by":"-amount","n":2}`,
			[]string{`{"id":2,"customer":"b","amount":50}`, `{"id":1,"customer":"a","amount":10}`}},
		"by several members": {table + `,"select":{"c":"customer","twice":"2 * amount"},"top":{"by":["-c","twice"],"n":2}`,
			[]string{`{"c":"c","twice":2}`, `{"c":"b","twice":10}`}},
		"ties by the key": {table + `,"top":{"by":"nothing","n":1,"per":"customer"},"filter":"customer == 'b'"`,
			[]string{`{"id":2,"customer":"b","amount":50}`}},
		"joined tables": {`"join":{"left":` + orders + `,"right":{"topic":"returns","table":{"key":"id"}},
			"on":[["customer","customer"]]},"top":{"by":"left.amount","n":1}`,
			[]string{`{"left":{"id":3,"customer":"b","amount":5},"right":{"id":1,"customer":"b","amount":-5}}`}},
		"a single row needs no on": {`"with":{"best":{` + table + `,"top":{"by":"-amount","n":1}}},
			"join":{"left":` + orders + `,"right":{"query":"best"}},"aggregate":{"gap":"sum(right.amount - left.amount)"}`,
			[]string{`{"gap":134}`}},
		"a stream": {stream + amount + `,"top":{"by":"-amount","n":2}`, []string{`{"amount":10}`, `{"amount":3}`}},
		"a union": {`"source":[` + web + `,` + store + `]` + amount + `,"filter":"user == 'a'",
			"top":{"by":"amount","n":1}`, []string{`{"amount":1}`}},
		"the latest row of each key": {stream + limit + `,"top":{"by":"-t","n":1,"per":["user"]}`,
			[]string{`{"user":"a","amount":3,"t":12}`, `{"user":"b","amount":10,"t":25}`}},
		"rankings that end": {stream + `,"ttl":"13ms","top":{"by":"amount","n":2,"per":["user"]}`,
			[]string{`{"user":"b","amount":10,"t":25}`}},
		"joined streams": {pairs + `,"select":{"n":"left.amount + right.amount"},"top":{"by":"-n","n":1}`,
			[]string{`{"n":203}`}},
		"rows of windows": {stream + `,"window":{"tumbling":"20ms"},"top":{"by":"-amount","n":1}`,
			[]string{`{"user":"a","amount":3,"t":12,"window_start":0,"window_end":20}`,
				`{"user":"b","amount":10,"t":25,"window_start":20,"window_end":40}`}},
		"rows of hopping windows": {stream + `,"window":{"hopping":"20ms","every":"10ms"},
			"select":{"amount":"amount","end":"window_end"},"top":{"by":"amount","n":1}`,
			[]string{`{"amount":1,"end":10}`, `{"amount":1,"end":20}`, `{"amount":3,"end":30}`, `{"amount":10,"end":40}`}},
		"windows in a stage": {`"with":{"best":{` + stream + `,"window":{"tumbling":"10ms"},"top":{"by":"-amount","n":1}}},
			"source":{"query":"best"},"window":{"tumbling":"20ms"},"aggregate":{"n":"sum(amount)"},"select":{"n":"n"}`,
			[]string{`{"n":5}`, `{"n":10}`}},
		"rows of a stage in windows": {`"with":{"u":` + perUser + `},"source":{"query":"u"},"window":{"tumbling":"20ms"},
			"top":{"by":"-total","n":1}`,
			[]string{`{"user":"a","total":3,"window_start":0,"window_end":20}`,
				`{"user":"b","total":10,"window_start":20,"window_end":40}`}},
		"running groups": {stream + totals + limit + `,"top":{"by":"-total","n":1}`, []string{`{"user":"b","total":12}`}},
		"sessions": {stream + totals + `,"window":{"session":"15ms"},"select":{"total":"total"},"top":{"by":"total","n":2}`,
			[]string{`{"total":2}`, `{"total":4}`}},
		"windows with changes": {stream + totals + `,"window":{"tumbling":"20ms"},"emit":"changes",
			"select":{"total":"total"},"top":{"by":"-total","n":1}`, []string{`{"total":4}`, `{"total":10}`}},

		"groups of a table without aggregates": {table + `,"group_by":["customer"],"having":"customer != 'b'"`,
			[]string{`{"customer":"a"}`, `{"customer":"c"}`}},
		"running groups without aggregates": {stream + limit + `,"group_by":["user"]`,
			[]string{`{"user":"a"}`, `{"user":"b"}`}},
		"windows without aggregates": {stream + `,"group_by":["user"],"window":{"tumbling":"20ms"},
			"select":{"u":"user","at":"window_start"}`, []string{`{"u":"a","at":0}`, `{"u":"b","at":0}`, `{"u":"b","at":20}`}},
		"sessions without aggregates": {stream + `,"group_by":["user"],"window":{"session":"15ms"},
			"select":{"u":"user","at":"window_start"}`, []string{`{"u":"b","at":5}`, `{"u":"a","at":1}`, `{"u":"b","at":25}`}},
		"the total of no rows": {table + `,"filter":"amount > 99","aggregate":{"n":"count()","sum":"sum(amount)"}`,
			[]string{`{"n":0,"sum":null}`}},
		"the total of no rows in a stage": {`"with":{"none":{` + table + `,"filter":"amount > 99","aggregate":{"n":"count()"}}},
			"source":{"query":"none"},"select":{"more":"n + 1"}`, []string{`{"more":1}`}},
	} {
		t.Run(name, func(t *testing.T) { querytest.WantRows(t, "rows", runInShop(t, c.spec).rows, c.want...) })
	}
}
