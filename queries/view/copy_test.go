package view

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/fakebus"
	"leat/queries/latest"
	"leat/queries/output"
)

// trimmedView is the view of a grouped query whose results are trimmed, and all that its
// result log has ever held.
type trimmedView struct {
	*testing.T
	bus   *fakebus.Bus
	views *Views
	query *catalogue.Query
	rows  []viewedRow
	now   int64 // watermark
}

type viewedRow struct {
	group int
	start int64
	gone  bool
}

const viewedWindow = 10

func newTrimmedView(t *testing.T, body string) *trimmedView {
	t.Helper()
	b := fakebus.New()
	if _, err := b.CreateInternal(t.Context(), output.Results.Topic("1"), fakebus.DataShard); err != nil {
		t.Fatal(err)
	}
	q := catalogue.Parse(catalogue.Entry{Name: "q", Version: catalogue.Version{ID: "1", Shard: fakebus.DataShard, Spec: []byte(body)}})
	if q.Unreadable != nil {
		t.Fatal(q.Unreadable)
	}
	return &trimmedView{T: t, bus: b, views: New(b, b, nil, 0), query: q}
}

// write adds rows of random groups and windows; only rows of open windows are withdrawn.
func (v *trimmedView) write(r *rand.Rand, rows, groups int) {
	v.Helper()
	var block blockOf
	for range rows {
		row := viewedRow{group: r.IntN(groups), start: v.now/viewedWindow*viewedWindow + int64(r.IntN(3))*viewedWindow}
		row.gone = v.query.Parsed.Withdraws() && r.IntN(3) == 0
		key := []byte{0}
		if row.gone {
			key = append(key, operators.WithdrawnKey)
		}
		key = codecs.AppendKey(key, codecs.IntValue(row.start))
		key = codecs.AppendKey(key, codecs.IntValue(int64(row.group)))
		block.Add(key, fmt.Appendf(nil, `{"row":%d}`, len(v.rows)))
		v.rows = append(v.rows, row)
	}
	block.commit(v, v.bus, output.Results.Topic("1"))
	v.now += int64(r.IntN(8))
	saved := engine.Checkpoint{Advanced: &v.now}
	value, err := json.Marshal(saved)
	if err != nil {
		v.Fatal(err)
	}
	if _, err := v.bus.Transact(v.Context(), bus.Txn{Shard: fakebus.DataShard, Puts: []bus.Doc{{Key: engine.CheckpointKey("1"), Value: value}}}); err != nil {
		v.Fatal(err)
	}
}

// latest is the row that a view has to answer, of a window or of any, -1 for none.
func (v *trimmedView) latest(group int, window *int64) int {
	gone := map[int64]bool{}
	for i := len(v.rows) - 1; i >= 0; i-- {
		switch row := v.rows[i]; {
		case row.group != group || gone[row.start] || window != nil && row.start != *window:
		case row.gone:
			gone[row.start] = true
		default:
			return i
		}
	}
	return -1
}

