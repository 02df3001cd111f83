package store_test

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/querytest/fakebus"
	"leat/queries/source/store"
)

const shard = 2

type scene struct {
	*testing.T
	bus  *fakebus.Bus
	pool *memory.Pool
}

func newScene(t *testing.T) scene {
	s := scene{t, fakebus.New(), memory.NewBudget(1 << 30).Pool(memory.QueryBuffers)}
	t.Cleanup(func() {
		if left := s.pool.Used(); left != 0 {
			t.Errorf("%d bytes are left in the pool after all writers are closed", left)
		}
	})
	s.check(s.bus.CreateTopicIn(shard, "shop.a", 1))
	s.check(s.bus.CreateTopicIn(shard, "shop.b", 1))
	return s
}

func (s scene) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// open returns a writer whose tables are both in state Following.
func (s scene) open() (w *store.Writer, a, b *store.TableWriter) {
	s.Helper()
	w, err := store.Open(s.Context(), store.Config{
		Source: "shop", Shard: shard, Tables: []string{"shop.a", "shop.b"}, Topics: s.bus, Docs: s.bus, Memory: s.pool,
		Folder: localstore.NewFolder(localstore.Config{MemoryBytes: 8 << 20}), Logger: slog.New(slog.DiscardHandler),
	})
	s.check(err)
	s.Cleanup(w.Close)
	for _, t := range w.Tables() {
		t.Describe(store.Table{State: store.Following})
	}
	return w, w.Tables()[0], w.Tables()[1]
}

func (s scene) wantCut(w *store.Writer, want string) {
	s.Helper()
	s.check(w.Flush())
	cut, err := store.LoadCut(s.bus, shard, "shop")
	s.check(err)
	a, _ := s.bus.Topic("shop.a")
	b, _ := s.bus.Topic("shop.b")
	got := strings.ReplaceAll(fmt.Sprint(cut.Topics[a.ID], cut.Topics[b.ID], cut.ClockMs), " [] 0", "")
	if got != want {
		s.Fatalf("the cut is %s, want %s", got, want)
	}
}

func (s scene) rows(topic string) map[string]string {
	s.Helper()
	p, err := s.bus.Partition(topic, 0)
	s.check(err)
	rows := map[string]string{}
	for from := log.Offset(0); from < p.Next; {
		frames, err := s.bus.Read(topic, 0, from, 1<<20, nil)
		s.check(err)
		records := frames.Records(from)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			rows[string(r.Key)] = string(r.Value)
			if len(r.Value) == 0 {
				delete(rows, string(r.Key))
			}
		}
		from = frames.Next()
	}
	return rows
}

func TestTheCutMovesOnlyWithWholeTransactions(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	w, a, _ := s.open()
	a.Put(nil, []byte("1"), []byte("{}"))
	s.check(w.Commit(1, 100))
	s.wantCut(w, "{1 true} {0 true} 100")

	a.Put(nil, []byte("2"), []byte("{}"))
	s.check(w.Mark(2))
	s.wantCut(w, "{1 true} {0 true} 100")

	w, a, b := s.open() // in the middle of a transaction
	if got := string(w.Restored()); got != "2" {
		t.Fatalf("the position is %s", got)
	}
	b.Put(nil, []byte("1"), []byte("{}"))
	s.check(w.Commit(3, 90))
	s.wantCut(w, "{2 true} {1 true} 100")

	a.Describe(store.Table{State: store.Copying})
	a.Put(nil, []byte("3"), []byte("{}"))
	b.Put(nil, []byte("2"), []byte("{}"))
	s.check(w.Commit(4, 200))
	s.wantCut(w, "{2 false} {2 true} 200")

	a.Describe(store.Table{State: store.Following})
	s.check(w.Mark(5))
	s.wantCut(w, "{2 false} {2 true} 200")
	s.check(w.Commit(6, 0))
	s.wantCut(w, "{3 true} {2 true} 200")
	if w.Stored() != 6 {
		t.Fatalf("the stored position is %v", w.Stored())
	}
}

func TestMarkedRowsCountAsMemory(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	w, a, _ := s.open()
	const size = 100_000
	a.Put(nil, []byte("1"), fmt.Appendf(nil, `{"s":"%0*d"}`, size, 0))
	s.check(w.Commit(1, 0))
	marked := s.pool.Used()
	s.check(w.Flush())
	s.check(w.Commit(2, 0))
	if stored := s.pool.Used(); marked-stored < size {
		t.Errorf("the pool has %d bytes with a marked row, and %d once that is stored", marked, stored)
	}
}

func TestALaterWriterFencesAnEarlierOne(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	stale, a, _ := s.open()
	s.open()
	a.Put(nil, []byte("1"), []byte("{}"))
	s.check(stale.Commit(1, 0))
	if err := stale.Flush(); !bus.IsFenced(err) || stale.Stored() != nil || len(s.rows("shop.a")) != 0 {
		t.Fatalf("error %v, position %v, rows %v", err, stale.Stored(), s.rows("shop.a"))
	}
}

// The rows are large enough to overflow the memory for recent records several times.
func TestPreviousAndDeleteBeforeAgreeWithAMap(t *testing.T) {
	t.Parallel()
	s, random := newScene(t), rand.New(rand.NewPCG(1, 1))
	w, a, b := s.open()
	want, written := map[string]string{}, map[string]log.Offset{}
	for step := range 6000 {
		key := fmt.Sprint(random.IntN(300))
		switch n := random.IntN(1000); {
		case n < 500:
			want[key], written[key] = fmt.Sprint(step, strings.Repeat(" ", 12000)), a.Next()
			a.Put(nil, []byte(key), []byte(want[key]))
			b.Put(nil, []byte(key), []byte("other"))
		case n < 550:
			delete(want, key)
			a.Put(nil, []byte(key), nil)
		case n < 650:
			s.check(w.Mark(step))
		case n < 652 && step > 4000:
			before := a.Next() - 100
			s.check(a.DeleteBefore(before, nil, step))
			maps.DeleteFunc(want, func(key, _ string) bool { return written[key] < before })
		case n < 654 && step > 4000:
			s.check(w.Commit(step, 0))
			s.check(w.Flush())
			w, a, b = s.open()
		default:
			p, err := a.Previous([]byte(key))
			s.check(err)
			if string(p.Row) != want[key] || len(p.Row) > 0 && p.Offset != written[key] {
				t.Fatalf("step %d: key %s has %.8q at %d, want %.8q at %d", step, key, p.Row, p.Offset, want[key], written[key])
			}
		}
	}
	s.check(w.Commit(0, 0))
	s.check(w.Flush())
	if got := s.rows("shop.a"); !maps.Equal(got, want) || len(s.rows("shop.b")) != 300 {
		t.Fatalf("the topics have %d and %d rows, want %d and 300", len(got), len(s.rows("shop.b")), len(want))
	}
}
