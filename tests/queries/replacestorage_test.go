package queries

import (
	"crypto/sha512"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/feature"
	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results"
)

// storedSpecs are queries in which %d changes the spec, but none of its rows.
var storedSpecs = map[string]string{
	"filter":           `"source":{"topic":"in"},"filter":"n > -%d"`,
	"filter and topic": `"source":{"topic":"in"},"filter":"n > -%d","sink":{"topic":"out"}`,
	"groups":           `"source":{"topic":"in"},"filter":"n > -%d",` + notesByN,
	"groups and kv":    `"source":{"topic":"in"},"filter":"n > -%d",` + notesByN + `,"sink":{"kv":"latest","key":"n"}`,
	"windows": `"source":{"topic":"in","event_time":"n"},"filter":"n > -%d","group_by":["note"],` +
		`"window":{"tumbling":1},"aggregate":{"c":"count()"}`,
}

const notesByN = `"group_by":["n"],"aggregate":{"note":"max(note)"}` + keepsGroups

// startTrimming starts a manager that has a trimmer, and no limits.
func startTrimming(t *testing.T, options ...func(*manage.ManagerConfig)) *managed {
	b := querytest.Bus(t, []string{})
	return startManager(t, b, "one", append(options, func(c *manage.ManagerConfig) {
		c.Spaces, c.Sinks, c.Storage = &fakebus.Spaces{}, b.Sinks(), b.Storage()
	})...)
}

// addNotes appends records of about 150 bytes, one each second.
func (m *managed) addNotes(from, to int) {
	for n := from; n < to; n++ {
		querytest.Append(m.t, m.bus, 0, fmt.Sprintf(`{"n":%d,"note":"%x"}`, n, sha512.Sum512(fmt.Append(nil, n))))
		time.Sleep(time.Second)
	}
}

// ownLogs returns the logs of all queries, and the number of their results.
func (m *managed) ownLogs() (logs []string, stored int) {
	for topic := range m.bus.InternalTopics() {
		logs = append(logs, topic)
		if _, ok := output.Results.Owner(topic); ok {
			p, _ := m.bus.Partition(topic, 0)
			stored += int(p.Next - p.First)
		}
	}
	slices.Sort(logs)
	return logs, stored
}

func (m *managed) recomputed() results.Rows {
	m.t.Helper()
	rows, err := m.Logs.Rows("q", results.Recomputed, 0, 1000, memory.Unmetered)
	if err != nil {
		m.t.Fatal(err)
	}
	return rows
}

// TestReplacedVersionsKeepOnlyVisibleRows: without any retention, a replaced version keeps no state and no recomputed
// row. If it has written nothing else, it keeps no log at all.
func TestReplacedVersionsKeepOnlyVisibleRows(t *testing.T) {
	t.Parallel()
	for name, members := range storedSpecs {
		for _, added := range []int{0, 2} {
			t.Run(fmt.Sprint(name, "/", added), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					m := startTrimming(t)
					defer m.stop()
					m.create(named("q", fmt.Sprintf(members, 1)))
					m.addNotes(0, 20)
					fresh, _ := m.ownLogs()
					const times = 5
					for i := range times {
						m.replace(t.Context(), named("q", fmt.Sprintf(members, i+2)))
						m.addNotes(20+i*added, 20+(i+1)*added)
					}
					time.Sleep(5 * time.Second)
					visible, own := m.allResults(), m.recomputed()
					querytest.WantRows(t, "recomputed rows", own.Rows, visible...)
					logs, stored := m.ownLogs()
					if want := 2*len(visible) - added; stored != want {
						t.Errorf("%d results are stored, want %d", stored, want)
					}
					if want := len(fresh) + 1 + min(added, 1)*(times-1); len(logs) != want {
						t.Errorf("logs %v, want %d", logs, want)
					}
					if s := m.status("q"); own.Version == "" || own.Version != s.Version {
						t.Errorf("the rows are of version %q, the status of %q", own.Version, s.Version)
					}
					m.move(m.bus, func() {})
					querytest.WantRows(t, "results after a move", m.allResults(), visible...)
				})
			})
		}
	}
}

// TestRecomputedRowsPushOutNoResult: the results fit into max_bytes once, but not twice.
func TestRecomputedRowsPushOutNoResult(t *testing.T) {
	t.Parallel()
	for name, members := range storedSpecs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := startTrimming(t)
				defer m.stop()
				specOf := func(i int) string { return named("q", fmt.Sprintf(members, i)+`,"results":{"max_bytes":10000}`) }
				m.create(specOf(1))
				m.addNotes(0, 28)
				want := m.allResults()
				for i := range 3 {
					m.replace(t.Context(), specOf(i+2))
					querytest.WantRows(t, "results", m.allResults(), want...)
				}
			})
		})
	}
}

