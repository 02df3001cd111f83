package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/feature"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// alarmsOfKeys returns queries that write the keys with at least LEAST records to the topic "out".
func alarmsOfKeys() map[string]string {
	const (
		stream = `"source":{"topic":"in","event_time":"t"},"emit":"changes",`
		counts = `"group_by":["k"],"aggregate":{"n":"count()"},"having":"n >= LEAST","select":{"k":"k"}`
		table  = `"tables":{"in":{"columns":{"t":"bigint","k":"text"},"event_time":"t"}},`
		having = ` HAVING count(*) >= LEAST`
	)
	all := map[string]string{
		"running groups":    stream + counts,
		"groups with a ttl": stream + counts + `,"ttl":"1h"`,
		"windows":           stream + counts + `,"window":{"tumbling":"1h"}`,
		"sessions":          stream + counts + `,"window":{"session":"1h"}`,
		"top of groups":     stream + counts + `,"top":{"n":1000,"by":"k"}`,
		"top of windows":    stream + counts + `,"top":{"n":1000,"by":"k"},"window":{"tumbling":"1h"}`,
		"windows at interval": strings.Replace(stream, `"changes"`, `{"changes":{"every":"1s"}}`, 1) + counts +
			`,"window":{"tumbling":"1h"}`,
		"groups of a table": `"source":{"topic":"in","table":{"key":"t"}},` + counts,
		"groups in SQL":     table + `"sql":"SELECT k FROM \"in\" GROUP BY k` + having + `"`,
		"limit in SQL": table + `"sql":"SELECT k FROM \"in\" GROUP BY k` + having +
			` ORDER BY count(*) DESC LIMIT 1000"`,
		"windows in SQL": table + `"emit":"changes","sql":"SELECT k FROM tumble(\"in\", t, '1h') ` +
			`GROUP BY k, window_start` + having + `"`,
	}
	for name, members := range all {
		all[name] = named("q", members+`,"max_disk_bytes":"1GiB","sink":{"topic":"out"}`)
	}
	return all
}

// alarmRig has a query of alarmsOfKeys.
type alarmRig struct {
	*managed
	spec    string
	options []func(*manage.ManagerConfig)
	records int
}

func startAlarms(t *testing.T, spec string, options ...func(*manage.ManagerConfig)) *alarmRig {
	b := querytest.Bus(t, nil)
	if err := b.CreateTopic("out", 1); err != nil {
		t.Fatal(err)
	}
	r := &alarmRig{spec: spec, options: append(options, withCopies(b))}
	r.managed = startManager(t, b, "first", r.options...)
	r.create(r.withLeast(2))
	return r
}

func (r *alarmRig) withLeast(n int) string { return strings.Replace(r.spec, "LEAST", fmt.Sprint(n), 1) }

func (r *alarmRig) restart() {
	r.stop()
	r.managed = startManager(r.t, r.bus, fmt.Sprint("after ", r.records), r.options...)
}

// count appends a record for each key, and waits for their rows.
func (r *alarmRig) count(keys ...string) {
	var records []string
	for _, key := range keys {
		r.records++
		records = append(records, fmt.Sprintf(`{"t":%d,"k":%q}`, r.records, key))
	}
	querytest.Append(r.t, r.bus, 0, records...)
	time.Sleep(5 * time.Second) // virtual time
	settle()
}

// wantOnce checks that the results and the sink have one row for each key.
func (r *alarmRig) wantOnce(keys ...string) {
	r.t.Helper()
	var want []string
	for _, key := range slices.Sorted(slices.Values(keys)) {
		want = append(want, fmt.Sprintf(`{"k":%q}`, key))
	}
	querytest.WantRows(r.t, "results", slices.Sorted(slices.Values(r.allResults())), want...)
	querytest.WantRows(r.t, "sink", slices.Sorted(slices.Values(valuesIn(r.t, r.bus, "out"))), want...)
}

