package queries

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/registry"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

const withErrorTopic = `,"on_error":{"topic":"q.errors"}`

// newRefusalScene has JSON in "in", and a schema with a long for "out".
func newRefusalScene(t *testing.T) *passScene {
	s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"unused","type":"long"}`))
	s.options = append(s.options, func(c *manage.ManagerConfig) { c.Spaces = &fakebus.Spaces{} })
	s.restart("two")
	s.register("out", avroRecordOf(`{"name":"k","type":"long"},{"name":"v","type":"long"}`))
	return s
}

func (s *passScene) sendJSON(rows ...string) {
	querytest.Append(s.t, s.bus, 0, rows...)
	time.Sleep(time.Minute)
}

// wantSink checks the counters of the sink of q, and whether it waits at a row.
func (s *passScene) wantSink(written, skipped int, waits bool) {
	s.t.Helper()
	time.Sleep(time.Minute)
	status := s.status("q")
	got := status.Sinks[0]
	if int(got.Written) != written || int(got.Skipped) != skipped || strings.Contains(got.Error, "is refused") != waits ||
		waits && (len(status.Waiting) != 1 || !strings.Contains(status.Waiting[0].Advice, `{"topic": "q.errors"}`)) {
		s.t.Errorf("want %d written and %d skipped: %+v, %+v", written, skipped, got, status.Waiting)
	}
}

const jsonInput = `"source":{"topic":"in","format":"json"}`

// TestSinksWaitAtARefusedRow follows the advice of the status, with an edit and with a replacement.
func TestSinksWaitAtARefusedRow(t *testing.T) {
	t.Parallel()
	const toAvro, toKV = `,"sink":{"topic":"out","format":"avro"}`, `,"sink":{"kv":"ns","key":"k"}`
	for name, c := range map[string]struct{ sink, bad string }{
		"fraction":    {toAvro, `{"k":2,"v":1.5}`},
		"new field":   {toAvro, `{"k":2,"v":2,"w":1}`},
		"null key":    {toKV, `{"v":2}`},
		"large value": {toKV, `{"k":2,"v":"` + strings.Repeat("x", 200) + `"}`},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			s := newRefusalScene(t)
			s.create(named("q", jsonInput+c.sink))
			s.sendJSON(`{"k":1,"v":1,"w":null}`, c.bad, `{"k":3,"v":3}`)
			s.wantSink(1, 0, true)
			s.restart("three")
			s.wantSink(1, 0, true)
			s.mustEdit(named("q", jsonInput+c.sink+withErrorTopic))
			s.wantSink(2, 1, false)
			if letters := querytest.Records(t, s.bus, "q.errors", 0); len(letters) != 1 {
				t.Errorf("the dead letters are %q", letters)
			}
		})
		inVirtualTime(t, name+" with stop", func(t *testing.T) {
			s := newRefusalScene(t)
			s.create(named("q", jsonInput+c.sink+`,"on_error":"stop"`))
			s.sendJSON(`{"k":1,"v":1}`, c.bad, `{"k":3,"v":3}`)
			if got := s.status("q"); !strings.Contains(got.Error, "stopped at row 1") || got.Sinks[0].Written != 1 {
				t.Errorf("%+v", got)
			}
		})
	}
}

// TestAvroSinksRoundNoDecimal follows the advice of the refusal.
func TestAvroSinksRoundNoDecimal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"unused","type":"long"}`))
		const query = jsonInput + `,"sink":{"topic":"out","format":"avro"},"select":`
		s.create(named("q", query+`{"v":"decimal(v)"}`))
		s.sendJSON(`{"v":"1.250000000000"}`, `{"v":"0.1234567895"}`)
		s.wantSink(1, 0, true)
		remedyIn(t, s.status("q").Sinks[0].Error, `round\(x, 9\)`)
		s.changeTo(change.ByRebuild, named("q", query+`{"v":"round(decimal(v), 9)"}`))
		querytest.WantRows(t, "rows", s.sinkRows(), `{"v":1.250000000}`, `{"v":1.250000000}`, `{"v":0.123456790}`)
	})
}

// TestReadersOfAWaitingSinkAreStale: they are as old as the refused row. The results of its own query are complete.
func TestReadersOfAWaitingSinkAreStale(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newRefusalScene(t)
		const query = jsonInput + `,"sink":{"topic":"out","format":"avro"}`
		s.create(named("q", query))
		s.create(named("reader", `"source":{"topic":"out"}`))
		s.create(named("second", `"source":{"query":"reader"}`))
		ages := &staleScene{T: t, bus: s.bus, nodes: []*managed{s.managed}}
		send := func(row string) {
			s.bus.SetTime(time.Now().UnixMilli())
			s.sendJSON(row)
		}
		send(`{"k":1,"v":1}`)
		ages.wantFresh("q", "reader", "second")
		send(`{"k":2,"v":1.5}`)
		send(`{"k":3,"v":3}`)
		ages.wantFresh("q")
		for _, name := range []string{"reader", "second"} {
			ages.wantStale(name, "query_waiting", 2*time.Minute, `the sink of query "q" cannot write to topic out`)
		}
		s.mustEdit(named("q", query+withErrorTopic))
		s.wantSink(2, 1, false)
		ages.wantFresh("q", "reader", "second")
	})
}

