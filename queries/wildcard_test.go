package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/querytest"
)

func TestWildcard(t *testing.T) {
	t.Parallel()
	const (
		topic  = `{"topic":"in","until":"end"}`
		in     = `"source":` + topic + `,`
		table  = `{"topic":"in","table":{"key":"a"}}`
		join   = `"join":{"window":{"within":"1s"},"left":` + topic + `,"right":` + topic
		same   = `,"on":[["a","a"]]},`
		record = `{"a":1,"l":[{"x":2}]}`
		plus   = `{"a":1,"l":[{"x":2}],"b":2}`
	)
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{record}), "one")
		defer m.stop()
		for _, c := range [][2]string{
			{in + `"select":{"*":true}`, record},
			{in + `"select":{"*":"*","b":"a + 1"}`, plus},
			{in + `"select":{"*":"a"}`, `{"*":1}`},
			{in + `"select":{"*":true,"a":"len(l) + 4","l":"a"}`, `{"a":5,"l":1}`},
			{in + `"select":{"l[0].*":true}`, `{"x":2}`},
			{in + `"unnest":{"path":"l","as":"e"},"select":{"e.*":true,"a":"a"}`, `{"x":2,"a":1}`},
			{in + `"unnest":{"path":"l","as":"e"},"select":{"*":true,"l":"0"}`, `{"a":1,"e":{"x":2},"l":0}`},
			{in + `"distinct":{"by":["a"],"within":"1s"},"select":{"*":true,"b":"a + 1"}`, plus},
			{in + `"select":{"*":true,"b":"a + 1"},"top":{"by":"b","n":2}`, plus},
			{in + `"select":{"*":true,"b":"a + 1"},"top":{"by":"b","n":2},"window":{"tumbling":"1s"}`,
				`{"a":1,"l":[{"x":2}],"window_start":0,"window_end":1000,"b":2}`},
			{in + `"over":{"values":{"b":"count()"}},"max_disk_bytes":"1GB","select":{"*":true,"b":"b + 1"}`, plus},
			{`"source":` + table + `,"select":{"*":true,"b":"a + 1"}`, plus},
			{`"source":` + table + `,"group_by":["l[0].x"],"aggregate":{"n":"count()"},"select":{"*":true,"b":"n","n":"-n"}`,
				`{"l[0].x":2,"n":-1,"b":1}`},
			{`"with":{"w":{` + in + `"select":{"*":true,"b":"a + 1"}}},` + fromW + `,"filter":"b > a"`, plus},
			{`"with":{"w":{` + in + `"select":{"a":"a","c":"3"}}},` + fromW + `,"select":{"*":true,"a":"c"}`, `{"a":3,"c":3}`},
			{join + same + `"select":{"*":true,"right":"right.a"}`, `{"left":` + record + `,"right":1}`},
			{join + same + `"select":{"left.*":true,"b":"right.a + 1"}`, plus},
			{join + `,"type":"semi"` + same + `"select":{"*":true,"b":"left.a + 1"}`, plus},
			{join + `,"type":"semi"` + same + `"select":{"left.*":true,"b":"a + 1"}`, plus},
			{join + `,"type":"left","on":[["a","a + 1"]]},"select":{"right.*":true,"b":"left.a"}`, `{"b":1}`},
			{`"with":{"w":{` + join + same + `"select":{"left.*":true,"b":"right.a + 1"}}},` + fromW + `,"filter":"b > a"`, plus},
		} {
			m.wantQuiet(c[0], c[1])
		}
		remedyIn(t, m.said(named("q", join+same+`"select":{"left.*":true,"right.*":true}`)), "only one wildcard")
		remedyIn(t, m.said(named("q", join+same+`"select":{"lft.*":true}`)), `did you mean "left"`)
		m.create(named("q", in+`"select":{"a.*":true}`))
		settle()
		q, _ := m.catalogue.Find("q")
		remedyIn(t, m.firstFailure(q), "int where an object is needed")
	})
}

func TestWildcardFollowsTables(t *testing.T) {
	t.Parallel()
	const table = `{"topic":"in","table":{"key":"id"},"filter":"v > 0"}`
	for members, want := range map[string]string{
		`"source":` + table + `,"select":{"*":true,"id":"0"}`: `{"v":3,"id":0}`,
		`"join":{"left":` + table + `,"right":` + table + `,"on":[["id","id"]]},` +
			`"select":{"left.*":true,"w":"right.v"}`: `{"id":1,"v":3,"w":3}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, []string{`{"id":1,"v":1}`, `{"id":2,"v":2}`}), "one")
			defer m.stop()
			m.create(named("q", members))
			m.create(named("reader", `"source":{"query":"q"}`))
			settle()
			querytest.Append(t, m.bus, 0, `{"id":1,"v":3}`, `{"id":2,"v":0}`)
			settle()
			querytest.WantRows(t, members, m.tableOf("q"), want)
			querytest.WantRows(t, "the reader of "+members, m.tableOf("reader"), want)
		})
	}
}

func TestWildcardKeepsTypes(t *testing.T) {
	t.Parallel()
	withTrace(t, func(t *testing.T, m *managed) {
		for i, c := range [][2]string{
			{`"source":{"topic":"in"},"select":{"*":true,"n":"string(n)","m":"n + 1"}`, "n + toHex(spans[0].id) + string(m)"},
			{eachSpan + `"select":{"*":true,"m":"'2'"}`, "string(n) + toHex(s.id) + m"},
			{eachSpan + `"select":{"s.*":true,"n":"n"}`, "string(n) + toHex(id) + string(len(tags))"},
		} {
			out := fmt.Sprint("out", i)
			m.fill(out)
			m.create(named("to_"+out, c[0]+`,"sink":{"topic":"`+out+`","format":"avro"}`))
			settle()
			m.wantQuiet(`"source":{"topic":"`+out+`"},"select":{"v":"`+c[1]+`"}`, `{"v":"16162632"}`)
		}
	})
}

func TestWildcardKeepsMicroseconds(t *testing.T) {
	t.Parallel()
	const (
		schema = `{"type":"record","name":"R","fields":[{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},
			{"name":"n","type":"long"}]}`
		at   = "\xa6\x13" // 1235 µs
		in   = `{"topic":"in","until":"end"}`
		adds = `"source":` + in + `,"select":{"*":true,"n":"n + 1"}`
	)
	for _, members := range []string{
		adds, `"with":{"w":{` + adds + `}},` + fromW,
		`"join":{"left":` + in + `,"right":` + in + `,"on":[["n","n"]]},"select":{"left.*":true,"n":"right.n + 1"}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			registry, b := formatstest.New(), querytest.Bus(t, []string{at + "\x02"})
			registry.Put("in-value", "AVRO", schema)
			m := startManager(t, b, "one", func(c *ManagerConfig) { c.Formats, c.Sinks = formats.New(registry), b.Sinks() })
			defer m.stop()
			m.fill("out")
			m.create(named("q", members+`,"sink":{"topic":"out","format":"avro","schema":"in-value"}`))
			settle()
			if got := querytest.Records(t, b, "out", 0); len(got) != 1 || !strings.HasSuffix(got[0], at+"\x04") {
				t.Errorf("%s writes %q", members, got)
			}
		})
	}
}
