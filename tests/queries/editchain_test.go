package queries

import (
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/queries/manage/change"
	"leat/queries/querytest"
)

// TestEditsInAChain: an edit is refused if a query that reads the edited one, or the edited reader itself, would mix two
// specs. The writer is edited first.
func TestEditsInAChain(t *testing.T) {
	t.Parallel()
	const (
		plain   = timedIn + `,"filter":"v > 0","select":{"k":"k","v":"v"}`
		joined  = joinLR + `,"select":{"v":"left.v"«|,"w":"left.w"»}`
		reads   = `"source":{"query":"q"}`
		hours   = `,"window":{"tumbling":100},"aggregate":{"s":"sum(v)"}`
		totals  = `,"group_by":["k"],"aggregate":{"s":"sum(v)"}` + keepsGroups
		counted = "changes the rows that the groups have counted"
	)
	edited := func(old, next string) string { return strings.Replace(plain, old, "«"+old+"|"+next+"»", 1) }
	otherFilter, otherValue := edited("v > 0", "v > 1"), edited(`"v":"v"`, `"v":"v * 100"`)
	for name, c := range map[string]struct{ writer, between, reader, refusal string }{
		"filter before totals":  {writer: otherFilter, reader: reads + totals},
		"value before a filter": {writer: otherValue, reader: reads + `,"filter":"v > 5"`},
		"unread field":          {writer: edited(`"k":"k"`, `"k":"upper(k)"`), reader: reads + hours},
		"filter before windows": {writer: otherFilter, reader: reads + hours, refusal: counted},
		"value before totals":   {writer: otherValue, reader: reads + totals, refusal: counted},
		"key before totals":     {writer: edited(`"k":"k"`, `"k":"upper(k)"`), reader: reads + totals, refusal: counted},
		"value two queries before totals": {
			writer: otherValue, between: reads, reader: `"source":{"query":"between"}` + totals, refusal: counted,
		},
		"filter before a join": {
			writer: otherFilter, refusal: "changes the filter of a side of a join",
			reader: `"join":{"left":{"query":"q"},"right":` + timedSide + `,"on":[["k","k"]],"window":{"within":5}}`,
		},
		"null windows before a filter": {
			writer: windowsByKey + `,"aggregate":{"v":"sum(«v|w»)"}`, reader: reads + `,"filter":"v > 5"`,
			refusal: "tests a value that is null",
		},
		"new field of a join that is passed on": {writer: joined, reader: reads + `,"select":{"v":"v"«|,"w":"w"»}`},
		"new field of a join that is tested": {
			writer: joined, reader: reads + `«|,"filter":"w > 0"»,"select":{"v":"v"}`, refusal: "tests a value that is null",
		},
		"new field of a join that is summed": {
			writer: joined, reader: reads + strings.Replace(hours, `"sum(v)"`, `"sum(v)"«|,"x":"sum(w)"»`, 1),
			refusal: "would give partial windows",
		},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, earlySales()), "one")
			defer m.stop()
			m.create(named("q", version(c.writer, 0)))
			if c.between != "" {
				m.create(named("between", c.between))
			}
			m.create(named("r", version(c.reader, 0)))
			_, err := m.edit(named("q", version(c.writer, 1)))
			if err == nil {
				_, err = m.edit(named("r", version(c.reader, 1)))
			}
			if (err != nil) != (c.refusal != "") ||
				err != nil && (fault.CodeOf(err) != codeIncompatible || !strings.Contains(err.Error(), c.refusal)) {
				t.Errorf("got %v, want the refusal %q", err, c.refusal)
			}
		})
	}
}

// TestNewFieldReachesAReaderOfWholeRows: an edit would leave the reader its old fields, so the query is replaced.
func TestNewFieldReachesAReaderOfWholeRows(t *testing.T) {
	withSales(t, func(t *testing.T, m *managed) {
		m.create(totalsOf(`"s":"sum(v)"`))
		m.create(named("r", `"source":{"query":"q"},"filter":"s > 100","max_disk_bytes":"1GiB"`))
		settle()
		next := totalsOf(`"s":"sum(v)"},"select":{"k":"k","s":"s","twice":"s * 2"`)
		if _, err := m.Changes.Change(t.Context(), change.Cheapest, []byte(next)); err != nil {
			t.Fatal(err)
		}
		settle()
		m.wantTable("r", `{"k":"b","s":200,"twice":400}`)
	})
}
