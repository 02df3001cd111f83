package queries

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

func TestRecordsWithoutEffectAreSeldomCommitted(t *testing.T) {
	t.Parallel()
	for name, steps := range map[string]string{
		"a filter": ``,
		"windows":  `,"window":{"tumbling":10},"aggregate":{"n":"count()"},"emit":"changes"`,
		"groups":   `,"group_by":["heat"],"aggregate":{"n":"count()"},"max_state_bytes":1000000`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil)
				m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Options.QuietInterval = 5 * time.Second })
				defer m.stop()
				m.create(`{"name":"q","source":{"topic":"in","event_time":"t"},"filter":"heat > 100"` + steps + `}`)
				sent := int64(0)
				send := func(n int) {
					for range n {
						time.Sleep(100 * time.Millisecond)
						querytest.Append(t, b, 0, `{"t":1,"heat":20}`)
						if sent++; m.status("q").Rows.In != sent || m.status("q").Partitions[0].Lag != 0 {
							t.Fatalf("after %d records: %+v", sent, m.status("q"))
						}
					}
				}
				wantStored := func(when string, epochs uint64) {
					t.Helper()
					synctest.Wait()
					q, _ := m.catalogue.Find("q")
					c, _, err := checkpoint.Load(b, q.Shard, q.ID)
					if err != nil || c.Rows.In != sent || c.Epoch > epochs {
						t.Fatalf("%s, epoch %d has %d of %d records: %v", when, c.Epoch, c.Rows.In, sent, err)
					}
				}
				send(100)
				time.Sleep(5 * time.Second)
				wantStored("after a rest", 7)

				send(10)
				querytest.Append(t, b, 0, `{"t":1,"heat":101}`)
				sent++
				wantStored("directly after a match", 10)

				send(10)
				if err := m.Changes.Pause(t.Context(), "q"); err != nil {
					t.Fatal(err)
				}
				wantStored("after a pause", 12)
			})
		})
	}
}

func TestOpenWindowsAreSeldomCommitted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		start := func() *managed {
			return startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Options.QuietInterval = 5 * time.Second })
		}
		m := start()
		defer func() { m.stop() }()
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t"},"window":{"tumbling":10},"aggregate":{"n":"count()"}}`)
		stored := func() checkpoint.Checkpoint {
			synctest.Wait()
			q, _ := m.catalogue.Find("q")
			c, _, err := checkpoint.Load(b, q.Shard, q.ID)
			if err != nil || m.status("q").Rows.In != c.Rows.In {
				t.Fatalf("the status shows %d records, and %d are durable: %v", m.status("q").Rows.In, c.Rows.In, err)
			}
			return c
		}
		send := func(records int) {
			for range records {
				time.Sleep(5 * time.Millisecond)
				querytest.Append(t, b, 0, `{"t":1}`)
				stored()
			}
		}
		before := stored().Epoch
		send(210)
		time.Sleep(200 * time.Millisecond)
		if c := stored(); c.Rows.In != 210 || c.Epoch-before > 7 {
			t.Fatalf("%d epochs have %d records", c.Epoch-before, c.Rows.In)
		}

		send(10)
		m.stop()
		m = start()
		send(10)
		for p := range stored().Sources[0].Partitions {
			querytest.Append(t, b, int32(p), `{"t":20}`)
		}
		if c := stored(); c.Rows.Out != 1 {
			t.Fatalf("directly after the end of the window: %+v", c.Rows)
		}
		if rows := m.rowsOf("q"); len(rows) != 1 || !strings.Contains(rows[0], `"n":230`) {
			t.Errorf("the results are %q", rows)
		}
	})
}
