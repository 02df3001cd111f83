package queries

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/connectors"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
	"leat/queries/stored/authz"
)

// specCall is one of the calls of a Manager that take a spec.
type specCall func(context.Context, []byte) (string, spec.Warnings, bool, error)

func (m *managed) send(call specCall, text string) error {
	_, _, _, err := call(m.t.Context(), []byte(text))
	settle()
	return err
}

func wantFault(t *testing.T, err error, code string, pointer any, parts ...string) {
	t.Helper()
	f := fault.As(err)
	if f == nil || f.Code != code || f.Detail["pointer"] != pointer {
		t.Errorf("the error is %v (%+v), want %s at %v", err, f, code, pointer)
		return
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q lacks %q", err, part)
		}
	}
}

// TestQueriesThatCannotBeRead: each error has a JSON pointer into the spec.
func TestQueriesThatCannotBeRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, nil), "one")
		m.create(named("w", tableIn+`,`+sumBy))
		m.create(named("Totals", fromW))
		m.create(named("last", `"source":{"query":"Totals"}`))
		for _, c := range []struct {
			call                specCall
			spec, pointer, text string
		}{
			{m.Changes.Create, named("q", `"source":{"query":"total"},`+sumBy), "/source/query", `no stage or query "total", did you mean "Totals"?`},
			{m.Changes.Create, named("q", `"with":{"sums":{`+fromW+`}},"source":{"query":"sum"}`), "/source/query", `did you mean "sums"?`},
			{m.Changes.Create, named("q", `"source":{"query":"q"}`), "/source/query", "cannot read its own results"},
			{m.Changes.Rebuild, named("w", fromW), "/source/query", "cannot read its own results"},
			{m.Changes.Rebuild, named("w", `"source":[{"query":"last"}]`), "/source/0/query", "w reads last reads Totals reads w"},
			{m.Changes.Create, named("q", fromW+`,"select":{"x":"vv"}`), "/select/x", `of query "w", which have k, v, did you mean "v"?`},
			{m.Changes.Create, named("q", `"source":{"query":"w","event_time":"v"}`), "/source/event_time", "has no meaning"},
			{m.Changes.Create, named("q", `"source":{"topic":"$results/1"}`), "/source/topic", "there is no topic"},
		} {
			code := spec.CodeInvalid
			if c.pointer == "/source/topic" {
				code = spec.CodeUnknownTopic
			}
			err := m.send(c.call, c.spec)
			wantFault(t, err, code, c.pointer, c.text)
			if len(fault.As(err).Detail["problems"].([]spec.Problem)) != 1 {
				t.Errorf("%s has the problems %v", c.spec, fault.As(err).Detail["problems"])
			}
		}
		m.stop()
	})
}

// TestQueryWithReadersIsNotDeleted: that holds even if the reader is created concurrently with the deletion.
func TestQueryWithReadersIsNotDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		docs := &overlapping{Bus: b}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Docs = docs })
		m.create(named("w", timedIn))
		m.create(named("a", fromW))
		m.create(named("b", perRange))
		wantFault(t, m.Changes.Delete(t.Context(), "w"), codeHasReaders, nil, `read by "a", "b"`)
		if s := m.status("w"); !slices.Equal(s.Readers, []string{"a", "b"}) {
			t.Errorf("the readers are %q", s.Readers)
		}
		_, _ = m.Changes.Delete(t.Context(), "a"), m.Changes.Delete(t.Context(), "b")

		docs.first = func() { m.create(named("a", fromW)) }
		wantFault(t, m.Changes.Delete(t.Context(), "w"), codeHasReaders, nil, `read by "a"`)
		_ = m.Changes.Delete(t.Context(), "a")
		docs.first = func() { _ = m.Changes.Delete(t.Context(), "w") }
		wantFault(t, m.send(m.Changes.Create, named("a", fromW)), spec.CodeInvalid, "/source/query", "no stage or query")
		m.stop()
	})
}

// overlapping runs another call just before the next catalogue transaction.
type overlapping struct {
	*fakebus.Bus
	first func()
}

