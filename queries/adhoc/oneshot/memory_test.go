package oneshot

import (
	"fmt"
	"testing"

	"leat/internal/fault"
	"leat/internal/headroom"
	"leat/log"
	"leat/queries/querytest"
)

// TestSmallRecordsTakeLittleMemory: computed values count towards the limits within a batch, and the offset in the
// result is that of the first record that was not taken.
func TestSmallRecordsTakeLittleMemory(t *testing.T) {
	var records []testRecord
	for i := range 150 {
		records = append(records, testRecord{1, fmt.Sprintf(`{"id":%d,"s":"0","w":1000000}`, i)})
	}
	logs := testLogs{"t": testLog(t, records)}
	for _, c := range []struct {
		name, body string
		whole      bool // all records are read
	}{
		{"group keys", `"aggregate":{"group_by":["repeat(s, w) + string(id)"]}`, false},
		{"short part of a long text", `"aggregate":{"group_by":["repeat(s, w)[:3]"]}`, true},
		{"distinct keys", `"distinct":{"by":["repeat(s, w)"],"within":"1h"}`, true},
		{"fields", `"transform":{"emit_rows":1000,"left_fields":["repeat(s, w)"]}`, false},
	} {
		q, problems := ParseQuery(t.Context(), []byte(`{"source":{"topic":"t","partition":0},`+c.body+`}`), nil)
		if len(problems) > 0 {
			t.Fatal(c.name, problems)
		}
		var got QueryRows
		var err error
		peak := querytest.PeakMemory(func() {
			got, err = q.Run(t.Context(), logs, logs.all("t"), Limits{Records: 1000, Bytes: 16 << 20, Answer: 16 << 20})
		})
		if err != nil || peak > 100<<20 || c.whole != (got.Consumed == 150) || int(got.Next) != got.Consumed {
			t.Errorf("%s: took %d MiB, read %d records up to offset %d: %v", c.name, peak>>20, got.Consumed, got.Next, err)
		}
		if c.name == "group keys" && len(got.Aggregates) != got.Consumed {
			t.Errorf("%d groups of %d records", len(got.Aggregates), got.Consumed)
		}
	}
}

// shortOfMemory is a Reader in which an allocation is refused.
type shortOfMemory struct{}

func (shortOfMemory) Read(string, int32, log.Offset, int, []byte) (log.Frames, error) {
	panic(&headroom.Shortage{Needed: 1, Of: "memory"})
}

// TestShortageIsAnError: a refused allocation fails the query with a reason, and is not an internal error.
func TestShortageIsAnError(t *testing.T) {
	q, problems := ParseQuery(t.Context(), []byte(`{"source":{"topic":"t","partition":0}}`), nil)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	logs := testLogs{"t": testLog(t, []testRecord{{1, `{}`}})}
	_, err := q.Run(t.Context(), shortOfMemory{}, logs.all("t"), Limits{Records: 1, Bytes: 100, Answer: 100})
	if fault.KindOf(err) != fault.Unavailable {
		t.Errorf("got %v", err)
	}
}
