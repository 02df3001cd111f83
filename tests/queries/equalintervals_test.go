package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/source/store"
)

func spanRow(id int, span string) string { return fmt.Sprintf(`%d={"id":%[1]d,"span":%q}`, id, span) }

func newSpansScene(t *testing.T) *sourceScene {
	return newSourceScene(t, idKey, idColumn, store.Column{Name: "span", Type: store.Text, Meaning: store.Interval})
}

// TestGroupsHaveTheirOwnIntervals: equal intervals can be written differently. A group shows a form that one of its
// rows has. When that row is deleted, no view, stage, reader or sink keeps its form.
func TestGroupsHaveTheirOwnIntervals(t *testing.T) {
	t.Parallel()
	const from = `"source":` + timesTable
	const groups = from + `,"group_by":["span"],"aggregate":{"n":"count()"}`
	const some = from + `,"filter":"id < 10"`
	cases := []struct{ name, members, row string }{
		{"groups", groups + `,"having":"span == '1 month'","sink":{"kv":"spans","key":"span"}`, `{"span":"@","n":#}`},
		{"top", groups + `,"top":{"by":"-span","n":1}`, `{"span":"@","n":#}`},
		{"stage", `"with":{"a":{` + groups + `}},"source":{"query":"a"},"filter":"span == '1 month'"`, `{"span":"@","n":#}`},
		{"reader", `"source":{"query":"groups"}`, `{"span":"@","n":#}`},
		{"computed", some + `,"group_by":[{"k":"id * 0"},{"x":"span * 1"}]`, `{"k":0,"x":"@"}`},
		{"few", some + `,"aggregate":{"m":"mode(span)","k":"top_k(span, 2)","s":"collect_set(span)"}`,
			`{"m":"@","k":[{"value":"@","count":#}],"s":["@"]}`},
		{"many", from + `,"aggregate":{"m":"mode(span)","k":"top_k(span, 1)","s":"collect_set(span)"},` +
			`"select":{"m":"m","k":"k","s":"s[40]"}`, `{"m":"@","k":[{"value":"@","count":#}],"s":"@"}`},
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSpansScene(t)
		rows := []string{spanRow(1, "P30D"), spanRow(2, "PT720H"), spanRow(3, "PT720H")}
		for i := range 40 { // so many that the values of an aggregate are in a set
			rows = append(rows, spanRow(10+i, fmt.Sprintf("PT%dH", 1+i)))
		}
		s.commit(rows...)
		for _, c := range cases {
			s.create(named(c.name, c.members))
		}
		wantSink := func(span string) {
			t.Helper()
			for _, key := range []string{"P1M", "P30D", "PT720H"} {
				if _, found := s.bus.Namespace("spans")[key]; found != (key == span) {
					t.Errorf("the key is %q, and the sink has %s: %t", span, key, found)
				}
			}
		}
		want := func(span, count string) {
			t.Helper()
			for _, c := range cases {
				s.wantTable(c.name, strings.NewReplacer("@", span, "#", count).Replace(c.row))
			}
			for _, key := range []string{"P1M", "30 days", "PT720H"} {
				if row, err := s.Views.View(t.Context(), "groups", []string{key}, nil); !strings.Contains(string(row), span) {
					t.Errorf("the view has %s for the key %s, error %v", row, key, err)
				}
			}
			wantSink(span)
		}
		want("P30D", "3")
		s.commit(spanRow(4, "P1M"))
		want("P1M", "4")
		for _, c := range cases { // their state is restored
			s.check(s.Changes.Pause(t.Context(), c.name))
			settle()
			s.check(s.Changes.Resume(t.Context(), c.name))
		}
		s.commit(`1=`, `4=`)
		want("PT720H", "2")
		s.commit(`2=`, `3=`)
		s.wantTable("groups")
		s.wantTable("stage")
		s.wantTable("reader")
		wantSink("")
	})
}

// TestGroupsOfStreamsKeepTheirIntervals: a later row with an equal interval does not give its group a second row.
func TestGroupsOfStreamsKeepTheirIntervals(t *testing.T) {
	t.Parallel()
	const groups = `"source":{"topic":"shop.t","table":false},"group_by":["span"],"emit":"changes",` +
		`"aggregate":{"n":"count()","m":"mode(span)"},"select":{"span":"span","n":"n","m":"m"}`
	windows := map[string]string{
		"running": `,"max_state_bytes":1000000`, "tumbling": `,"window":{"tumbling":"1d"}`,
		"session": `,"window":{"session":"1d"}`,
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSpansScene(t)
		s.commit(spanRow(1, "P30D"))
		for name, window := range windows {
			s.create(named(name, groups+window))
			s.create(named(name+"_top", groups+window+`,"top":{"by":"n","n":5}`))
			s.wantTable(name, `{"span":"P30D","n":1,"m":"P30D"}`)
			s.wantTable(name+"_top", `{"span":"P30D","n":1,"m":"P30D"}`)
		}
		s.commit(spanRow(2, "P1M"))
		for name := range windows {
			s.wantTable(name, `{"span":"P30D","n":2,"m":"P1M"}`)
			s.wantTable(name+"_top", `{"span":"P30D","n":2,"m":"P1M"}`)
		}
	})
}
