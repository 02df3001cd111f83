package store_test

import (
	"fmt"
	"maps"
	"testing"

	"leat/internal/testenv"
	"leat/queries/source/store"
)

func (s scene) counts(w *store.Writer) map[string]int {
	s.Helper()
	s.check(w.Commit(0, 0))
	s.check(w.Flush())
	counts := map[string]int{}
	for _, row := range s.rows("shop.a") {
		counts[row]++
	}
	return counts
}

func TestAddAndRemoveAgreeWithCounts(t *testing.T) {
	t.Parallel()
	s, random := newScene(t), testenv.Rand(t)
	w, a, b := s.open()
	want := map[string]int{}
	for step := range 4000 {
		row := fmt.Sprint(random.IntN(20))
		switch n := random.IntN(1000); {
		case n < 500:
			want[row]++
			a.Add(nil, []byte(row))
			b.Add(nil, []byte(row))
		case n < 985:
			found, err := a.Remove(nil, store.DigestOf([]byte(row)), step)
			s.check(err)
			if found != (want[row] > 0) {
				t.Fatalf("step %d: found is %v for %d rows", step, found, want[row])
			}
			if want[row]--; want[row] <= 0 {
				delete(want, row)
			}
		case n < 987:
			s.check(a.DeleteBefore(a.Next(), nil, step))
			clear(want)
		case n < 995: // it brings the index up to date
			s.check(a.DeleteBefore(1, nil, step))
			want = s.counts(w)
		default:
			if got := s.counts(w); !maps.Equal(got, want) {
				t.Fatalf("step %d: the topic has %v, want %v", step, got, want)
			}
			w.Close()
			w, a, b = s.open()
		}
	}
	if got := s.counts(w); !maps.Equal(got, want) {
		t.Fatalf("the topic has %v, want %v", got, want)
	}
}

// The index still has the first key, because compaction removes its deletion before the index is brought up to date.
func TestRemoveSkipsKeysThatCompactionHasRemoved(t *testing.T) {
	t.Parallel()
	s, row := newScene(t), []byte("{}")
	w, a, _ := s.open()
	a.Add(nil, row)
	s.check(a.DeleteBefore(a.Next(), nil, 0))
	a.Add(nil, row)
	s.counts(w)
	s.check(s.bus.CompactDeletions("shop.a", a.Next()))
	if found, err := a.Remove(nil, store.DigestOf(row), 0); !found || err != nil || len(s.counts(w)) > 0 {
		t.Fatalf("found is %v, the error %v, and the topic has %v", found, err, s.counts(w))
	}
}

// A removal that began its search at the first of the equal rows would make this take quadratic time.
func TestManyEqualRowsAreRemovedByAList(t *testing.T) {
	t.Parallel()
	const rows = 30_000
	s, row := newScene(t), []byte("{}")
	w, a, _ := s.open()
	list := w.NewDigestList()
	for range rows {
		a.Add(nil, row)
		s.check(list.Append(store.DigestOf(row)))
	}
	a.Add(nil, row)
	all, err := list.Each(func(d store.Digest) (bool, error) { return a.Remove(nil, d, 0) })
	if got := s.counts(w)["{}"]; !all || err != nil || got != 1 {
		t.Fatalf("all is %v, the error %v, and %d rows are left", all, err, got)
	}
}
