package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// TestJoinedTablesAreKeptOnce: a join of wide rows adds little to the state of its tables, also behind a filter and by
// a computed key.
func TestJoinedTablesAreKeptOnce(t *testing.T) {
	t.Parallel()
	const rows, width = 200, 2000
	var records []string
	for id := range rows {
		records = append(records, fmt.Sprintf(`{"id":%d,"text":"%0*d"}`, id, width, id))
	}
	const table = `{"topic":"in","until":"end","table":{"key":"id"},"filter":"id > 0"}`
	got := runTrial(t, querytest.Bus(t, records), `{"name":"q","join":{"on":[["id + 1","id"]],"type":"full",`+
		`"left":`+table+`,"right":`+table+`},"group_by":[{"less":"(left.text ?? '9') < (right.text ?? '')"}],`+
		`"aggregate":{"n":"count()"}}`, Options{})
	querytest.WantRows(t, "results", got.Results, `{"less":false,"n":2}`, `{"less":true,"n":198}`)
	if tables := int64(2 * rows * width); got.StateBytes < tables || got.StateBytes > tables*115/100 {
		t.Errorf("the state has %d bytes, and the texts of the tables have %d", got.StateBytes, tables)
	}
}

// TestJoinsOfTablesOnDisk: joins give the same groups if little of their state fits in memory. The rows of a table with
// "unnest" and those of an earlier join have no key, and many are equal.
func TestJoinsOfTablesOnDisk(t *testing.T) {
	t.Parallel()
	var records []string
	for id := range 600 {
		records = append(records, fmt.Sprintf(`{"id":%d,"to":%d,"tags":[%d,1,1],"text":"%s"}`, id, id%20, id%3,
			strings.Repeat("x", 20*(id%4))))
	}
	const table = `"topic":"in","until":"end","table":{"key":"id"}`
	const query = `{"name":"q","join":[{"on":[["to","id"]],"type":"right",` +
		`"left":{` + table + `,"unnest":{"path":"tags","as":"tag"}},"right":{` + table + `}},` +
		`{"on":[["left.tag","id"]],"type":"left","as":"third","right":{` + table + `}}],` +
		`"group_by":["right.text","third.text"],"aggregate":{"n":"count()"}`
	want := stringsOf(runTrial(t, querytest.Bus(t, records), query+`}`, Options{}).Results)

	b := querytest.Bus(t, records)
	config := trialConfig(b, querytest.Plan(t, b, query+`,"max_state_bytes":20000}`), Options{BatchRows: 100})
	disk := &fakebus.Copy{Bus: b, ID: config.ID}
	config.HoldCopy = func() Copy { return disk }
	got, err := RunTrial(t.Context(), config, nil)
	if err != nil {
		t.Fatal(err)
	}
	latest := map[string]string{} // by group
	for _, row := range stringsOf(got.Results) {
		group, _, _ := strings.Cut(row, `,"n":`)
		latest[group] = row
		if strings.Contains(row, "withdrawn") {
			delete(latest, group)
		}
	}
	slices.Sort(want)
	querytest.WantRows(t, "results", slices.Sorted(maps.Values(latest)), want...)
	if len(want) != 16 || got.StateBytes < 200_000 {
		t.Errorf("%d groups and %d bytes of state show nothing", len(want), got.StateBytes)
	}
}
