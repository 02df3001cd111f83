package queries

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/codecs/avrocodec/avrotest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/protocodec/prototest"
	"leat/internal/testenv"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// randomSchema has the fields id and f0 to f5.
type randomSchema interface {
	Schema() string
	Record(id int64) []byte
	Compare(got, want []byte) error
}

// passScene has a topic "in" with a schema. Each of its queries writes to a topic with the query's name.
type passScene struct {
	*managed
	registry       *formatstest.Registry
	format, schema string
	options        []func(*manage.ManagerConfig)
}

func newPassScene(t *testing.T, format, schema string) *passScene {
	s := &passScene{registry: formatstest.New(), format: format, schema: schema}
	b := querytest.Bus(t, nil)
	sinks := b.Sinks()
	s.options = append(s.options, withCopies(b), func(c *manage.ManagerConfig) {
		c.Formats, c.Sinks = formats.New(s.registry), sinks
	})
	s.register("in", schema)
	s.managed = startManager(t, b, "one", s.options...)
	t.Cleanup(func() { s.stop() })
	return s
}

func (s *passScene) register(topic, schema string) {
	s.registry.Put(topic+"-value", strings.ToUpper(s.format), schema)
}

func (s *passScene) restart(owner string) {
	settle()
	s.stop()
	s.managed = startManager(s.t, s.bus, owner, s.options...)
}

func (s *passScene) frame() []byte {
	if s.format == codecs.FormatProtobuf {
		return append(codecs.AppendConfluent(nil, 1), 0)
	}
	return codecs.AppendConfluent(nil, 1)
}

func (s *passScene) produce(records ...[]byte) {
	var framed []string
	for _, r := range records {
		framed = append(framed, string(append(s.frame(), r...)))
	}
	querytest.Append(s.t, s.bus, 0, framed...)
}

// start creates a query with a sink, and a twin without one.
func (s *passScene) start(name, members, sinkMembers string) {
	s.t.Helper()
	s.create(fmt.Sprintf(`{"name":%q,%s,"sink":{"topic":"%[1]s-out","format":%[3]q%s}}`, name, members, s.format, sinkMembers))
	s.create(fmt.Sprintf(`{"name":"%s-twin",%s}`, name, members))
}

// written returns the n records in the sink of a query, without their frames. It checks that the sink has changed
// neither the results of the query nor the schema of its topic.
func (s *passScene) written(name string, n int) (records [][]byte) {
	s.t.Helper()
	settle()
	for _, r := range querytest.Records(s.t, s.bus, name+"-out", 0) {
		records = append(records, []byte(r[len("-=")+len(s.frame()):]))
	}
	if len(records) != n {
		status := s.status(name)
		s.t.Fatalf("%s: %d records, want %d; %+v, %+v\n%s", name, len(records), n, status.Rows, status.Sinks[0].LastSkip, s.schema)
	}
	if got, want := s.sortedResults(name), s.sortedResults(name+"-twin"); !slices.Equal(got, want) {
		s.t.Fatalf("%s: the results are\n%q, and without a sink\n%q", name, got, want)
	}
	if versions, _ := s.registry.Every(name + "-out-value"); len(versions) != 1 {
		s.t.Fatalf("%s: the sink has replaced\n%s by\n%s", name, s.schema, versions[1].Schema.Text)
	}
	return records
}

func (s *passScene) sortedResults(name string) (rows []string) {
	page, err := fetchtest.Results(s.Logs, name, 0, 1000)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, row := range page.Rows {
		rows = append(rows, string(row))
	}
	slices.Sort(rows)
	return rows
}

func (s *passScene) wantEqual(name string, sample randomSchema, want [][]byte) {
	s.t.Helper()
	for i, got := range s.written(name, len(want)) {
		if err := sample.Compare(got, want[i]); err != nil {
			s.t.Fatalf("%s, record %d: %v\n%s", name, i, err, s.schema)
		}
	}
}

// withRandomSchemas runs a test for random schemas of both formats.
func withRandomSchemas(t *testing.T, schemas int, test func(s *passScene, sample randomSchema, records [][]byte)) {
	for seed := range testenv.Seeds(t, schemas) {
		r := rand.New(rand.NewPCG(seed, 0))
		for i, sample := range []randomSchema{avrotest.New(r, 6), prototest.New(t, r, 6)} {
			records := make([][]byte, 40) // enough for the paths that work by column
			for id := range records {
				records[id] = sample.Record(int64(id))
			}
			format := []string{codecs.FormatAvro, codecs.FormatProtobuf}[i]
			t.Run(format, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(newPassScene(t, format, sample.Schema()), sample, records) })
			})
		}
	}
}

