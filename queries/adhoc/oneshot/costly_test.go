package oneshot

import (
	"context"
	"strings"
	"testing"

	"leat/internal/fault"
)

// TestCostlyRecordOneShot: a one-shot call is refused, and one that is over stops within
// the record that it is at.
func TestCostlyRecordOneShot(t *testing.T) {
	t.Parallel()
	run := func(ctx context.Context, records int, text string) (QueryRows, error) {
		logs := testLogs{"t": testLog(t, make([]testRecord, 0))}
		var all []testRecord
		for range records {
			all = append(all, testRecord{1, `{"s":"` + text + `"}`})
		}
		logs["t"] = testLog(t, all)
		q, problems := ParseQuery(ctx, []byte(`{"source":{"topic":"t","partition":0},`+costlyCondition+`,"transform":{"emit_rows":9}}`), nil)
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		return q.Run(ctx, logs, logs.all("t"), wideLimits())
	}
	_, err := run(t.Context(), 1, strings.Repeat("x", 100_000))
	if f := fault.As(err); f == nil || f.Code != "too_much_work" || f.Kind != fault.Unprocessable || !strings.Contains(f.Message, "t/0 at offset 0") {
		t.Errorf("got %v", err)
	}
	looks := 0
	over, stop := context.WithCancel(t.Context())
	stop()
	out, err := run(lateContext{over, &looks}, 50, strings.Repeat("x", 3000))
	if err == nil || out.Consumed > 2 {
		t.Errorf("%d records after the end, %v", out.Consumed, err)
	}
}

// lateContext is over, and says so only from the second look on.
type lateContext struct {
	context.Context
	looks *int
}

func (c lateContext) Err() error {
	if *c.looks++; *c.looks < 2 {
		return nil
	}
	return c.Context.Err()
}

const costlyCondition = `"filter":"s matches \"x{999}x{999}x{999}[yz]\""`
