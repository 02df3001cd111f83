package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

func alarmSpec(when, more string) string {
	return named("q", timedIn+toOut+`,"pattern":{"by":["k"],"within":"1h","clear":"v == 0","steps":[{"when":"`+when+
		`","values":{"peak":"max(v)"}}]}`+more)
}

// TestReplacedAlarmsAlternate: a key that fires in only one of the two versions gets one row at the takeover, which
// passes through the output of the new spec, and reaches a reader too.
func TestReplacedAlarmsAlternate(t *testing.T) {
	t.Parallel()
	const text = `,"select":{"text":"k + ' ' + state + ' ' + string(peak ?? -1)"}`
	for name, before := range map[string]func(m *managed){
		"running": func(*managed) {},
		"paused":  func(m *managed) { m.must(m.Changes.Pause) },
		"trimmed": func(m *managed) {
			m.bus.Pass(60_000)
			time.Sleep(time.Second)
		},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, []string{
				`{"t":1,"k":"old","v":5}`, `{"t":2,"k":"both","v":7}`, `{"t":3,"k":"new","v":9}`, `{"t":4,"k":"past","v":9}`,
				`{"t":5,"k":"past","v":0}`, `{"t":6,"k":"none","v":1}`,
			})
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks, c.Storage = b.Sinks(), b.Storage() })
			defer m.stop()
			more := text + `,"results":{"ttl":"20s"}`
			m.create(alarmSpec("v == 5 || v == 7", more))
			m.create(named("relay", `"source":{"query":"q"},"sink":{"topic":"relayed"}`))
			time.Sleep(time.Second)
			before(m)
			m.replace(t.Context(), alarmSpec("v >= 7", more))
			m.must(m.Changes.Resume)
			querytest.Append(t, b, 0, `{"t":7,"k":"old","v":0}`, `{"t":8,"k":"both","v":0}`, `{"t":9,"k":"new","v":0}`,
				`{"t":10,"k":"none","v":1}`)
			time.Sleep(3 * time.Second)
			var want []string
			for _, row := range []string{
				"old firing 5", "both firing 7", "new firing 9", "old cleared -1", "both cleared 7", "new cleared 9",
			} {
				want = append(want, `{"text":"`+row+`"}`)
			}
			querytest.WantRows(t, "sink", valuesIn(t, b, "out"), want...)
			querytest.WantRows(t, "sink of the reader", valuesIn(t, b, "relayed"), want...)
		})
	}
}

// TestKillWithinCorrectedAlarms: the corrections take several epochs, and the node stops after some of them.
func TestKillWithinCorrectedAlarms(t *testing.T) {
	t.Parallel()
	const keys = 3000
	var records []string
	for k := range keys + 1 {
		records = append(records, fmt.Sprintf(`{"t":%d,"k":%d,"v":%d}`, k, k, 1+k%2))
	}
	for epochs := range 3 {
		inVirtualTime(t, fmt.Sprint(epochs), func(t *testing.T) {
			b := querytest.Bus(t, records)
			sinks := b.Sinks()
			options := func(c *manage.ManagerConfig) { c.Sinks, c.Options.EpochBytes = sinks, 16<<10 }
			m := startManager(t, b, "one", options)
			m.create(alarmSpec("v == 1", ""))
			time.Sleep(time.Second)
			left := epochs
			b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
				clears := func(a bus.Append) bool {
					return strings.HasPrefix(a.Topic, "$results/") && strings.Contains(string(a.Block.Bytes), "cleared")
				}
				if slices.ContainsFunc(txn.Appends, clears) {
					if left--; left < 0 {
						return fakebus.Refused
					}
				}
				return fakebus.Pass
			})
			if _, err := m.startReplacing(alarmSpec("v == 2", "")); err != nil || m.status("q").Rebuild == nil {
				t.Fatalf("the new version has taken over: %v", err)
			}
			m.stop()
			b.Interfere(nil)
			m = startManager(t, b, "two", options)
			defer m.stop()
			time.Sleep(5 * time.Second)
			out := strings.Join(valuesIn(t, b, "out"), "\n")
			if fired, cleared := strings.Count(out, "firing"), strings.Count(out, "cleared"); fired != keys || cleared != keys/2 {
				t.Errorf("%d alarms have fired, and %d have been cleared", fired, cleared)
			}
		})
	}
}

// TestReplacementThatEndsNoAlarm: it takes consent to leave the firing alarms without an end.
func TestReplacementThatEndsNoAlarm(t *testing.T) {
	t.Parallel()
	old := alarmSpec("v > 0", "")
	for name, c := range map[string]struct {
		next string
		want []string
	}{
		"another by": {strings.Replace(old, `["k"]`, `["c"]`, 1), []string{`{"c":"a","peak":5,"state":"firing"}`}},
		"no clear":   {strings.Replace(old, `"clear":"v == 0",`, ``, 1), nil},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"t":1,"k":"a","c":"a","v":5}`, `{"t":2,"k":"b","c":"b","v":0}`})
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(old)
			m.wantNoReplace(c.next, "rows_lost", "never be cleared")
			m.replace(loss.WithConsent(t.Context(), true), c.next)
			m.wantRowsOnce(append([]string{`{"k":"a","peak":5,"state":"firing"}`}, c.want...)...)
		})
	}
}