// TestUnchangedRowsAreWrittenOnce: a new job writes no row again that has not changed, whatever has ended the old one.
func TestUnchangedRowsAreWrittenOnce(t *testing.T) {
	t.Parallel()
	keys := make([]string, 40)
	for i := range keys {
		keys[i] = fmt.Sprint("key ", i)
	}
	for kind, spec := range alarmsOfKeys() {
		for _, memory := range []int64{0, 1} {
			inVirtualTime(t, fmt.Sprint(kind, ", memory ", memory), func(t *testing.T) {
				r := startAlarms(t, spec, func(c *manage.ManagerConfig) { c.Options.KeyedMemory = memory })
				defer func() { r.stop() }()
				events := []func(){
					r.restart,
					func() {
						r.must(r.Changes.Pause)
						r.must(r.Changes.Resume)
					},
					func() { r.mustEdit(strings.Replace(r.withLeast(2), "1GiB", "2GiB", 1)) },
					func() {
						if kind != "groups of a table" { // it would need a replacement
							r.mustEdit(r.withLeast(1))
						}
					},
					func() { r.replace(t.Context(), r.withLeast(0)) },
					r.restart,
				}
				r.count(slices.Concat(keys, keys)...)
				written := keys
				for i, event := range events {
					event()
					added := fmt.Sprint("after ", i)
					r.count(slices.Concat(keys[:30], []string{added, added})...)
					written = append(slices.Clip(written), added)
					r.wantOnce(written...)
					if t.Failed() {
						t.Fatalf("after event %d: %+v", i, r.status("q").Error)
					}
				}
			})
		}
	}
}

// TestEditWritesOnlyRowsThatDiffer: that also holds for rows with a count, and when an edit is taken back.
func TestEditWritesOnlyRowsThatDiffer(t *testing.T) {
	t.Parallel()
	const groups = `"source":{"topic":"in","event_time":"t"},"emit":"changes","group_by":["k"],` +
		`"aggregate":{"n":"count()"},"select":{"k":"k","n":"n","high":"n > LEAST"}`
	const inSQL = `"tables":{"in":{"columns":{"k":"text"}}},` +
		`"sql":"SELECT k, count(*) AS n, count(*) > LEAST AS high FROM \"in\" GROUP BY k`
	for kind, members := range map[string]string{
		"running groups": groups,
		"windows":        groups + `,"window":{"tumbling":"1h"}`,
		"sessions":       groups + `,"window":{"session":"1h"}`,
		"top":            groups + `,"top":{"n":5,"by":"n"}`,
		"groups in SQL":  inSQL + `"`,
		"limit in SQL":   inSQL + ` ORDER BY n LIMIT 5"`,
	} {
		inVirtualTime(t, kind, func(t *testing.T) {
			r := startAlarms(t, named("q", members+`,"max_disk_bytes":"1GiB"`))
			defer func() { r.stop() }()
			r.count("a", "b", "b", "b")
			r.restart()
			r.mustEdit(r.withLeast(3))
			settle()
			r.mustEdit(r.withLeast(2))
			r.wantResults(`{"k":"a","n":1,"high":false}`, `{"k":"b","n":3,"high":true}`, `{"k":"b","n":3,"high":false}`,
				`{"k":"b","n":3,"high":true}`)
		})
	}
}

// TestEditOfATypeThatChangesNoRow: the call does not wait for rows that are not written.
func TestEditOfATypeThatChangesNoRow(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		spec := named("q", `"sql":"SELECT k, count(*) AS n FROM \"in\" GROUP BY k","tables":{"in":{"columns":{"k":"text"}}}`)
		r := startAlarms(t, spec)
		defer r.stop()
		r.count("a")
		began := time.Now()
		_, warnings, _, err := r.Changes.Edit(t.Context(), []byte(strings.Replace(spec, "count(*)", "count(*)::int", 1)))
		if took := time.Since(began); err != nil || warnings != nil || took > time.Second {
			t.Errorf("the edit took %v: %q, %v", took, warnings, err)
		}
		r.wantResults(`{"k":"a","n":1}`)
	})
}

// TestUnchangedRowsDuringAnUpgrade: the state gets nothing that a node of release 0.8 could not read, and a job still
// writes no row twice.
func TestUnchangedRowsDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"running groups", "windows", "top of groups"} {
		inVirtualTime(t, kind, func(t *testing.T) {
			stateAt := func(v feature.Version) checkpoint.Checkpoint {
				r := startAlarms(t, alarmsOfKeys()[kind], func(c *manage.ManagerConfig) {
					c.Version = func() feature.Version { return v }
				})
				defer r.stop()
				r.count("a", "a")
				r.count("a")
				r.wantOnce("a")
				q, err := r.catalogue.Find("q")
				if err != nil {
					t.Fatal(err)
				}
				saved, _, err := checkpoint.Load(r.bus, q.Shard, q.ID)
				if err != nil {
					t.Fatal(err)
				}
				return saved
			}
			before, after := stateAt(feature.V08), stateAt(feature.V09)
			if before.StateBytes >= after.StateBytes || kind == "windows" && before.Keyed != nil {
				t.Errorf("the state has %d bytes before the upgrade, and %d after it; keyed: %+v", before.StateBytes,
					after.StateBytes, before.Keyed)
			}
		})
	}
}