// eachField repeats a pattern for each field of a randomSchema, with the field's name in place of @.
func eachField(pattern string) string {
	var list []string
	for name := range strings.FieldsSeq("id f0 f1 f2 f3 f4 f5") {
		list = append(list, strings.ReplaceAll(pattern, "@", name))
	}
	return strings.Join(list, ",")
}

func TestPassedRecordsArriveUnchanged(t *testing.T) {
	t.Parallel()
	const source = `"source":{"topic":"in"},`
	queries := [][2]string{
		{"filter", source + `"filter":"id >= 0"`},
		{"select", source + `"select":{` + eachField(`"@":"@"`) + `}`},
		{"renamed", `"with":{"s":{` + source + `"select":{` + eachField(`"x@":"@"`) + `}}},"source":{"query":"s"},` +
			`"select":{` + eachField(`"@":"x@"`) + `}`},
		{"nested", `"with":{"s":{` + source + `"select":{"o":"{` + eachField(`@: @`) + `}"}}},"source":{"query":"s"},` +
			`"select":{` + eachField(`"@":"o.@"`) + `}`},
		{"unnest", `"with":{"s":{` + source + `"select":{"list":"[{` + eachField(`@: @`) + `}]"}}},"source":{"query":"s"},` +
			`"unnest":{"path":"list","as":"e"},"select":{` + eachField(`"@":"e.@"`) + `}`},
		{"sql", `"sql":"SELECT * FROM \"in\" WHERE id >= 0"`},
		{"sqlstage", `"sql":"WITH s AS MATERIALIZED (SELECT ` + eachField(`@ AS x@`) + ` FROM \"in\") SELECT ` +
			eachField(`x@ AS @`) + ` FROM s"`},
	}
	withRandomSchemas(t, testenv.Count(3, 40), func(s *passScene, sample randomSchema, records [][]byte) {
		s.produce(records...)
		for _, q := range queries {
			s.register(q[0]+"-out", s.schema)
			if q[0] == "unnest" { // an element may be missing, so the sink would make the fields nullable
				s.start(q[0], q[1], `,"schema":"in-value"`)
			} else {
				s.start(q[0], q[1], "")
			}
			s.wantEqual(q[0], sample, records)
		}
	})
}

func TestPassedRecordsSurviveJoins(t *testing.T) {
	t.Parallel()
	specs := [][2]string{
		{"join", `"join":{"left":{"topic":"in","event_time":"id"},"right":{"topic":"ids","event_time":"id"},` +
			`"on":[["id","id"]],"window":{"within":"1h"}},"emit":"changes","select":{` + eachField(`"@":"left.@"`) + `}`},
		{"sql", `"sql":"SELECT l.* FROM \"in\" l JOIN ids r ON l.id = r.id"`},
	}
	for _, spills := range []bool{false, true} {
		withRandomSchemas(t, testenv.Count(1, 8), func(s *passScene, sample randomSchema, records [][]byte) {
			if spills {
				s.options = append(s.options, func(c *manage.ManagerConfig) { c.Options.KeyedMemory = 1 })
				s.restart("cramped")
			}
			if err := s.bus.CreateTopic("ids", 1); err != nil {
				s.t.Fatal(err)
			}
			pair := func(id int) {
				if err := s.bus.Append("ids", 0, fmt.Appendf(nil, `{"id":%d}`, id)); err != nil {
					s.t.Fatal(err)
				}
			}
			pair(0)
			s.produce(records...)
			for _, q := range specs {
				s.register(q[0]+"-out", s.schema)
				s.start(q[0], q[1], `,"schema":"in-value","withdrawals":false`)
			}
			s.restart("two")
			for id := 1; id < len(records); id++ {
				pair(id)
			}
			for _, q := range specs {
				s.wantEqual(q[0], sample, records)
				if s.status(q[0]).StateSpilled != spills {
					s.t.Errorf("%s: spilled is not %t", q[0], spills)
				}
			}
		})
	}
}
