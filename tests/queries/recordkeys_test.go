package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results/view"
	"leat/queries/sink"
)

const idKeySchema = `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}`

func withFrame(id int, payload string) string {
	return string(codecs.AppendConfluent(nil, uint32(id))) + payload
}

// keyScene has a manager with a registry, and the topics "in" and "other".
type keyScene struct {
	*managed
	log      *fakebus.Bus
	registry *formatstest.Registry
}

func withKeys(t *testing.T, name string, test func(*testing.T, *keyScene)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &keyScene{log: querytest.Bus(t, nil), registry: formatstest.New()}
			if err := s.log.CreateTopic("other", 1); err != nil {
				t.Fatal(err)
			}
			s.start(t)
			defer func() { s.stop() }()
			test(t, s)
		})
	})
}

func (s *keyScene) start(t *testing.T) {
	s.managed = startManager(t, s.log, "one", func(c *manage.ManagerConfig) {
		c.Formats, c.Sinks = formats.New(s.registry), s.log.Sinks()
	})
}

func (s *keyScene) restart() {
	synctest.Wait()
	s.stop()
	s.start(s.t)
}

func (s *keyScene) put(topic, key, value string) {
	s.append(topic, log.Record{Key: []byte(key), Value: []byte(value)})
}

func (s *keyScene) append(topic string, r log.Record) {
	var block log.Block
	block.AddRecord(&r)
	if err := s.log.AppendBlock(topic, 0, block); err != nil {
		s.t.Fatal(err)
	}
}

// wantView compares the view of the query "q", in any order.
func (s *keyScene) wantView(want ...string) {
	s.t.Helper()
	time.Sleep(5 * time.Second) // of the bubble's clock, for the interval between changes
	page, err := s.Views.ViewInOrder(s.t.Context(), "q", view.Order{Limit: 1000})
	if err != nil {
		s.t.Fatal(err)
	}
	var rows []string
	for _, row := range page.Rows {
		rows = append(rows, string(row))
	}
	slices.Sort(rows)
	slices.Sort(want)
	querytest.WantRows(s.t, "view", rows, want...)
}

// TestTableHasARowForEachRecordKey compares tables with a map, through updates, deletions and restarts.
func TestTableHasARowForEachRecordKey(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"by record key": named("q", `"source":{"topic":"in","table":true},"select":{"id":"id"}`),
		"by field":      named("q", `"source":{"topic":"in","table":{"key":"id"}},"select":{"id":"id"}`),
		"SQL":           sqlSpec("q", `SELECT id FROM "in"`, `"tables":{"in":{"table":true,"columns":{"id":"bigint"}}}`),
	} {
		withKeys(t, name, func(t *testing.T, s *keyScene) {
			const first = 8192 // the Avro long 80 80 01
			s.registry.Put("other-value", "PROTOBUF", `syntax = "proto3"; message M { int64 id = 1; }`)
			s.registry.Put("other-key", "AVRO", `"int"`)
			s.registry.Put("other-key", "AVRO", `"long"`)
			s.registry.Put("in-key", "AVRO", `{"type":"long","logicalType":"time-micros"}`)
			var keys []string
			for i := range byte(8) {
				keys = append(keys, withFrame(1, string([]byte{0, 0x10, i})), withFrame(2, string([]byte{0x80 + 2*i, 0x80, 1})),
					withFrame(3, string([]byte{0x80 + 2*i, 0x80, 1})), withFrame(4, string([]byte{2 * i})),
					fmt.Sprintf(`{"at":1700000000.12345678%d}`, i), "Struct{k="+string([]byte{0xf0 + i})+"}")
			}
			s.create(text)
			random, rows := testenv.Rand(t), make([]string, len(keys))
			for range 4 {
				for range 60 {
					k := random.IntN(len(keys))
					rows[k] = fmt.Sprintf(`{"id":%d}`, first+k)
					if random.IntN(3) == 0 {
						rows[k] = ""
					}
					s.put("in", keys[k], rows[k])
				}
				s.wantView(slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return row == "" })...)
				s.restart()
			}
		})
	}
}

