package oneshot

import (
	"strings"
	"testing"

	"leat/internal/fault"
)

// TestOneShotAggregates: all aggregates of queries are there. Values that are no numbers have no part in a sum, and a sum
// of integers that does not fit 64 bits is the nearest float.
func TestOneShotAggregates(t *testing.T) {
	t.Parallel()
	logs := testLogs{"t": testLog(t, []testRecord{
		{1000, `{"x":18446744073709551614,"y":2,"s":"b"}`},
		{2000, `{"x":1,"y":1,"s":"a"}`},
		{3000, `{"x":"none","y":3,"s":"b"}`},
		{3000, `{"y":0.5}`},
	})}
	for _, c := range []struct{ aggregate, want string }{
		{`{"fn":"sum","field":"x"}`, `"sum_x":18446744073709551615`},
		{`{"fn":"avg","field":"x"}`, `"avg_x":9223372036854776000`},
		{`{"fn":"sum","field":"x","as":"s"},{"fn":"sum","field":"y","as":"t"},{"fn":"max","field":"x"}`, `"s":18446744073709551615,"t":6.5,"max_x":"none"`},
		{`{"fn":"count","field":"s","k":3,"hint":1}`, `"count_s":3`},
		{`{"fn":"percentile","field":"y","p":50,"as":"p"}`, `"p":1`},
		{`{"fn":"MAX_BY","field":"s","by":"y","as":"m"}`, `"m":"b"`},
		{`{"fn":"max_k","field":"y","k":2,"as":"m"}`, `"m":[3,2]`},
		{`{"fn":"last_value","field":"s","as":"l"}`, `"l":null`},
	} {
		out := runQuery(t, logs, `{"source":{"topic":"t","partition":0},"aggregate":{"aggs":[`+c.aggregate+`]}}`)
		if got, want := joined(out.Aggregates), `{"key":"","count":4,`+c.want+"}\n"; got != want {
			t.Errorf("%s: %swant %s", c.aggregate, got, want)
		}
	}
	logs["t"] = testLog(t, []testRecord{{1, `{"x":18446744073709551615}`}, {1, `{"x":1}`}})
	out := runQuery(t, logs, `{"source":{"topic":"t","partition":0},"aggregate":{"aggs":[{"fn":"sum","field":"x"}]}}`)
	if got := joined(out.Aggregates); got != "{\"key\":\"\",\"count\":2,\"sum_x\":18446744073709551616}\n" {
		t.Errorf("a sum of more than 64 bits is %s", got)
	}
}

// TestOneShotLongValue: a value that is too long for an aggregate is named as the reason.
func TestOneShotLongValue(t *testing.T) {
	t.Parallel()
	logs := testLogs{"t": testLog(t, []testRecord{{1, `{"x":"` + strings.Repeat("x", 16<<20) + `"}`}})}
	q, problems := ParseQuery(t.Context(),
		[]byte(`{"source":{"topic":"t","partition":0},"aggregate":{"aggs":[{"fn":"max","field":"x"}]}}`), nil)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	_, err := q.Run(t.Context(), logs, logs.all("t"), wideLimits())
	if f := fault.As(err); f == nil || f.Code != "unsupported" || !strings.Contains(f.Message, "t/0 at offset 0: max_x: a value of 16777216 bytes") {
		t.Errorf("got %v", err)
	}
}
