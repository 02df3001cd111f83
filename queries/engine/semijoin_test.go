package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// ordersAndPayments returns a bus with orders in the topic "in", and their payments in "paid".
func ordersAndPayments(t *testing.T) *fakebus.Bus {
	b := querytest.Bus(t, []string{`{"id":1,"k":"a","t":10,"sum":5}`, `{"id":2,"k":"b","t":12,"sum":5}`,
		`{"id":3,"k":null,"t":13,"sum":5}`, `{"id":4,"k":"a","t":21,"sum":1}`, `{"id":5,"k":"c","t":40,"sum":5}`})
	if err := b.CreateTopic("paid", 1); err != nil {
		t.Fatal(err)
	}
	for _, record := range []string{`{"id":1,"k":"a","t":11,"sum":2}`, `{"id":2,"k":null,"t":13,"sum":9}`,
		`{"id":3,"k":"a","t":14,"sum":3}`, `{"id":4,"k":"b","t":20,"sum":"all"}`} {
		if err := b.Append("paid", 0, []byte(record)); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// semiSources replaces the short names of sources in a spec.
var semiSources = strings.NewReplacer(
	"ORDERS", `{"topic":"in","until":"end","event_time":"t"}`,
	"PAYMENTS", `{"topic":"paid","until":"end","event_time":"t"}`,
	"VERSIONS", `{"topic":"paid","until":"end","event_time":"t","table":{"ttl":15}}`,
	"OTABLE", `{"topic":"in","until":"end","table":{"key":"id"}}`,
	"PTABLE", `{"topic":"paid","until":"end","table":{"key":"id"}}`)

// TestSemiAndAntiJoins: which left rows are kept, for each way of matching rows. Those of streams are in time order.
func TestSemiAndAntiJoins(t *testing.T) {
	t.Parallel()
	const streams, tables = `"left":ORDERS,"right":PAYMENTS,`, `"left":OTABLE,"right":PTABLE`
	for _, c := range []struct {
		join, semi, anti string
		dead             int
	}{
		{streams + `"window":{"tumbling":10}`, "1", "2 3 4 5", 0},
		{streams + `"window":{"within":7}`, "1 4", "2 3 5", 0},
		{streams + `"window":{"after":8}`, "1 2", "3 4 5", 0},
		{streams + `"window":{"before":7}`, "4", "1 2 3 5", 0},
		{streams + `"window":{"within":9},"filter":"right.sum > sum"`, "4", "1 3 5", 1},
		{streams + `"window":{"within":9},"filter":"right.sum - 2 > 0"`, "1 4", "3 5", 1},
		{`"left":ORDERS,"right":VERSIONS`, "4", "1 2 3 5", 0},
		{`"left":ORDERS,"right":VERSIONS,"filter":"right.sum == 2"`, "", "1 2 3 4 5", 0},
		{tables, "1 2 4", "3 5", 0},
		{tables + `,"filter":"right.sum - left.sum > 0"`, "4", "1 3 5", 1},
	} {
		for kind, want := range map[string]string{"semi": c.semi, "anti": c.anti} {
			query := fmt.Sprintf(`{"name":"q","join":{"type":%q,"on":[["k","k"]],%s},"select":{"id":"id"}}`, kind, c.join)
			got := runTrial(t, ordersAndPayments(t), semiSources.Replace(query), Options{})
			ids := stringsOf(got.Results)
			if strings.Contains(c.join, "TABLE") {
				slices.Sort(ids)
			}
			text := strings.NewReplacer(`{"id":`, "", "}", "").Replace(strings.Join(ids, " "))
			if text != want || len(got.DeadLetters) != c.dead {
				t.Errorf("%s: rows %q and %d dead letters, want %q and %d", query, text, len(got.DeadLetters), want, c.dead)
			}
		}
	}
}

// TestHotKeyOfASemiJoin: a new right row does not write the left rows again.
func TestHotKeyOfASemiJoin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const query = `{"name":"q","join":{"type":"semi","on":[["k","k"]],"filter":"right.t > left.t","left":OTABLE,
		"right":OTABLE},"select":{"id":"id"}}`
	rows := make([]string, 1000)
	for i := range rows {
		rows[i] = fmt.Sprintf(`{"id":%d,"k":1,"t":%[1]d}`, i)
	}
	topics, written := querytest.Bus(t, rows), 0
	names := plan.Names{Topics: topics}
	p, _, problems := names.Compile(t.Context(), []byte(semiSources.Replace(query)))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	topics.Watch(func(txn bus.Txn) {
		for _, a := range txn.Appends {
			if a.Topic == output.Keyed.Topic("q1") {
				written += len(a.Block.Bytes)
			}
		}
	})
	if err := NewJob(trialConfig(topics, p, Options{BatchRows: 50, EpochBytes: 1000, FixedEpochs: true})).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	got, err := querytest.Collect(topics, output.Results.Topic("q1"))
	if err != nil || len(got) != len(rows)-1 {
		t.Fatalf("%d rows, %v", len(got), err)
	}
	if written >= 1000*len(rows) {
		t.Errorf("%d bytes of state for %d rows", written, len(rows))
	}
}

// TestRowsOfSemiJoins: the names and times of rows after a semi or an anti join, alone, in lists and in stages.
func TestRowsOfSemiJoins(t *testing.T) {
	t.Parallel()
	const (
		paid   = `{"type":"semi","on":[["k","k"]],"left":OTABLE,"right":PTABLE}`
		timely = `{"type":"semi","on":[["k","k"]],"left":ORDERS,"right":PAYMENTS,"window":{"after":8}}`
		pairs  = `{"on":[["id","id"]],"left":OTABLE,"right":PTABLE}`
		first  = `{"id":1,"k":"a","t":10,"sum":5}`
	)
	for _, c := range [][2]string{
		{`"join":` + paid + `,"filter":"left.id == 1"`, first},
		{`"join":` + timely + `,"filter":"id == 1"`, first},
		{`"join":` + timely + `,"window":{"tumbling":13},"aggregate":{"n":"sum(sum)"},"select":{"n":"n","end":"window_end"}`,
			`{"n":10,"end":13}`},
		{`"join":{"type":"semi","on":[["k","k"]],"left":ORDERS,"right":PAYMENTS,"window":{"tumbling":10}},` +
			`"select":{"at":"offset()","end":"window_end"}`, `{"at":0,"end":20}`},
		{`"join":[` + paid + `,{"type":"anti","on":[["k","k"]],"right":PTABLE,"filter":"right.id == id"}],` +
			`"select":{"id":"id"}`, `{"id":2} {"id":4}`},
		{`"join":[` + timely + `,{"type":"anti","on":[["left.k","k"]],"right":ORDERS,"window":{"after":20},` +
			`"filter":"right.id > id"}]`, `{"id":2,"k":"b","t":12,"sum":5}`},
		{`"join":[` + paid + `,{"as":"right","on":[["left.id","id"]],"right":PTABLE}],"filter":"left.id == 1"`,
			`{"left":` + first + `,"right":{"id":1,"k":"a","t":11,"sum":2}}`},
		{`"join":[` + pairs + `,{"type":"semi","on":[["right.k","k"]],"right":OTABLE,"filter":"right.id == 2"}],` +
			`"select":{"paid":"right.id"}`, `{"paid":4}`},
		{`"join":[` + pairs + `,{"type":"semi","as":"o","on":[["left.k","k"]],"right":OTABLE,"filter":"o.t > right.t"}]`,
			`{"left":` + first + `,"right":{"id":1,"k":"a","t":11,"sum":2}} ` +
				`{"left":{"id":4,"k":"a","t":21,"sum":1},"right":{"id":4,"k":"b","t":20,"sum":"all"}}`},
		{`"with":{"s":{"join":` + paid + `}},"source":{"query":"s"},"filter":"id == 1"`, first},
		{`"with":{"s":{"join":` + timely + `}},"source":{"query":"s"},"select":{"id":"id"}`, `{"id":1} {"id":2}`},
		{`"with":{"s":{"source":PTABLE,"aggregate":{"most":"max(id)"}}},"join":{"type":"anti","left":OTABLE,` +
			`"right":{"query":"s"},"filter":"id <= right.most"},"select":{"id":"id"}`, `{"id":5}`},
	} {
		got := stringsOf(runTrial(t, ordersAndPayments(t), semiSources.Replace(`{"name":"q",`+c[0]+`}`), Options{}).Results)
		slices.Sort(got)
		if strings.Join(got, " ") != c[1] {
			t.Errorf("%s\ngives %s\nwant  %s", c[0], got, c[1])
		}
	}
}
