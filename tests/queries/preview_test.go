package queries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/manage/preview"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// maxPreviewFailures is how many late rows a preview returns, and how many dead letters.
const maxPreviewFailures = 20

func previewManager(b *fakebus.Bus) *manage.Manager {
	known := formats.New(formatstest.New())
	return manage.NewManager(manage.ManagerConfig{Topics: b, Docs: b, SinkKinds: connectors.SinkKinds(), Clock: querytest.Clock{}, Owner: "one", Formats: known})
}

// TestPreview: a preview gives the rows of a bounded run over the last records, and stores nothing.
func TestPreview(t *testing.T) {
	t.Parallel()
	rows := []string{`{"t":1,"k":"a"}`, `broken`, `{"t":2,"k":"a"}`, `{"t":12,"k":"b"}`}
	b := querytest.Bus(t, rows)
	m := previewManager(b)
	for _, c := range []struct {
		records, limit int
		want           []string
		in             int64
	}{
		{100, 10, []string{`{"k":"a","n":2,"window_start":0,"window_end":10}`, `{"k":"b","n":1,"window_start":10,"window_end":20}`}, 4},
		{100, 1, []string{`{"k":"a","n":2,"window_start":0,"window_end":10}`}, 4},
		{2, 10, []string{`{"k":"a","n":1,"window_start":0,"window_end":10}`, `{"k":"b","n":1,"window_start":10,"window_end":20}`}, 2},
		{0, 10, nil, 0},
	} {
		p, err := m.Previews.Preview(t.Context(), []byte(strings.Replace(liveSpec, `"event_time"`, `"start":"latest","event_time"`, 1)), c.records, c.limit)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, fmt.Sprint(c), p.Rows, c.want...)
		if p.Truncated || p.Counts.In != c.in {
			t.Errorf("%v: %+v", c, p)
		}
	}
	if names := b.TopicNames(); !slices.Equal(names, []string{"in"}) {
		t.Errorf("topics are left: %v", names)
	}
	if docs := append(b.Stored(bus.MetaShard, ""), b.Stored(fakebus.DataShard, "")...); len(docs) != 0 {
		t.Errorf("documents are left: %v", docs)
	}
	_, err := m.Previews.Preview(t.Context(), []byte(`{"name":"q","source":{"topic":"no"}}`), 1, 1)
	if fault.KindOf(err) != fault.NotFound {
		t.Errorf("no such topic: %v", err)
	}
}

