package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/manage"
	"leat/queries/querytest"
)

const traceSchema = `{"type":"record","name":"Trace","fields":[{"name":"n","type":"int"},{"name":"spans","type":{"type":"array",
	"items":{"type":"record","name":"Span","fields":[{"name":"id","type":"bytes"},
	{"name":"kind","type":{"type":"enum","name":"Kind","symbols":["KIND_CLIENT","KIND_SERVER"]}},
	{"name":"tags","type":{"type":"array",
	"items":{"type":"record","name":"Tag","fields":[{"name":"key","type":"string"},{"name":"value","type":"long"}]}}}]}}}]}`

const eachSpan = `"source":{"topic":"in"},"unnest":{"path":"spans","as":"s"},`

// withTrace runs a test with one Avro record in the topic "in".
func withTrace(t *testing.T, test func(*testing.T, *managed)) {
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		record := querytest.Avro(t, registry.Put("in-value", "AVRO", traceSchema), traceSchema,
			`{"n":1,"spans":[{"id":"YWJj","kind":"KIND_SERVER","tags":[{"key":"a","value":4},{"key":"b.c","value":5}]}]}`)
		b := querytest.Bus(t, []string{record})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats, c.Sinks = formats.New(registry), b.Sinks() })
		defer m.stop()
		test(t, m)
	})
}

func TestBytesInArrays(t *testing.T) {
	t.Parallel()
	withTrace(t, func(_ *testing.T, m *managed) {
		for function, want := range map[string]string{
			"len": "3", "toHex": `"616263"`, "toBase64": `"YWJj"`, "md5": `"900150983cd24fb0d6963f7d28e17f72"`,
		} {
			for _, e := range []string{"@(s.id ?? '')", "@(n > 0 ? s.id : '')", "@(n < 0 ? s.id : 'abc')", "@(try(s.id, ''))",
				"@(spans[0].id)", "@(s.id)", "map(spans, @(.id))[0]", "@(find(spans, true).id)", "@(spans[-1].id)"} {
				m.wantRowsWithoutWarnings(eachSpan+`"select":{"v":"`+strings.Replace(e, "@", function, 1)+`"}`, `{"v":`+want+`}`)
			}
		}
	})
}

func TestBytesInArraysEqualOtherBytes(t *testing.T) {
	t.Parallel()
	withTrace(t, func(_ *testing.T, m *managed) {
		for _, e := range []string{
			"s.id == spans[0].id", "not (spans[0].id != s.id)", "s.id <= spans[0].id", "(s.id ?? '') == spans[0].id",
			"s.id == bytes('616263', 'hex')", "any(spans, .id == spans[0].id)", "nullif(s.id, spans[0].id) == nil",
			"spans[0].id in map(spans, .id)", "s.id in map(spans, .id)", "spans[0].id in [s.id, s.id]",
			"s.id == 'YWJj'", "s.id in ['YWJj', 'x']", "'YWJj' in map(spans, .id)", "s.id != bytes('YWJj')",
		} {
			m.wantRowsWithoutWarnings(eachSpan+`"select":{"v":"`+e+`"}`, `{"v":true}`)
		}
		const (
			spans   = `{"topic":"in","until":"end","unnest":{"path":"spans","as":"s"}}`
			streams = `"window":{"within":"1s"},"left":` + spans + `,"right":` + spans
		)
		for _, join := range []string{
			streams + `,"on":[["s.id","spans[0].id"]]`, streams + `,"on":[["spans[0].id","s.id"]]`,
			streams + `,"on":[["s.id","s.id"]]`, streams + `,"on":[["s.id","toBase64(s.id)"]]`,
			streams + `,"on":[["n","n"]],"filter":"left.s.id == right.spans[0].id"`,
		} {
			m.wantRowsWithoutWarnings(`"join":{`+join+`},"select":{"v":"left.s.id"}`, `{"v":"YWJj"}`)
		}
		m.wantRowsWithoutWarnings(`"with":{"w":{"source":`+spans+`,"group_by":[{"id":"s.id"}],"aggregate":{"l":"last(s.id)"},`+
			`"window":{"tumbling":"1s"}}},`+fromW+`,"select":{"v":"toHex(id) + toHex(l)"}`, `{"v":"616263616263"}`)
	})
}

func TestAdviceForNestedValues(t *testing.T) {
	t.Parallel()
	withTrace(t, func(t *testing.T, m *managed) {
		selects := func(e string) string { return eachSpan + fmt.Sprintf(`"select":{"v":%q}`, e) }
		diagnostics := func(e string) string { return m.diagnostics(named("q", selects(e))) }
		m.wantRowsWithoutWarnings(selects(remedyIn(t, diagnostics("s.tags['b.c']"), `write (.*\.value)`)[0]), `{"v":5}`)
		m.wantRowsWithoutWarnings(selects(remedyIn(t, diagnostics("s.tags.value"), `; (map.*) has that`)[0]), `{"v":[4,5]}`)
		greatest := remedyIn(t, diagnostics("max(map(s.tags, .value))"), `write (.*\)\))`)[0]
		m.wantRowsWithoutWarnings(selects(strings.Replace(greatest, "list", "map(s.tags, .value)", 1)), `{"v":5}`)
		for _, e := range []string{"s.kind == 'server'", "any(spans, .kind in ['KIND_CLIENT', 'server'])"} {
			symbol := remedyIn(t, diagnostics(e), `did you mean "(\w+)"`)[0]
			m.wantRowsWithoutWarnings(selects(strings.Replace(e, "server", symbol, 1)), `{"v":true}`)
		}
		remedyIn(t, diagnostics("s.kind == 'Kind.Server'"), `did you mean "KIND_SERVER"`)
		remedyIn(t, diagnostics("count(s.tags, .value > 1)"), `len\(filter`)
		for _, e := range []string{"map(s.tags, .valeu)", "find(s.tags, true).valeu"} {
			remedyIn(t, diagnostics(e), `no field "valeu".*did you mean "value"`)
		}
	})
}

func TestHashesEqualThoseOfSQL(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"s":"Zoë","n":-17}`, `{"s":""}`}), "one")
		defer m.stop()
		pairs := [][2]string{{"md5(s)", "md5(s)"}, {"md5(n)", "md5(n::text)"}}
		for _, name := range []string{"sha224", "sha256", "sha384", "sha512"} {
			pairs = append(pairs, [2]string{name + "(s)", "encode(" + name + "(convert_to(s, 'UTF8')), 'hex')"})
		}
		for i, pair := range pairs {
			name := fmt.Sprint("sql", i)
			m.create(named(name, `"sql":"SELECT `+pair[1]+` AS v FROM \"in\""`))
			m.wantRowsWithoutWarnings(`"source":{"topic":"in"},"select":{"v":"`+pair[0]+`"}`, m.rowsOf(name)...)
		}
	})
}