func TestFilesWaitAtAValueThatBreaksItsType(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLake(t)
		b := querytest.Bus(t, []string{`{"k":"a","n":1}`, `{"k":"b","n":2.5}`, `{"k":"a","n":3.5}`, `{"k":"a","n":4}`})
		s := &passScene{managed: l.start(t, b, func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })}
		defer s.stop()
		const query = wholeRows + `,"sink":{"files":"lake","every":"1s","partition_by":"k","columns":{"n":"int"}}`
		s.create(named("q", query))
		s.wantSink(0, 0, true)
		l.want(t)
		s.mustEdit(named("q", query+withErrorTopic))
		s.wantSink(2, 2, false)
		l.want(t, `q/k=a/q-0 {"n":1}`, `q/k=a/q-0 {"n":4}`)
		if letters := querytest.Records(t, b, "q.errors", 0); len(letters) != 2 {
			t.Errorf("the dead letters are %q", letters)
		}
	})
}

func TestCorrectionsEndTheWaitOfASink(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "a wider schema", func(t *testing.T) {
		s := newRefusalScene(t)
		s.create(named("q", jsonInput+`,"sink":{"topic":"out","format":"avro"}`))
		s.sendJSON(`{"k":1,"v":1.5}`)
		s.wantSink(0, 0, true)
		s.register("out", avroRecordOf(`{"name":"k","type":"long"},{"name":"v","type":"double"}`))
		querytest.WantRows(t, "rows", s.sinkRows(), `{"k":1,"v":1.5}`)
	})
	inVirtualTime(t, "a later row", func(t *testing.T) {
		s := newRefusalScene(t)
		s.create(named("q", `"source":{"topic":"in","format":"json","table":{"key":"k"}},"sink":{"kv":"ns","key":"k"}`))
		s.sendJSON(`{"k":1,"v":"` + strings.Repeat("x", 200) + `"}`)
		s.sendJSON(`{"k":2,"v":2}`)
		s.wantSink(0, 0, true)
		s.sendJSON(`{"k":1,"v":1}`)
		s.wantSink(3, 0, false)
	})
	inVirtualTime(t, "a rebuild", func(t *testing.T) {
		s := newRefusalScene(t)
		s.create(named("q", jsonInput+`,"sink":{"kv":"ns","key":"k"}`))
		s.sendJSON(`{"v":1}`)
		if _, err := s.rebuild(named("q", jsonInput+`,"sink":{"kv":"ns","key":"v"}`)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := s.bus.Namespace("ns"); got["1"] == "" {
			t.Errorf("the keys are %v", got)
		}
	})
}

// TestProtobufSinksInventNoZeros removes fields from the output, with and without a schema that the user has registered.
func TestProtobufSinksInventNoZeros(t *testing.T) {
	t.Parallel()
	source := protoOf(`int32 id = 1; int32 cents = 2; repeated string tags = 3; P p = 4; message P { int32 a = 1; int32 b = 2; }`)
	const row, toProtobuf = `{"id":1,"cents":5,"tags":["x"],"p":{"a":1,"b":2}}`, `,"sink":{"topic":"out","format":"protobuf"}`
	for _, c := range []struct {
		registered  bool
		after, want string
	}{
		{false, `"id":"id"`, `{"id":1}`},
		{false, `"id":"id","price":"cents"`, `{"id":1,"price":5}`},
		{false, `"p":"{a: p.a}"`, `{"p":{"a":1}}`},
		{true, `"id":"id","tags":"tags"`, `{"id":1,"tags":["x"]}`},
	} {
		inVirtualTime(t, c.after, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatProtobuf, source)
			if c.registered {
				s.register("out", source)
			}
			s.create(named("q", wholeRows+`,"select":{"id":"id","cents":"cents","tags":"tags","p":"p"}`+toProtobuf))
			s.send(row)
			s.mustEdit(named("q", wholeRows+`,"select":{`+c.after+`}`+toProtobuf))
			s.send(row)
			if got := s.sinkRows(); len(got) != 2 || got[1] != c.want {
				newest, _ := s.registry.At("out-value", registry.Latest)
				t.Errorf("got %s, want %s with\n%s", got, c.want, newest.Schema.Text)
			}
		})
	}
	inVirtualTime(t, "from the source", func(t *testing.T) {
		s := newPassScene(t, codecs.FormatProtobuf, protoOf(`int32 id = 1; int32 cents = 2;`))
		s.create(named("q", wholeRows+toProtobuf))
		s.register("in", protoOf(`int32 id = 1;`))
		s.send(`{"id":1}`)
		querytest.WantRows(t, "rows", s.sinkRows(), `{"id":1}`)
	})
	inVirtualTime(t, "null in a chosen schema", func(t *testing.T) {
		s := newRefusalScene(t)
		s.registry.Put("chosen", "PROTOBUF", protoOf(`int64 v = 1;`))
		s.create(named("q", jsonInput+`,"sink":{"topic":"o","format":"protobuf","schema":"chosen"}`))
		s.sendJSON(`{"v":1}`, `{"v":null}`)
		s.wantSink(1, 0, true)
	})
}