func TestValuesOfKeys(t *testing.T) {
	t.Parallel()
	withKeys(t, "formats", func(t *testing.T, s *keyScene) {
		s.create(named("q", `"source":{"topic":"in"},"filter":"has(key().id)","select":{"id":"key().id + 1","all":"decoded_key()"}`))
		s.registry.Lag()
		keys := []string{
			withFrame(s.registry.Put("in-key", "AVRO", idKeySchema), "\x0e"),
			withFrame(s.registry.Put("Key", "AVRO", idKeySchema), "\x0e"),
			withFrame(s.registry.Put("in-key", "PROTOBUF", `syntax = "proto3"; message V {} message K { int64 id = 1; }`), "\x02\x02\x08\x07"),
			withFrame(s.registry.Put("in-key", "JSON", `{}`), `{"id": 7}`),
			`{"id":7}`, `Struct{id=7}`, `{"schema":{},"payload":{"id":7}}`,
		}
		for _, key := range append(keys, "7") {
			s.put("in", key, `{}`)
		}
		querytest.Append(t, s.log, 0, `{}`)
		s.wantResults(slices.Repeat([]string{`{"id":8,"all":{"id":7}}`}, len(keys))...)
	})
	for _, key := range []string{"key().id", "decoded_key()"} {
		withKeys(t, "table by "+key, func(t *testing.T, s *keyScene) {
			v1, v2 := s.registry.Put("in-key", "AVRO", idKeySchema), s.registry.Put("in-key", "AVRO", idKeySchema)
			s.create(named("q", `"source":{"topic":"in","table":{"key":"`+key+`"}}`))
			s.put("in", withFrame(v1, "\x02"), `{"n":1}`)
			s.put("in", withFrame(v1, "\x04"), `{"n":2}`)
			s.put("in", withFrame(v2, "\x02"), `{"n":3}`)
			s.put("in", withFrame(v2, "\x04"), ``)
			s.wantView(`{"n":3}`)
		})
	}
	for _, members := range []string{
		`"source":{"topic":"in","table":true},"select":{"k":"key()"}`,
		`"source":{"topic":"in","table":true},"group_by":["key()"],"aggregate":{"n":"count()"},"select":{"k":"key()"}`,
		`"with":{"a":{"source":{"topic":"in","table":true},"select":{"k":"key()"}}},"source":{"query":"a"}`,
	} {
		withKeys(t, "binary", func(t *testing.T, s *keyScene) {
			for _, key := range []string{"\x00a", "\x00\xfe", "\x00\xff"} {
				s.put("in", key, `{}`)
			}
			s.create(named("q", members))
			s.wantView(`{"k":"\u0000a"}`, `{"k":"\\x00fe"}`, `{"k":"\\x00ff"}`)
		})
	}
}

func TestJoinOnKeysWithSchemas(t *testing.T) {
	t.Parallel()
	const (
		streams = `"left":{"topic":"other"},"right":{"topic":"in"},"window":{"within":"1h"}},"emit":"changes"`
		tables  = `"left":{"topic":"other","table":{"key":"n"}},"right":{"topic":"in","table":true}},"sink":{"topic":"out","key":"n"}`
		copied  = `"left":{"query":"a"},"right":{"topic":"in","table":true}},` +
			`"with":{"a":{"source":{"topic":"other","table":true},"select":{"k":"key()","n":"n"}}}`
	)
	for _, c := range []struct{ schema, key, on, sides string }{
		{`"string"`, "\x04u1", `"user","key()"`, streams},
		{`"string"`, "\x04u1", `"user","key()"`, tables},
		{`"string"`, "\x04u1", `"key()","key()"`, tables},
		{`"string"`, "\x04u1", `"k","key()"`, copied},
		{`"string"`, "\x04u1", `"lower(key())","key()"`, streams},
		{`"long"`, "\x0e", `"n","key()"`, streams},
		{`"long"`, "\x0e", `"string(n)","key()"`, tables},
		{idKeySchema, "\x0e", `"key()","key()"`, streams},
		{idKeySchema, "\x0e", `"n","key().id"`, streams},
		{idKeySchema, "\x0e", `"n","key().id"`, `"left":{"topic":"other","table":true},"right":{"topic":"in","table":true}}`},
	} {
		withKeys(t, c.on, func(t *testing.T, s *keyScene) {
			key := withFrame(s.registry.Put("in-key", "AVRO", c.schema), c.key)
			s.put("in", key, `{"city":"York"}`)
			s.create(named("q", `"select":{"n":"left.n","city":"right.city"},"join":{"on":[[`+c.on+`]],`+c.sides))
			s.restart()
			s.put("other", key, `{"user":"u1","n":7}`)
			time.Sleep(5 * time.Second)
			s.wantResults(`{"n":7,"city":"York"}`)
		})
	}
	for _, sides := range []string{streams, tables} {
		for _, c := range []struct{ on, key, similar string }{
			{`"key()","key()"`, withFrame(1, "\x02"), withFrame(1, "\x04")},
			{`"k","key()"`, `{"id": 1}`, `{"id":2}`},
			{`"k","key()"`, `"a"`, `b`},
			{`"string(k)","key()"`, `Struct{id=1}`, `b`},
		} {
			withKeys(t, "as stored", func(t *testing.T, s *keyScene) {
				s.registry.Put("in-key", "AVRO", `{"type":"long","logicalType":"timestamp-micros"}`)
				s.put("in", c.key, `{"city":"York"}`)
				s.put("in", c.similar, `{"city":"Hull"}`)
				s.put("other", c.key, fmt.Sprintf(`{"n":7,"k":%s}`, codecs.AppendJSONString(nil, c.key)))
				s.create(named("q", `"select":{"n":"left.n","city":"right.city"},"join":{"on":[[`+c.on+`]],`+sides))
				time.Sleep(5 * time.Second)
				s.wantResults(`{"n":7,"city":"York"}`)
			})
		}
	}
	withKeys(t, "a later subject leaves the plan alone", func(t *testing.T, s *keyScene) {
		s.put("in", "u1", `{"city":"York"}`)
		s.create(named("q", `"select":{"n":"left.n"},"join":{"on":[["user","key()"]],`+tables))
		s.registry.Put("in-key", "AVRO", `"string"`)
		s.restart()
		s.put("other", "k", `{"user":"u1","n":7}`)
		s.wantView(`{"n":7}`)
	})
}

