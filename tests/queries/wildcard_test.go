package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/manage"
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
			m.wantRowsWithoutWarnings(c[0], c[1])
		}
		remedyIn(t, m.diagnostics(named("q", join+same+`"select":{"left.*":true,"right.*":true}`)), "only one wildcard")
		remedyIn(t, m.diagnostics(named("q", join+same+`"select":{"lft.*":true}`)), `did you mean "left"`)
		m.create(named("q", in+`"select":{"a.*":true}`))
		settle()
		remedyIn(t, m.firstFailure(), "int where an object is needed")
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
			m.wantRowsWithoutWarnings(`"source":{"topic":"`+out+`"},"select":{"v":"`+c[1]+`"}`, `{"v":"16162632"}`)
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
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats, c.Sinks = formats.New(registry), b.Sinks() })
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

func TestWildcardMasksFields(t *testing.T) {
	t.Parallel()
	const (
		topic  = `{"topic":"in","until":"end"}`
		in     = `"source":` + topic + `,`
		join   = `"join":{"window":{"within":"1s"},"left":` + topic + `,"right":` + topic + `,"on":[["id","id"]]},`
		groups = `"source":{"topic":"in","table":{"key":"id"}},"group_by":["a"],"aggregate":{"n":"count()"},`
		masks  = `"with":{"w":{` + in + `"select":{"*":true,"id":false,"a.b.c":"0"}}},` + fromW
		lists  = `"with":{"w":{` + in + `"select":{"id":"id","x.y":"2"}}},` + fromW
		odd    = `"source":{"topic":"odd","until":"end"},`
	)
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"id":1,"a":{"b":{"c":7,"d":1.50},"n":null}}`}), "one")
		defer m.stop()
		m.fill("odd", `{"x.y":7,"l":[{"p":7,"q":1}],"o":{"p.q":7,"k":7,"k":7}}`)
		for _, c := range [][2]string{
			{in + `"select":{"*":true,"a.b.c":"'X'"}`, `{"id":1,"a":{"b":{"c":"X","d":1.50},"n":null}}`},
			{in + `"select":{"*":true,"a.b.c":"id","a.b.d":"a.b.c","a.n":false}`, `{"id":1,"a":{"b":{"c":1,"d":7}}}`},
			{in + `"select":{"a.b":false,"*":true,"a.n.x":"1","a.z.x":"1","a.y":"nil","a.e":"2"}`, `{"id":1,"a":{"n":null,"e":2}}`},
			{in + `"select":{"*":true,"a":false}`, `{"id":1}`},
			{in + `"select":{"*":true,"a":false,"id":false,"z":"id"}`, `{"z":1}`},
			{in + `"select":{"a.*":true,"n":false,"b.c":"id"}`, `{"b":{"c":1,"d":1.50}}`},
			{join + `"select":{"*":true,"right":false,"left.a":"right.id"}`, `{"left":{"id":1,"a":1}}`},
			{join + `"select":{"left.*":true,"id":false,"a.b":"right.id"}`, `{"a":{"b":1,"n":null}}`},
			{groups + `"select":{"*":true,"n":false,"a.b":"n"}`, `{"a":{"b":1,"n":null}}`},
			{`"source":{"topic":"in","table":{"key":"id"}},"select":{"*":true,"id":false,"a.b":false}`, `{"a":{"n":null}}`},
			{masks, `{"a":{"b":{"c":0,"d":1.50},"n":null}}`},
			{masks + `,"select":{"c":"a.b.c","id":"id"}`, `{"c":0,"id":null}`},
			{lists + `,"select":{"*":true,"id":false,"x.y":"3"}`, `{"x.y":3}`},
			{odd + `"select":{"*":true,"l":false,"[\"x.y\"]":"0","o.p.q":"0","o.k":"0"}`, `{"x.y":0,"o":{"p.q":0,"k":0}}`},
			{odd + `"unnest":{"path":"l","as":"e"},"select":{"*":true,"l":false,"o":false,"e.p":false}`, `{"x.y":7,"e":{"q":1}}`},
			{odd + `"unnest":{"path":"l","as":"e"},"select":{"*":true,"l":false,"o":false,"e":false}`, `{"x.y":7}`},
			{odd + `"select":{"*":true,"l":false,"x":false,"o.p":false}`, `{"o":{"k":7}}`},
		} {
			m.wantRowsWithoutWarnings(c[0], c[1])
		}
		semi := strings.Replace(join, `{`, `{"type":"semi",`, 1)
		remedyIn(t, m.diagnostics(named("q", semi+`"select":{"*":true,"left.a":false}`)), `cannot change .* write "a"`)
		for members, want := range map[string]string{
			in + `"select":{"*":true,"a.b":"1","a.b.c":false}`: "change the same field",
			in + `"select":{"*":true,"a[0].b":"1"}`:            "through an array",
			in + `"select":{"*":true,"a[*].b":"1"}`:            "through an array",
			in + `"select":{"a.*":true,"a.b.c":"1"}`:           `write "b.c"`,
			groups + `"select":{"*":true,"a":false,"n":false}`: "drops all fields",
		} {
			remedyIn(t, m.diagnostics(named("q", members)), want)
		}
		for name, want := range map[string]string{"x.y": "has a dot in its name", "l.p": "is array, not an object"} {
			m.create(named("q", odd+`"select":{"*":true,"`+name+`":"0"}`))
			settle()
			remedyIn(t, m.firstFailure(), want)
			m.must(m.Changes.Delete)
		}
	})
}

func TestWildcardMasksFieldsOfSchemas(t *testing.T) {
	t.Parallel()
	const in = `"source":{"topic":"in"},"select":{"*":true,`
	trip, stop := tripRecord()
	at := avroLong(tripMicros)
	wantWritten(t, trip, in+`"id":false,"at":false,"stops":false,"times":false,"stop.x":"0.0"}`,
		`{"name":"stop","type":`+stopType+`}`, append(at, make([]byte, len(stop)-len(at))...))
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(tripFields))
		s.produce(trip)
		for entry, want := range map[string]string{
			`"stop.y":"1"`: "no field", `"stopp":false`: "no field", `"id.x":"1"`: "has no fields",
			`"stops.x":"1"`: "through an array", `"tiems":"nil"`: "keeps times",
			`"n":"at.nanos"`: "read as whole milliseconds: write at",
		} {
			remedyIn(t, s.diagnostics(named("q", in+entry+"}")), want)
		}
		s.create(named("q", in+`"at":false,"times":false,"stop.at":false,"stop.x":"'X'"},"sink":{"topic":"out","format":"avro"}`))
		if got := s.firstRow("out"); got != `{"id":1,"stop":{"x":"X"},"stops":[{"at":1700000000123,"x":"-Infinity"}]}` {
			t.Errorf("got %s", got)
		}
	})
}