func (b *overlapping) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if t.Shard == bus.MetaShard && t.Fence != nil && b.first != nil {
		first := b.first
		b.first = nil
		first()
	}
	return b.Bus.Transact(ctx, t)
}

// TestReadersAreRebuilt: after a rebuild or a restart of a query, the queries that depend on it and their sinks have
// the rows that follow from its new results.
func TestReadersAreRebuilt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"id":1,"k":"a","v":1}`, `{"id":2,"k":"a","v":2}`, `{"id":3,"k":"b","v":4}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(named("w", tableIn+`,`+sumBy))
		m.create(named("middle", fromW+`,"filter":"v > 2"`))
		m.create(named("q", `"source":{"query":"middle"},"sink":{"kv":"ns","key":"k"}`))
		want := func(when string, rows ...string) {
			t.Helper()
			querytest.WantRows(t, when, m.tableOf("q"), rows...)
			querytest.WantRows(t, "the sink "+when, slices.Sorted(maps.Values(b.Namespace("ns"))), rows...)
			if s := m.status("q"); s.State != stateRunning || s.Rebuild != nil || s.Warnings != nil {
				t.Errorf("%s the reader has %+v", when, s)
			}
		}
		want("at first", `{"k":"a","v":3}`, `{"k":"b","v":4}`)
		if err := m.send(m.Changes.Rebuild, named("w", tableIn+`,"filter":"v > 1",`+sumBy)); err != nil {
			t.Fatal(err)
		}
		want("after a rebuild", `{"k":"b","v":4}`)

		_ = m.Changes.Pause(t.Context(), "middle")
		querytest.Append(t, b, 0, `{"id":3,"k":"c","v":5}`)
		_ = m.Changes.Restart(t.Context(), "w")
		settle()
		if !strings.Contains(fmt.Sprint(m.status("middle").Warnings), "has been rebuilt or restarted") ||
			!strings.Contains(fmt.Sprint(m.status("q").Warnings), `"middle", which it reads, is paused`) {
			t.Errorf("the warnings are %q and %q", m.status("middle").Warnings, m.status("q").Warnings)
		}
		_ = m.Changes.Resume(t.Context(), "middle")
		want("after a restart", `{"k":"c","v":5}`)

		_ = m.Changes.Restart(t.Context(), "w")
		querytest.Append(t, b, 0, `{"id":4,"k":"a","v":7}`)
		want("after another one", `{"k":"a","v":9}`, `{"k":"c","v":5}`)
		m.stop()
	})
}

