package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// TestFieldNamesAreTheSameInAllClauses: a field has the same name wherever a spec may name one.
func TestFieldNamesAreTheSameInAllClauses(t *testing.T) {
	t.Parallel()
	const window = `"window":{"tumbling":"1m"},`
	for name, c := range map[string]struct{ spec, want string }{
		"event_time": {`"source":{"topic":"in","event_time":"Date Time","until":"end"},` + window + `"aggregate":{"n":"count()"}`,
			`{"n":2,"window_start":1709647620000,"window_end":1709647680000}`},
		"filter": {`"filter":"log.level == 'error' and @timestamp != nil and [\"host-name\"] != nil and Date Time != nil","select":{"h":"[\"host-name\"]"}`, `{"h":"web"}`},
		"conditions": {`"filter":[{"field":"log.level","op":"=","value":"error"},{"field":"host-name","op":"exists"},{"field":"Date Time","op":"exists"}],"select":{"h":"Date Time"}`,
			`{"h":"2024-03-05 14:07 UTC"}`},
		"group_by": {`"group_by":["log.level","host-name","@timestamp","Date Time"],` + window + `"aggregate":{"n":"count()"},"having":"log.level = 'error'"`,
			`{"log.level":"error","host-name":"web","@timestamp":1,"Date Time":"2024-03-05 14:07 UTC","n":1,"window_start":0,"window_end":60000}`},
		"brackets": {`"group_by":["[\"log.level\"]","[\"host-name\"]"],` + window + `"aggregate":{"n":"count()"},"having":"[\"host-name\"] == 'web'","select":{"l":"log.level","h":"[\"host-name\"]"}`,
			`{"l":"error","h":"web"}`},
		"aggregate": {window + `"aggregate":{"a b":"max([\"host-name\"])","c":"min(log.level)"},"having":"[\"a b\"] != nil","select":{"x":"a b","y":"c"}`, `{"x":"web","y":"error"}`},
		"aggregates": {window + `"aggregate":[{"fn":"max","field":"[\"host-name\"]"},{"fn":"min","field":"log.level"},{"fn":"count","field":"Date Time","as":"d"}]`,
			`{"max_host-name":"web","min_log.level":"error","d":2,"window_start":0,"window_end":60000}`},
		"join": {`"join":{"on":[["host-name","host-name"],["log.level","[\"log.level\"]"]],"window":{"within":"1m"},"left":{"topic":"in","until":"end"},"right":{"topic":"in","until":"end"}},` +
			`"filter":"left.@timestamp == 1","select":{"a":"left[\"host-name\"]","b":"right.log.level","c":"right.Date Time"}`, `{"a":"web","b":"error","c":"2024-03-05 14:07 UTC"}`},
		"lookup": {`"lookup":{"kv":"hosts","key":"[\"host-name\"]","as":"host"},"select":{"x":"host.data.center"}`, `{"x":"north"}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{
					`{"@timestamp":1,"log.level":"error","host-name":"web","Date Time":"2024-03-05 14:07 UTC"}`,
					`{"@timestamp":2,"log":{"level":"info"},"host-name":null,"Date Time":"2024-03-05 14:07:01 UTC"}`,
				})
				values := &fakebus.Values{}
				values.Put("hosts", "web", `{"data.center":"north"}`)
				m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Values = values })
				defer m.stop()
				spec := `{"name":"q",` + c.spec + `}`
				if !strings.Contains(spec, `"topic"`) {
					spec = strings.Replace(spec, `"q",`, `"q","source":{"topic":"in","until":"end"},`, 1)
				}
				m.create(spec)
				m.wantResults(c.want)
			})
		})
	}
}
