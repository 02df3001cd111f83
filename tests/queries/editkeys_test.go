package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/queries/querytest"
	"leat/queries/sink"
)

// editInPlace edits the query to the given fields, with a sink that has the key "id".
func (s *swept) editInPlace(members string) {
	s.t.Helper()
	_, _, _, err := s.Changes.Edit(s.t.Context(), []byte(`{"name":"q",`+members+`,"sink":`+s.to.sink(`"id"`)+`}`))
	s.must(err)
}

// totalsBy returns the fields of a query with running totals, whose output has an expression as its id.
func totalsBy(id string) string {
	return `"source":{"topic":"in"},"group_by":["id"],"aggregate":{"v":"sum(v)"},"emit":"changes",` +
		`"max_state_bytes":10000000,"select":{"id":"` + id + `","v":"v"}`
}

// editKeysOfTotals shifts the keys of running groups, so that some go from one group to another.
func editKeysOfTotals(s *swept) {
	s.put(1, 10, 2, 20, 3, 30)
	s.send(false, totalsBy("id"), `"id"`)
	s.wantView(3)
	s.to.write(s)
	s.editInPlace(totalsBy("id + 2"))
	s.want(`{"id":3,"v":10}`, `{"id":4,"v":20}`, `{"id":5,"v":30}`, foreignRow)

	s.call(s.Changes.Pause)
	s.editInPlace(totalsBy("id * 7"))
	s.editInPlace(totalsBy("id"))
	s.put(1, 1)
	s.stop()
	s.start(s.bus)
	s.call(s.Changes.Resume)
	s.want(`{"id":1,"v":11}`, `{"id":2,"v":20}`, `{"id":3,"v":30}`, foreignRow)
}

// TestEditAbandonsKeys: after an edit, a sink has the rows of the view, and those of other writers.
func TestEditAbandonsKeys(t *testing.T) {
	t.Parallel()
	forKeyedTargets(t, "running groups", editKeysOfTotals)
	forKeyedTargets(t, "results that have expired", func(s *swept) {
		const groups, short = 3000, `,"results":{"ttl":"1s"}`
		var want []string
		for id := range groups {
			s.put(id, 1)
			want = append(want, fmt.Sprintf(`{"id":%d,"v":1}`, id+groups/2))
		}
		s.send(false, totalsBy("id")+short, `"id"`)
		s.quiet()
		s.bus.SetTime(time.Hour.Milliseconds())
		time.Sleep(time.Hour) // virtual time
		s.editInPlace(totalsBy(fmt.Sprint("id + ", groups/2)) + short)
		s.want(want...)
	})
	forKeyedTargets(t, "closed windows keep their keys", func(s *swept) {
		windows := func(id string) string {
			return `"source":{"topic":"in","event_time":"t"},"window":{"tumbling":10},"emit":"changes",` +
				`"aggregate":{"v":"count()"},"select":{"id":"` + id + `","v":"v"}`
		}
		for p := range int32(2) {
			querytest.Append(s.t, s.bus, p, recordsAt(1, 12)...)
		}
		s.send(false, windows("window_start"), `"id"`)
		s.want(`{"id":0,"v":2}`, `{"id":10,"v":2}`)
		s.editInPlace(windows("window_end"))
		s.want(`{"id":0,"v":2}`, `{"id":20,"v":2}`)
	})
}

// TestEditRenamesTheKeyOfASink: the rows of one spec do not get the key null under the key of the other one.
func TestEditRenamesTheKeyOfASink(t *testing.T) {
	t.Parallel()
	totals := func(key, having string) string {
		return named("q", fmt.Sprintf(`"source":{"topic":"in"},"group_by":[{%q:"id"}],"aggregate":{"v":"sum(v)"},`+
			`"having":%q,"sink":{"topic":"out","key":%[1]q}`, key, having)+keepsGroups)
	}
	for name, renames := range map[string][]string{"no backlog": nil, "backlog": {}, "two edits": {"other"}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, topicTarget, func(s *swept) {
				s.put(1, 1, 2, 2, 3, 3)
				s.create(totals("id", "v > 0"))
				s.quiet()
				release := func() {}
				if renames != nil {
					release = s.holdSinks()
				}
				s.put(2, 20, 3, -3)
				time.Sleep(time.Second) // virtual time
				for _, key := range append(renames, "key") {
					s.mustEdit(totals(key, "v > 1"))
				}
				release()
				s.want(`{"key":2,"v":22}`)
				for p := range int32(2) {
					if all := fmt.Sprint(querytest.Records(t, s.bus, "out", p)); strings.Contains(all, "__null__") {
						t.Errorf("partition %d has %s", p, all)
					}
				}
			})
		})
	}
}

// TestEditRenamesTheKeyBeforeALongBacklog: the backlog is longer than one read of the sink.
func TestEditRenamesTheKeyBeforeALongBacklog(t *testing.T) {
	t.Parallel()
	const groups = 9 * sink.BatchRows
	totals := func(key string) string {
		return named("q", fmt.Sprintf(`"source":{"topic":"in"},"group_by":[{%q:"id"}],"aggregate":{"v":"sum(v)"},`+
			`"sink":{"topic":"out","key":%[1]q},"emit":"changes","max_state_bytes":"64MiB"`, key))
	}
	inBubble(t, topicTarget, func(s *swept) {
		s.create(totals("id"))
		release := s.holdSinks()
		var records []string
		for id := range groups {
			records = append(records, fmt.Sprintf(`{"id":%d,"v":1}`, id))
		}
		querytest.Append(t, s.bus, 0, records...)
		time.Sleep(time.Second) // virtual time
		s.mustEdit(totals("key"))
		release()
		s.quiet()
		rows := valuesIn(t, s.bus, "out")
		if len(rows) != groups || slices.ContainsFunc(rows, func(r string) bool { return !strings.Contains(r, `"key":`) }) {
			t.Errorf("the sink has %d rows, or one without the key; want %d", len(rows), groups)
		}
	})
}

// TestEditKeepsNullKeys: a field of the key that the record lacks is null in the row, which a new sink has to write.
func TestEditKeepsNullKeys(t *testing.T) {
	t.Parallel()
	forKeyedTargets(t, "", func(s *swept) {
		totals := func(key string) string {
			return named("q", `"source":{"topic":"in"},"group_by":["absent"],"aggregate":{"v":"sum(v)"},`+
				`"select":{"`+key+`":"absent","v":"v"},"sink":`+s.to.sink(`"`+key+`"`)+keepsGroups)
		}
		s.put(1, 1)
		s.create(totals("id"))
		s.want(`{"id":null,"v":1}`)
		s.mustEdit(totals("key"))
		s.want(`{"key":null,"v":1}`)
	})
}
