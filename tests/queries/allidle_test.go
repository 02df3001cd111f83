package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/querytest"
)

// hasWarning reports whether one of the warnings contains all parts.
func hasWarning(warnings []string, parts ...string) bool {
	for _, w := range warnings {
		all := true
		for _, part := range parts {
			all = all && strings.Contains(w, part)
		}
		if all {
			return true
		}
	}
	return false
}

// TestSemantics01AllIdle: with a file loaded into one partition, every waiting step emits the rows whose event time has
// passed. The status says how to get the remaining rows, and each remedy works. When an idle partition gets records
// again, they are compared with the idle marker, also after a restart.
func TestSemantics01AllIdle(t *testing.T) {
	t.Parallel()
	const (
		source = `{"topic":"in","event_time":"t"IDLE}`
		other  = `{"topic":"other","event_time":"t"IDLE}`
		count  = `,"aggregate":{"n":"count()"}`
		join   = `"join":{"type":"left","on":[["k","k"]],"left":` + source + `,"right":`
	)
	for name, members := range map[string]string{
		"tumbling": `"source":` + source + `,"window":{"tumbling":"1s"}` + count,
		"session":  `"source":` + source + `,"window":{"session":"1s"}` + count,
		"ttl":      `"source":` + source + `,"ttl":"1s"` + count,
		"distinct": `"source":` + source + `,"distinct":{"by":["k"],"within":"1s"}`,
		"lag":      `"source":` + source + `,"lag":{"by":["k"],"values":{"before":"t"},"within":"1s"}`,
		"within":   join + other + `,"window":{"within":"1s"}}`,
		"windows":  join + other + `,"window":{"tumbling":"1s"}}`,
		"table":    join + `{"topic":"other","event_time":"t"IDLE,"table":{"ttl":"1s"}}}`,
		"two joins": `"join":[{"type":"left","on":[["k","k"]],"left":` + source + `,"right":` + other + `,"window":{"within":"1s"}},` +
			`{"as":"third","type":"left","on":[["left.k","k"]],"right":` + other + `,"window":{"within":"1s"}}]`,
	} {
		for _, remedy := range []string{"record", "idle_advance", "until"} {
			t.Run(name+" and "+remedy, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { testAllIdle(t, `{"name":"q",`+members+`}`, remedy) })
			})
		}
	}
}

func testAllIdle(t *testing.T, text, remedy string) {
	with := func(members string) string { return droppingLateRows(strings.ReplaceAll(text, "IDLE", members)) }
	b := querytest.Bus(t, nil, []string{`{"t":10000,"k":"a"}`, `{"t":20000,"k":"a"}`, `{"t":30000,"k":"a"}`}, nil)
	if err := b.CreateTopic("other", 2); err != nil {
		t.Fatal(err)
	}
	b.Pass(5000)
	m := startManager(t, b, "one")
	defer func() { m.stop() }()
	m.create(with(""))
	if _, err := m.edit(with(`,"idle_timeout":"1s"`)); err != nil {
		t.Fatal(err)
	}
	if s := m.status("q"); s.Rows.Out != 2 || s.Waiting != nil || !hasWarning(s.Warnings, "newer record", "idle_advance", "until") {
		t.Fatalf("%+v, %q", s.Rows, s.Warnings)
	}
	m.stop()
	m = startManager(t, b, "two")
	var err error
	late, out := int64(0), int64(3)
	switch remedy {
	case "record": // in a partition that is added
		if err = b.Grow("in", 4); err == nil {
			querytest.Append(t, b, 0, `{"t":25000,"k":"a"}`)
			querytest.Append(t, b, 3, `{"t":40000,"k":"a"}`)
		}
		late = 1
	case "idle_advance":
		_, err = m.edit(with(`,"idle_timeout":"2s","idle_advance":true`))
	case "until":
		_, err = m.rebuild(with(`,"idle_timeout":"1s","until":"end"`))
	}
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	pass(b, 5000)
	if s := m.status("q"); s.Rows.Out != out || s.Rows.Late != late || remedy != "record" && len(s.Warnings) > 0 {
		t.Errorf("%+v, %q, at %s", s.Rows, s.Warnings, partitionsOf(s))
	}
}

// TestShortGapIsNoWarning: a gap between records causes no warning until the clock has passed the open window.
func TestShortGapIsNoWarning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const hour = 3_600_000
		now := time.Now().UnixMilli()
		b := querytest.Bus(t, []string{fmt.Sprintf(`{"t":%d}`, now-hour), fmt.Sprintf(`{"t":%d}`, now)}, nil)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t","idle_timeout":"30s"},"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}}`)
		pass(b, 60_000)
		if s := m.status("q"); s.Rows.Out != 1 || len(s.Warnings) > 0 {
			t.Errorf("%+v, %q", s.Rows, s.Warnings)
		}
		time.Sleep(time.Hour) // virtual time
		if s := m.status("q"); !hasWarning(s.Warnings, "idle_advance") {
			t.Errorf("after an hour: %q", s.Warnings)
		}
	})
}

// TestEditOfWatermarkOptions: options that only control the watermark can be added, changed and removed, on either side
// of a join.
func TestEditOfWatermarkOptions(t *testing.T) {
	t.Parallel()
	const side = `{"topic":"in","event_time":"t"%s}`
	for _, text := range []string{
		`"source":` + side + `,"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}`,
		`"join":{"on":[["k","k"]],"window":{"within":"1s"},"left":` + side + `,"right":{"topic":"in"}}`,
		`"join":{"on":[["k","k"]],"window":{"within":"1s"},"left":{"topic":"in"},"right":` + side + `}`,
		`"join":[{"on":[["k","k"]],"window":{"within":"1s"},"left":{"topic":"in"},"right":{"topic":"in"}},` +
			`{"as":"third","on":[["left.k","k"]],"window":{"within":"1s"},"right":` + side + `}]`,
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, []string{`{"t":1,"k":"a"}`}), "one")
			defer m.stop()
			m.create(`{"name":"q",` + fmt.Sprintf(text, "") + `}`)
			in := m.status("q").Rows.In
			for _, members := range []string{`,"max_ahead":"1m"`, `,"max_ahead":"2m","idle_timeout":"1s"`,
				`,"max_ahead":null,"idle_timeout":"2s","idle_advance":true`, ""} {
				if _, err := m.edit(`{"name":"q",` + fmt.Sprintf(text, members) + `}`); err != nil || m.status("q").Rows.In != in {
					t.Errorf("%s with %s: %v", text, members, err)
				}
			}
		})
	}
}

// TestAllRecordsBeyondMaxAhead: if all records of a partition are beyond "max_ahead", its watermark follows their
// append times, also across a restart.
func TestAllRecordsBeyondMaxAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		b.SetTime(100_000)
		querytest.Append(t, b, 0, `{"t":900000}`)
		m := startManager(t, b, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t","max_ahead":"10s"},"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}}`)
		m.wantPartitions("none holds")
		m.stop()
		b.SetTime(120_000)
		querytest.Append(t, b, 0, `{"t":920000}`)
		m = startManager(t, b, "two")
		defer m.stop()
		m.wantPartitions("1m50s holds")
	})
}
