package oneshot

import (
	"fmt"
	"reflect"
	"testing"
)

func TestJoinOfRowsThatExceedMemoryHasTheSameResult(t *testing.T) {
	t.Parallel()
	logs := testLogs{}
	for topic, stride := range map[string]int{"a": 2, "b": 3} {
		var records []testRecord
		for i := range 3000 {
			records = append(records, testRecord{int64(i / 100), fmt.Sprintf(`{"k":%d,"v":"%01000d"}`, i*stride, i)})
		}
		logs[topic] = testLog(t, records)
	}
	for _, kind := range []string{"inner", "full"} {
		j, problems := ParseJoin(t.Context(), fmt.Appendf(nil, `{"left":{"topic":"a","partition":0},
			"right":{"topic":"b","partition":0},"on":{"left_key":"k","right_key":"k"},"join":{"type":%q}}`, kind), nil)
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		for _, answer := range []int{50 << 10, 1 << 30} {
			run := func(memory int64) Joined {
				limits := Limits{Records: MaxRecords, Bytes: 2 << 20, Memory: memory, Answer: answer}
				out, err := j.Run(t.Context(), logs, [2]Range{logs.all("a"), logs.all("b")}, limits)
				if err != nil || len(out.Rows) == 0 {
					t.Fatalf("%s with %+v: %d rows, %v", kind, limits, len(out.Rows), err)
				}
				return out
			}
			want := run(0)
			for _, memory := range []int64{9 << 20, 13 << 20} { // exceeded by the left side, and by the right
				if got := run(memory); !reflect.DeepEqual(got, want) {
					t.Errorf("%s in %d bytes: %d rows up to %v, want %d up to %v",
						kind, memory, len(got.Rows), got.Next, len(want.Rows), want.Next)
				}
			}
			if got := run(1); got.Next[0] >= want.Next[0] {
				t.Errorf("%s without memory for the keys has read up to %v", kind, got.Next)
			}
		}
	}
}