// TestWhoHoldsRecomputedRows: max_bytes applies to the recomputed rows while they are written, unless a sink or a
// reader needs them.
func TestWhoHoldsRecomputedRows(t *testing.T) {
	t.Parallel()
	const reader = `{"name":"r","source":{"query":"q"},"aggregate":{"c":"count()"}` + keepsGroups + `}`
	for name, c := range map[string]struct {
		members, reader string
		held            bool
	}{
		"nobody":      {},
		"a topic":     {members: `,"sink":{"topic":"out"}`},
		"a namespace": {members: `,"sink":{"kv":"latest","key":"n"}`, held: true},
		"a reader":    {reader: reader, held: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := startTrimming(t, func(c *manage.ManagerConfig) { c.Options.EpochBytes, c.Options.BatchRows = 200, 2 })
				defer m.stop()
				specOf := func(i int) string {
					return named("q", fmt.Sprintf(storedSpecs["filter"], i)+`,"results":{"max_bytes":500}`+c.members)
				}
				m.create(specOf(1))
				if c.reader != "" {
					m.create(c.reader)
				}
				m.addNotes(0, 30)
				m.bus.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome { // the old version cannot be halted
					if slices.ContainsFunc(txn.Puts, func(d bus.Doc) bool { return strings.Contains(string(d.Value), `"halt":`) }) {
						return fakebus.Refused
					}
					return fakebus.Pass
				})
				if _, err := m.startReplacing(specOf(2)); err != nil {
					t.Fatal(err)
				}
				if _, stored := m.ownLogs(); m.status("q").Rebuild == nil || stored >= 30 != c.held && c.reader == "" {
					t.Errorf("%d results are stored", stored)
				}
				m.bus.Interfere(nil)
				time.Sleep(10 * time.Second)
				if c.reader != "" {
					querytest.WantRows(t, "reader", m.tableOf("r"), `{"c":30}`)
				} else if _, stored := m.ownLogs(); stored > 15 {
					t.Errorf("%d results are stored after the takeover", stored)
				}
			})
		})
	}
}

// fullDisk is a storage that has no room to spare.
type fullDisk struct{ *fakebus.Storage }

func (fullDisk) Spare() int64 { return 0 }

// TestStateOfAReplacementOnAFullDisk: the state of the new spec counts too, even if it writes no row.
func TestStateOfAReplacementOnAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Storage = fullDisk{b.Storage()} })
		defer m.stop()
		m.create(named("q", `"source":{"topic":"in"}`))
		for i := range 400 {
			querytest.Append(t, b, 0, fmt.Sprintf(`{"k":"%d."}`, 1000+i))
		}
		settle()
		_, err := m.startReplacing(named("q", `"source":{"topic":"in"},"group_by":[{"long":"repeat(k, 10000)"}],`+
			`"aggregate":{"n":"count()"},"having":"n > 1","emit":"changes","max_state_bytes":"1GiB"`))
		if s := m.status("q"); err != nil || s.Rebuild == nil || !strings.Contains(s.Rebuild.Error, "the disk is almost full") {
			t.Errorf("%v, rebuild %+v", err, s.Rebuild)
		}
	})
}

// TestReplacementOnAFullDisk: a replacement is refused if it needs much space, and leaves nothing behind.
func TestReplacementOnAFullDisk(t *testing.T) {
	t.Parallel()
	for copies, refused := range map[int]bool{1: false, 4000: true} {
		t.Run(fmt.Sprint(copies), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{})
				m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Storage = fullDisk{b.Storage()} })
				defer m.stop()
				m.create(named("q", `"source":{"topic":"in"}`))
				m.addNotes(0, 40)
				fresh, _ := m.ownLogs()
				_, err := m.startReplacing(named("q", fmt.Sprintf(`"source":{"topic":"in"},"select":{"s":"repeat(note, %d)"}`, copies)))
				s := m.status("q")
				if logs, _ := m.ownLogs(); err != nil || refused != (s.Version == "") || refused && !slices.Equal(logs, fresh) {
					t.Fatalf("%v, version %q, logs %v", err, s.Version, logs)
				}
				if refused && (s.Rebuild == nil || !strings.Contains(s.Rebuild.Error, "the disk is almost full")) {
					t.Errorf("rebuild %+v", s.Rebuild)
				}
			})
		})
	}
}

// TestReaderAfterAReplacement: a reader that is created afterwards gets the rows of a fresh run of the new spec.
func TestReaderAfterAReplacement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startTrimming(t)
		defer m.stop()
		m.create(named("q", `"source":{"topic":"in"},"filter":"n < 5"`))
		m.addNotes(0, 20)
		m.replace(t.Context(), named("q", `"source":{"topic":"in"},"filter":"n < 12"`))
		m.create(named("r", `"source":{"query":"q"},"aggregate":{"c":"count()"}`+keepsGroups))
		time.Sleep(3 * time.Second)
		querytest.WantRows(t, "reader", m.tableOf("r"), `{"c":12}`)
		if visible, own := len(m.allResults()), len(m.recomputed().Rows); visible != 5 || own != 12 {
			t.Errorf("%d results and %d recomputed rows", visible, own)
		}
	})
}

// TestReplacedVersionsStayWholeBeside08: a node of release 0.8 expects all logs of a replaced version.
func TestReplacedVersionsStayWholeBeside08(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startTrimming(t, func(c *manage.ManagerConfig) {
			c.Version = func() feature.Version { return feature.V09 - 1 }
		})
		defer m.stop()
		m.create(named("q", fmt.Sprintf(storedSpecs["filter"], 1)))
		m.addNotes(0, 3)
		fresh, _ := m.ownLogs()
		m.replace(t.Context(), named("q", fmt.Sprintf(storedSpecs["filter"], 2)))
		if logs, _ := m.ownLogs(); len(logs) != 2*len(fresh) {
			t.Errorf("logs %v", logs)
		}
	})
}
