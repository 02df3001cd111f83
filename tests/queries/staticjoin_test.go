package queries

import (
	"testing"
	"testing/synctest"

	"leat/log"
	"leat/queries/querytest"
)

// fileJoin returns a join of the stream "in" with the topic "file". The arguments are further fields.
func fileJoin(right, join string) string {
	return `"join":{"left":{"topic":"in","event_time":"t"},"right":{"topic":"file","until":"end"` + right +
		`},"on":[["k","k"]]` + join + `}`
}

// withFile starts a manager with events, and a file of several partitions that was loaded later. The last event only
// moves the watermark.
func withFile(t *testing.T) *managed {
	b := querytest.Bus(t, []string{`{"k":1,"t":-5}`, `{"k":2,"t":1}`, `{"k":3,"t":2}`, `{"k":0,"t":10}`})
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	check(b.CreateTopic("file", 8))
	for i, row := range []string{`{"k":1,"v":"old"}`, `{"k":1,"v":"new"}`, `{"k":2,"v":"deleted"}`} {
		b.SetTime(1_800_000_000_000 + int64(i))
		check(b.Append("file", int32(5-i), []byte(row)))
	}
	var deletion log.Block
	deletion.Add([]byte("2"), nil)
	check(b.AppendBlock("file", 3, deletion))
	return startManager(t, b, "one")
}

func TestStaticJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := withFile(t)
		defer m.stop()
		const v, k, table = `,"select":{"v":"right.v"}`, `,"select":{"k":"k"}`, `,"table":true`
		m.wantRowsWithoutWarnings(fileJoin("", "")+v, `{"v":"new"}`, `{"v":"old"}`, `{"v":"deleted"}`)
		m.wantRowsWithoutWarnings(fileJoin(table, "")+v, `{"v":"new"}`)
		m.wantRowsWithoutWarnings(fileJoin(`,"table":{"key":"k"}`, `,"type":"left"`)+v, `{"v":"new"}`, `{"v":null}`, `{"v":null}`)
		m.wantRowsWithoutWarnings(fileJoin("", `,"type":"semi"`)+k, `{"k":1}`, `{"k":2}`)
		m.wantRowsWithoutWarnings(fileJoin("", `,"type":"anti"`)+k, `{"k":3}`)
		m.wantRowsWithoutWarnings(fileJoin(table, "")+`,"select":{"v":"right.append_time()"}`, `{"v":1800000000001}`)
		m.wantRowsWithoutWarnings(fileJoin("", "")+`,"window":{"tumbling":"5ms"},"aggregate":{"n":"count()"}`,
			`{"n":2,"window_start":-5,"window_end":0}`, `{"n":1,"window_start":0,"window_end":5}`)
		remedyIn(t, m.diagnostics(named("q", fileJoin("", `,"type":"full"`))), "insert_only")
		remedyIn(t, m.diagnostics(named("q", fileJoin(`,"table":{"key":"v"}`, ""))), `"key" must name`)
	})
}

func TestStaticJoinKeepsItsRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := withFile(t)
		m.create(named("q", fileJoin(`,"table":true`, "")+`,"select":{"v":"right.v"}`))
		m.wantResults(`{"v":"new"}`)
		for _, p := range m.status("q").Partitions {
			if p.Topic == "file" && p.Watermark != nil {
				t.Errorf("partition %d of the file shows the watermark %d", p.Partition, *p.Watermark)
			}
		}
		m.stop()
		if err := m.bus.Append("file", 0, []byte(`{"k":1,"v":"later"}`)); err != nil {
			t.Fatal(err)
		}
		querytest.Append(t, m.bus, 0, `{"k":1,"t":1800000000001}`, `{"k":0,"t":1800000000002}`)
		m = startManager(t, m.bus, "two")
		defer m.stop()
		m.wantResults(`{"v":"new"}`, `{"v":"new"}`)
	})
}

func TestStaticJoinWarnsOfAnEmptyTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"k":1,"t":1}`}), "one")
		defer m.stop()
		m.fill("file")
		warnings, err := m.Changes.Validate(t.Context(), []byte(named("q", fileJoin("", ""))))
		if err != nil || len(warnings) != 1 {
			t.Fatalf("got %q, %v", warnings, err)
		}
		remedyIn(t, warnings[0], `"file" is empty`)
	})
}