// TestStreamJoinedToSimilarKeys deletes the first of two rows of a versioned table, and expects to find the second.
func TestStreamJoinedToSimilarKeys(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string][2]string{
		"longs":        {withFrame(1, "\x80\x80\x01"), withFrame(2, "\x80\x80\x01")},
		"long numbers": {`{"at":1700000000.123456781}`, `{"at":1700000000.123456782}`},
		"Avro":         {withFrame(3, "\x02"), withFrame(3, "\x04")},
	} {
		for _, on := range []string{`"id","id"`, `"key()","key()"`, `"k","key()"`} {
			if on == `"k","key()"` && name != "Avro" {
				continue
			}
			withKeys(t, name+" on "+on, func(t *testing.T, s *keyScene) {
				s.registry.Put("third-key", "AVRO", idKeySchema)
				s.registry.Put("third-key", "AVRO", idKeySchema)
				if name == "Avro" {
					s.registry.Put("in-key", "AVRO", idKeySchema)
				}
				s.put("in", keys[0], `{"id":1}`)
				s.put("in", keys[1], `{"id":2}`)
				s.put("in", keys[0], "")
				s.log.Pass(1000)
				s.put("other", keys[0], `{"id":1,"k":{"id":1}}`)
				s.put("other", keys[1], `{"id":2,"k":{"id":2}}`)
				s.create(named("q", `"select":{"id":"right.id"},"join":{"on":[[`+on+`]],"left":{"topic":"other","until":"end"},`+
					`"right":{"topic":"in","until":"end","table":{"ttl":"1h"}}}`))
				s.wantResults(`{"id":2}`)
			})
		}
	}
}

func TestWarningsAboutKeysWithSchemas(t *testing.T) {
	t.Parallel()
	for members, want := range map[string]string{
		`"source":{"topic":"in"},"filter":"key() == \"a\""`:                                                       "decoded_key() gives their value",
		`"source":{"topic":"in"},"select":{"a":"key().idd"}`:                                                      `has no field "idd"`,
		`"source":{"topic":"in","table":true},"select":{"a":"key().id"}`:                                          "",
		`"source":{"topic":"other"},"select":{"a":"key()"}`:                                                       "",
		`"join":{"on":[["n","key()"]],"left":{"topic":"other","table":true},"right":{"topic":"in","table":true}}`: "as in key().id",
	} {
		withKeys(t, want, func(t *testing.T, s *keyScene) {
			s.registry.Put("in-key", "AVRO", idKeySchema)
			_, warnings, _, err := s.Changes.Create(t.Context(), []byte(named("q", members)))
			if got := strings.Join(warnings, "\n"); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: %q, %v", members, got, err)
			}
		})
	}
}