// TestViewOfTrimmedResults: whatever has been trimmed, and however often, a view answers the
// latest row of every group that is not withdrawn, from an index that has seen the rows and
// from a new one, also where the groups do not fit into the memory of a trim.
func TestViewOfTrimmedResults(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for _, spec := range []string{
		`{"name":"q","source":{"topic":"in"},"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"}}`,
		`{"name":"q","source":{"topic":"in"},"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"},"having":"n > 1","emit":"changes"}`,
	} {
		const groups = 60
		v := newTrimmedView(t, spec)
		view := newQueryView(v.bus, v.bus, fakebus.DataShard, "1")
		for range 120 {
			v.write(r, 1+r.IntN(100), groups)
			p, err := v.bus.Partition(output.Results.Topic("1"), 0)
			if err != nil {
				t.Fatal(err)
			}
			before := p.First + log.Offset(r.IntN(int(p.Next-p.First)+1))
			if r.IntN(3) > 0 && before > p.First {
				if err := Trim(t.Context(), v.bus, v.bus, v.query, p, before, TrimOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			if r.IntN(4) == 0 {
				view = newQueryView(v.bus, v.bus, fakebus.DataShard, "1")
			}
			if r.IntN(8) == 0 {
				v.views = New(v.bus, v.bus, nil, 0)
				v.views.most, v.views.many = int64(1000<<r.IntN(10)), log.Offset(r.IntN(200))
			}
			v.wantInOrder(groups, 1+r.IntN(groups), nil)
			if last := v.rows[len(v.rows)-1].start; v.latestKept(last) {
				v.wantInOrder(groups, 1+r.IntN(groups), &last)
			}
			for group := range groups {
				want := v.latest(group, nil)
				row, found, err := view.find(t.Context(), [][]byte{codecs.AppendKey(nil, codecs.IntValue(int64(group)))}, nil)
				if err != nil {
					t.Fatal(err)
				}
				if found != (want >= 0) || found && string(row) != fmt.Sprintf(`{"row":%d}`, want) {
					t.Fatalf("%s: group %d: got %s, want row %d", spec, group, row, want)
				}
			}
		}
		p, err := v.bus.Partition(output.View.Topic("1"), 0)
		if err != nil || firstOffset(v.bus, output.Results.Topic("1")) == 0 || p.Next-p.First > 6*groups {
			t.Errorf("%s: the copy of %d groups has the rows from %d to %d, %v", spec, groups, p.First, p.Next, err)
		}
	}
}

// latestKept reports whether the result log has all rows of a window, so that its view is that of all that were written.
func (v *trimmedView) latestKept(window int64) bool {
	first := slices.IndexFunc(v.rows, func(row viewedRow) bool { return row.start == window })
	return log.Offset(first) >= firstOffset(v.bus, output.Results.Topic("1"))
}

// wantInOrder reads the latest rows of all groups in pages, the newest first.
func (v *trimmedView) wantInOrder(groups, limit int, window *int64) {
	v.Helper()
	var want, got []int
	for group := range groups {
		if at := v.latest(group, window); at >= 0 {
			want = append(want, at)
		}
	}
	slices.Sort(want)
	slices.Reverse(want)
	by := codecs.NewPath(codecs.Step{Member: "row"})
	options := latest.Options{By: &by, Descending: true, Windows: v.query.Parsed.Withdraws() && window == nil, Window: window, MinRows: limit + 1}
	for after := (latest.Place{}); ; {
		page, err := v.views.page(v.Context(), v.query, options, after, limit)
		if err != nil {
			v.Fatal(err)
		}
		for _, text := range page.Rows {
			var row struct{ Row int }
			if err := json.Unmarshal(text, &row); err != nil {
				v.Fatal(err)
			}
			got = append(got, row.Row)
		}
		if page.Next == "" {
			break
		}
		if after, err = latest.ParsePlace(page.Next); err != nil {
			v.Fatal(err)
		}
	}
	if !slices.Equal(got, want) {
		v.Fatalf("in pages of %d rows: got %v, want %v", limit, got, want)
	}
}

// TestCollectorInParts: what is found does not depend on how many groups fit at once.
func TestCollectorInParts(t *testing.T) {
	t.Parallel()
	v := newTrimmedView(t, `{"name":"q","source":{"topic":"in"},"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"}}`)
	const groups = 500
	v.write(testenv.Rand(t), 5000, groups)
	c := newCollector(v.bus, output.Results.Range("1", 0, 5000))
	c.bytes = 8 << 10
	found, writes := map[string]bool{}, 0
	err := c.collect(t.Context(), func(_ context.Context, rows log.Block) error {
		writes++
		cursor := rows.Records(0, 0)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			_, group, _ := output.GroupOf(r.Key)
			if found[string(group)] {
				t.Errorf("there are two rows of a group, one is %s", r.Value)
			}
			found[string(group)] = true
		}
		return cursor.Err()
	})
	want := map[int]bool{}
	for _, row := range v.rows {
		want[row.group] = true
	}
	if err != nil || len(found) != len(want) || writes < 8 {
		t.Errorf("%d of %d groups in %d parts, %v", len(found), len(want), writes, err)
	}
}

// firstOffset returns the first offset of a log; 0 if it does not exist yet.
func firstOffset(topics engine.Topics, topic string) log.Offset {
	p, err := topics.Partition(topic, 0)
	if err != nil {
		return 0
	}
	return p.First
}