// TestChangesThatWouldBreakAReader: such a change is refused with the reader's name. Other edits reach the reader,
// which keeps its state.
func TestChangesThatWouldBreakAReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"v":1}`})
		m := startManager(t, b, "one")
		m.create(named("w", timedIn+`,"select":{"v":"v"}`))
		m.create(named("middle", fromW))
		m.create(named("q", strings.Replace(perRange, `"w"`, `"middle"`, 1)))
		renamed := named("w", timedIn+`,"select":{"value":"v"}`)
		for _, call := range []specCall{m.Changes.Edit, m.Changes.Rebuild} {
			wantFault(t, m.send(call, renamed), codeHasReaders, nil, `break query "q"`, `"/aggregate/v"`, `"v" is not a field`)
		}
		wantFault(t, m.send(m.Changes.Rebuild, named("w", tableIn+`,"select":{"v":"v"}`)), codeHasReaders, nil, `break query "q"`)
		wantFault(t, m.send(m.Changes.Edit, named("w", timedIn+`,"select":{"v":"v * 10"}`)), codeIncompatible, nil, "have counted so far")
		if err := m.send(m.Changes.Edit, named("w", timedIn+`,"select":{"v":"v","more":"t"}`)); err != nil {
			t.Fatal(err)
		}
		m.create(named("new", `"source":{"query":"middle"},"select":{"more":"more"}`))
		querytest.Append(t, b, 0, `{"t":2,"v":2}`, `{"t":40,"v":0}`)
		querytest.WantRows(t, "results", m.rowsOf("q"), `{"n":2,"v":3,"window_start":0,"window_end":40}`)
		querytest.WantRows(t, "new", m.rowsOf("new"), `{"more":null}`, `{"more":2}`, `{"more":40}`)

		_ = m.Changes.Delete(t.Context(), "new")
		_ = m.Changes.Pause(t.Context(), "w")
		if err := m.send(m.Changes.Rebuild, named("w", timedIn+`,"select":{"v":"v"}`)); err != nil {
			t.Fatal(err)
		}
		wantFault(t, m.send(m.Changes.Create, named("new", fromW+`,"select":{"more":"more"}`)), spec.CodeInvalid, "/select/more",
			"is being rebuilt")
		m.stop()
	})
}

// TestAccessToReaders: a reader touches everything that its writer touches, and a spec can only read queries that its
// token covers.
func TestAccessToReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, nil), "one")
		m.create(named("w", timedIn))
		m.create(named("middle", fromW))
		m.create(named("q", `"source":{"query":"middle"}`))
		if got, err := m.Dependencies.Touched("q"); err != nil || !slices.Equal(got.Topics, []string{"in"}) {
			t.Errorf("the reader touches %+v, %v", got, err)
		}
		if got := authz.TouchedBySpec([]byte(named("x", `"source":[{"query":"w"},{"topic":"a"}]`)), connectors.SinkKinds()); !got.Queries || len(got.Topics) != 1 {
			t.Errorf("a spec touches %+v", got)
		}
		ctx := authz.WithAccess(t.Context(), func(name string, of authz.Touched) error {
			return fault.New(fault.Forbidden, "forbidden", "%s touches %s", name, of.Topics)
		})
		_, _, _, err := m.Changes.Create(ctx, []byte(named("x", `"source":{"query":"q"}`)))
		wantFault(t, err, "forbidden", "/source/query", "q touches [in]")
		_, err = m.Previews.Preview(ctx, []byte(named("x", fromW)), 10, 10)
		wantFault(t, err, "forbidden", "/source/query", "w touches [in]")
		m.stop()
	})
}

// TestWindowsOfARebuiltWriterAreSwept: the sink of a reader loses the windows that the new results no longer have.
func TestWindowsOfARebuiltWriterAreSwept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"v":1}`, `{"t":41,"v":2}`, `{"t":81,"v":3}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(named("w", timedIn))
		m.create(named("q", perRange+`,"sink":{"kv":"ns","key":"window_start"}`))
		settle()
		if err := m.send(m.Changes.Rebuild, named("w", timedIn+`,"filter":"v > 1"`)); err != nil {
			t.Fatal(err)
		}
		settle()
		querytest.WantRows(t, "keys", slices.Sorted(maps.Keys(b.Namespace("ns"))), "40")
		m.stop()
	})
}

// TestReaderWaitsForItsWriter: a query over tables writes nothing while the query that it reads has not caught up.
func TestReaderWaitsForItsWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"id":1}`, `{"id":2}`})
		_ = b.CreateTopic("lines", 1)
		_ = b.Append("lines", 0, []byte(`{"id":1}`))
		slow := &slowReads{Bus: b, topic: "lines", goOn: make(chan struct{})}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Topics = slow })
		m.create(named("w", `"source":{"topic":"lines"}`))
		m.create(named("middle", fromW+`,"group_by":["id"],"aggregate":{"n":"count()"},"emit":"changes","max_state_bytes":1000000`))
		m.create(named("q", `"join":{"type":"anti","left":{"topic":"in","table":{"key":"id"}},"right":{"query":"middle"},`+
			`"on":[["id","id"]]},"select":{"id":"left.id"}`))
		querytest.WantRows(t, "while it waits", m.rowsOf("q"))
		if s := m.status("q"); s.CatchingUp == nil || !strings.Contains(fmt.Sprint(s.Waiting), `query "w" to catch up`) {
			t.Errorf("the reader has %+v", s)
		}
		close(slow.goOn)
		querytest.WantRows(t, "results", m.rowsOf("q"), `{"id":2}`)
		m.stop()
	})
}

// slowReads holds back the reads of a topic.
type slowReads struct {
	*fakebus.Bus
	topic string
	goOn  chan struct{}
}

func (b *slowReads) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if topic == b.topic {
		<-b.goOn
	}
	return b.Bus.Read(topic, p, from, maxBytes, buf)
}
