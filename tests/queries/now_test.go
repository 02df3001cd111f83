package queries

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

// TestNowFollowsOtherQueries: now() waits for a direct or indirect upstream query that is paused or buffers changes. It
// does not wait for an idle one.
func TestNowFollowsOtherQueries(t *testing.T) {
	t.Parallel()
	const payments = `"source":{"topic":"payments","table":{"key":"id"}}`
	for name, c := range map[string]struct {
		writers []string // the last one is read
		paused  bool     // the first one is
	}{
		"paused":   {[]string{payments}, true},
		"indirect": {[]string{payments, `"source":{"query":"w0"}`}, true},
		"every":    {[]string{payments + `,"emit":{"changes":{"every":"1m"}}`}, false},
		"timed":    {[]string{payments + `,"filter":"now() >= 150000"`}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil)
				if err := b.CreateTopic("payments", 1); err != nil {
					t.Fatal(err)
				}
				b.SetTime(100_000)
				m := startManager(t, b, "one")
				defer m.stop()
				pay := func(id int) {
					if err := b.Append("payments", 0, fmt.Appendf(nil, `{"id":%d}`, id)); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				do := func(call func(context.Context, string) error) {
					if err := call(t.Context(), "w0"); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				for i, members := range c.writers {
					m.create(named(fmt.Sprint("w", i), members))
				}
				m.create(named("unpaid", fmt.Sprintf(`"join":{"type":"anti","on":[["id","id"]],"right":{"query":"w%d"},
					"left":{"topic":"in","table":{"key":"id"}}},"filter":"now() > left.due","select":{"id":"left.id"}`,
					len(c.writers)-1)))
				querytest.Append(t, b, 0, `{"id":1,"due":200000}`, `{"id":2,"due":200000}`, `{"id":3,"due":200000}`)
				settle()
				pay(1)
				if name == "timed" { // it has read both payments, and they are due while it is paused
					pay(2)
				}
				if c.paused {
					do(m.Changes.Pause)
				}
				if name != "timed" {
					pay(2)
				}
				b.SetTime(300_000)
				querytest.WantRows(t, "while the writer is behind", m.rowsOf("unpaid"))
				if c.paused {
					do(m.Changes.Resume)
				}
				for range 6 {
					settle()
				}
				querytest.WantRows(t, "afterwards", m.rowsOf("unpaid"), `{"id":3}`)
			})
		})
	}
}

// TestReadingDelayedRows: a query without a view can be read too, and the reader's now() keeps following log time when
// the writer completes.
func TestReadingDelayedRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":10}`, `{"t":10}`, `{"t":90}`, `{"t":500}`})
		b.SetTime(100)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(named("w", `"source":{"topic":"in"},"filter":"t < now()"`))
		m.create(named("count", fromW+`,"aggregate":{"n":"count()"}`))
		querytest.WantRows(t, "delayed", m.tableOf("count"), `{"n":3}`)
		m.create(named("ends", `"source":{"topic":"in","until":"end"}`))
		m.create(named("recent", `"source":{"query":"ends"},"filter":"t > now() - 50"`))
		querytest.WantRows(t, "recent", m.tableOf("recent"), `{"t":500}`, `{"t":90}`)
	})
}