// TestPreviewReportsSkippedRecords: a preview names each source of which it has skipped records, and says if it has
// left out rows.
func TestPreviewReportsSkippedRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"id":1}`, `{"id":2}`, `{"id":3}`}, []string{`{"id":4}`, `{"id":5}`, `{"id":6}`})
		if err := errors.Join(b.CreateTopic("small", 1), b.Append("small", 0, []byte(`{"id":6}`))); err != nil {
			t.Fatal(err)
		}
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(`{"name":"w","source":{"topic":"in"}}`)
		synctest.Wait()
		const (
			large, small = `{"topic":"in","table":{"key":"id"}}`, `{"topic":"small","table":{"key":"id"}}`
			skipped      = `records of topic "in" and has skipped up to `
		)
		for _, c := range []struct {
			members        string
			records, limit int
			gap            string
		}{
			{`"source":` + large, 6, 6, ""},
			{`"source":` + large, 6, 5, "the first 5 of 6 rows"},
			{`"source":` + large, 5, 9, skipped + "1 "},
			{`"source":{"topic":"in"}`, 2, 9, skipped + "4 "},
			{`"source":[{"topic":"small"},{"topic":"in"}]`, 8, 9, skipped + "2 "},
			{`"join":{"left":` + small + `,"right":` + large + `,"on":[["id","id"]]}`, 12, 9, ""},
			{`"join":{"left":` + small + `,"right":` + large + `,"on":[["id","id"]]}`, 8, 9, skipped + "2 "},
			{`"join":{"left":` + large + `,"right":` + large + `,"on":[["id","id"]]}`, 8, 9, skipped + "2 "},
			{`"with":{"s":{"source":` + large + `}},"source":{"query":"s"}`, 4, 9, skipped + "2 "},
			{`"source":{"query":"w"}`, 6, 9, ""},
			{`"source":{"query":"w"}`, 4, 9, `results of query "w" and has skipped up to 2 `},
		} {
			p, err := m.Previews.Preview(t.Context(), []byte(`{"name":"q",`+c.members+"}"), c.records, c.limit)
			if err != nil || len(p.Gaps) != min(1, len(c.gap)) || !strings.Contains(strings.Join(p.Gaps, ""), c.gap) {
				t.Errorf("%s over %d records: got %q, %v, want %q", c.members, c.records, p.Gaps, err, c.gap)
			}
		}
	})
}

// TestPreviewLarge: over several epochs the answer is the same as of a real run.
func TestPreviewLarge(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 9000 {
		rows = append(rows, fmt.Sprintf(`{"t":%d,"k":"k%d","pad":%q}`, i, i%7, strings.Repeat("x", 300)))
	}
	b := querytest.Bus(t, rows[:5000], rows[5000:])
	for _, spec := range []string{countSpec, `{"name":"q","source":{"topic":"in","until":"end"}}`} {
		p, err := previewManager(b).Previews.Preview(t.Context(), []byte(spec), preview.MaxRecords, preview.MaxRecords)
		if err != nil {
			t.Fatal(err)
		}
		want := runBounded(t, b, spec, engine.Options{FixedEpochs: true})
		want.Results = want.Results[:min(len(want.Results), max(len(p.Rows), 1000))]
		if p.Counts != want.Rows || !slices.EqualFunc(p.Rows, want.Results, func(a, b json.RawMessage) bool { return string(a) == string(b) }) {
			t.Errorf("%d rows, counts %+v; want %d rows, counts %+v", len(p.Rows), p.Counts, len(want.Results), want.Rows)
		}
		for _, name := range output.Topics("q1") {
			if err := b.DeleteTopic(t.Context(), name); err != nil {
				t.Fatal(err)
			}
		}
		if err := deleteCheckpoint(b, "q1"); err != nil {
			t.Fatal(err)
		}
	}
}

func deleteCheckpoint(b *fakebus.Bus, id string) error {
	_, err := b.Transact(context.Background(), bus.Txn{Shard: fakebus.DataShard, Deletes: []string{checkpoint.Key(id)}})
	return err
}

// endedContext counts as cancelled from the second check on.
type endedContext struct {
	context.Context
	looks *atomic.Int32
}

func (c endedContext) Err() error {
	if c.looks.Add(1) > 6 {
		return context.DeadlineExceeded
	}
	return nil
}

func TestPreviewStopsAtItsDeadline(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"a":1}`}, []string{`{"a":1}`}, []string{`{"a":1}`}, []string{`{"a":1}`}, []string{`{"a":1}`}, []string{`{"a":1}`})
	var looks atomic.Int32
	p, err := previewManager(b).Previews.Preview(endedContext{t.Context(), &looks}, []byte(`{"name":"q","source":{"topic":"in"}}`), 100, 100)
	if err != nil || !p.Truncated {
		t.Errorf("%+v, %v", p, err)
	}
}

// TestPreviewLooksUp: a preview reads the namespaces for lookups, and reports an error if there are none.
func TestPreviewLooksUp(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"o":"JFK"}`, `{"o":"x"}`})
	airports := &fakebus.Values{}
	airports.Put("airports", "JFK", `{"name":"Kennedy"}`)
	spec := []byte(`{"name":"q","source":{"topic":"in"},"lookup":{"kv":"airports","key":"o","as":"a","type":"left"},"select":{"n":"a.name"}}`)
	m := manage.NewManager(manage.ManagerConfig{Topics: b, Docs: b, SinkKinds: connectors.SinkKinds(), Values: airports, Clock: querytest.Clock{}, Owner: "one"})
	p, err := m.Previews.Preview(t.Context(), spec, 10, 10)
	if err != nil {
		t.Fatal(err)
	}
	querytest.WantRows(t, "rows", p.Rows, `{"n":"Kennedy"}`, `{"n":null}`)
	if _, err := previewManager(b).Previews.Preview(t.Context(), spec, 10, 10); fault.KindOf(err) != fault.Unprocessable {
		t.Errorf("without namespaces: %v", err)
	}
}

// A preview also returns its late rows and dead letters.
func TestPreviewShowsFailures(t *testing.T) {
	t.Parallel()
	rows := make([]string, 30)
	for i := range rows {
		rows[i] = "broken"
	}
	m := previewManager(querytest.Bus(t, append(rows, `{"t":20,"k":"a"}`, `{"t":1,"k":"late"}`)))
	p, err := m.Previews.Preview(t.Context(), []byte(liveSpec), 100, 10)
	if err != nil || len(p.DeadLetters) != maxPreviewFailures || len(p.Late) != 1 {
		t.Errorf("%d dead letters, %d late rows: %v", len(p.DeadLetters), len(p.Late), err)
	}
}