// TestTombstonesAfterChangesOfSubjects: keys keep their names. But if the table has had keys of its own schema too, a
// fresh run would match them with those of the schema that is added, so it stops.
func TestTombstonesAfterChangesOfSubjects(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		table  string
		hasOwn bool
	}{{`true`, false}, {`{"key":"n"}`, false}, {`true`, true}} {
		table := c.table
		withKeys(t, fmt.Sprint(c), func(t *testing.T, s *keyScene) {
			const long = "\x80\x80\x01" // with the frame, it has the size of a binary long
			s.registry.Share("in-key", s.registry.Put("early-key", "AVRO", idKeySchema))
			s.registry.Put("orig-key", "AVRO", idKeySchema)
			s.create(named("q", `"source":{"topic":"in","table":`+table+`}`))
			keys := []string{withFrame(1, long), withFrame(2, "\x02"), withFrame(2, "\x04"), withFrame(2, long), withFrame(3, long)}
			if !c.hasOwn {
				keys[0] = `{"id":8192}`
			}
			for n, key := range append(keys, "stays") {
				s.put("in", key, fmt.Sprintf(`{"n":%d}`, n))
			}
			s.wantView(`{"n":0}`, `{"n":1}`, `{"n":2}`, `{"n":3}`, `{"n":4}`, `{"n":5}`)
			s.registry.Share("in-key", 2)
			s.registry.Put("late-key", "AVRO", idKeySchema)
			s.restart()
			keys[0], keys[1] = `{"id":8192}`, `{"id":1}`
			for _, key := range keys {
				s.put("in", key, "")
			}
			if !c.hasOwn {
				s.wantView(`{"n":5}`)
				return
			}
			s.wantView(`{"n":0}`, `{"n":1}`, `{"n":2}`, `{"n":3}`, `{"n":4}`, `{"n":5}`)
			if got := s.status("q").Error; !strings.Contains(got, "Rebuild the query") {
				t.Errorf("the error is %q", got)
			}
		})
	}
}

func TestPlainProtobufKeepsKeysApart(t *testing.T) {
	t.Parallel()
	for _, members := range []string{
		`"source":{"topic":"in","table":true}`, `"sql":"SELECT * FROM \"in\"","tables":{"in":{"table":true}}`,
	} {
		withKeys(t, "stored", func(t *testing.T, s *keyScene) {
			const plain = `syntax = "proto2"; message M { optional int32 a = 1; extensions 2; }`
			s.registry.Put("in-value", "PROTOBUF", plain+`extend M { optional int32 e = 2; }`)
			s.registry.Put("out-value", "PROTOBUF", plain)
			s.create(named("q", members+`,"sink":{"topic":"out","key":"key()","format":"protobuf","schema":"out-value"}`))
			s.put("in", `{"at":1700000000.123456781}`, "\x08\x01\x10\x07")
			s.restart()
			s.put("in", `{"at":1700000000.123456782}`, "\x08\x02\x10\x07")
			s.wantView(`{"a":1}`, `{"a":2}`)
			s.must(s.restartAnyway)
			s.wantView(`{"a":1}`, `{"a":2}`)
		})
	}
}

// TestTextOfBinaryKeys checks _key in exports and files, and the keys of subscriptions. Files that were begun with
// U+FFFD in _key continue so, also after a rebuild.
func TestTextOfBinaryKeys(t *testing.T) {
	t.Parallel()
	for _, lossyFiles := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l, s := newLake(t), &keyScene{log: querytest.Bus(t, nil)}
			check := func(text string, lossy bool) {
				t.Helper()
				if text == "" || strings.Contains(text, "x00ff") == lossy {
					t.Errorf("lossy is %t, and the key is in %q", lossy, text)
				}
			}
			if lossyFiles {
				progress := bus.Doc{Key: sink.ProgressKey("1", output.Results), Value: []byte(`{"adds_key":true}`)}
				if _, err := s.log.Transact(t.Context(), bus.Txn{Shard: s.log.NewShard(""), Puts: []bus.Doc{progress}}); err != nil {
					t.Fatal(err)
				}
			}
			s.managed = l.start(t, s.log)
			spec := toFiles(`,"table":true},"select":{"v":"v"}`, `,"every":"1s"`)
			s.create(spec)
			s.stop()
			s.managed = l.start(t, s.log)
			defer s.stop()
			s.put("in", "\x00\xff", `{"v":1}`)
			s.wantView(`{"v":1}`)
			check(strings.Join(l.rowsIn(t, "q"), ""), lossyFiles)
			rows, _ := fetchtest.Results(s.Logs, "q", 0, 1)
			rows.Mark()
			check(string(rows.Rows[0]), false)
			changes, err := s.Views.FollowView(t.Context(), "q", view.Order{}, "")
			if err != nil {
				t.Fatal(err)
			}
			key := ""
			_ = changes.Next(t.Context(), func(c view.Change) error { // an error leaves key empty
				key = string(c.Key)
				return nil
			})
			changes.Close()
			check(key, false)
			if _, err := s.rebuild(strings.Replace(spec, `"v"}`, `"v + 1"}`, 1)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			l.wantPresent(t, []string{"_key"}, "2")
		})
	}
}
