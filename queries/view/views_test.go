package view

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/fakebus"
	"leat/queries/output"
)

// groupedLog writes rows of random groups and windows into a result log, numbered from
// first on, and returns for each row its group and the start of its window.
func groupedLog(t *testing.T, b *fakebus.Bus, r *rand.Rand, first, rows, groups int) (of []int, starts []int64) {
	t.Helper()
	topic := output.Results.Topic("v")
	if _, ok := b.Topic(topic); !ok {
		if _, err := b.CreateInternal(t.Context(), topic, fakebus.DataShard); err != nil {
			t.Fatal(err)
		}
	}
	var block blockOf
	for i := range rows {
		of = append(of, r.IntN(groups))
		starts = append(starts, int64(i/100*10+r.IntN(3)*10)) // forwards on the whole
		key := append(output.AppendRoute(nil, -1), codecs.AppendKey(nil, codecs.IntValue(starts[i]))...)
		block.Add(codecs.AppendKey(key, codecs.IntValue(int64(of[i]))), fmt.Appendf(nil, `{"row":%d}`, first+i))
	}
	block.commit(t, b, topic)
	return of, starts
}

// TestViewFindsTheLastRow holds the index against a search by eye, also where it has
// forgotten most of what it read, and where groups share a hash.
func TestViewFindsTheLastRow(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	const groups = 300
	b := fakebus.New()
	of, starts := groupedLog(t, b, r, 0, 10_000, groups)
	view := func() *queryView { return newQueryView(b, b, fakebus.DataShard, "v") }
	index, small, clash := view(), view(), view()
	small.results.most = 20
	exact := clash.results.hash
	clash.results.hash = func(group []byte) uint64 { return exact(group) % 7 }
	for range 400 {
		if r.IntN(50) == 0 {
			more, at := groupedLog(t, b, r, len(of), r.IntN(300), groups)
			of, starts = append(of, more...), append(starts, at...)
		}
		group, start := r.IntN(groups+10), (*int64)(nil)
		if r.IntN(2) == 0 {
			start = new(int64)
			*start = int64(r.IntN(len(starts)/100+4) * 10)
		}
		want := -1
		for i := range of {
			if of[i] == group && (start == nil || starts[i] == *start) {
				want = i
			}
		}
		key := codecs.AppendKey(nil, codecs.IntValue(int64(group)))
		for i, v := range []*queryView{index, small, clash} {
			row, found, err := v.find(t.Context(), [][]byte{key}, start)
			if err != nil {
				t.Fatal(err)
			}
			if found != (want >= 0) || found && string(row) != fmt.Sprintf(`{"row":%d}`, want) {
				t.Fatalf("index %d, group %d, window %v: got %s, want row %d", i, group, start, row, want)
			}
		}
	}
	if len(small.results.latest) > small.results.most || small.results.floor == 0 {
		t.Errorf("the small index holds %d groups, from offset %d", len(small.results.latest), small.results.floor)
	}
}

// TestViewEndsWithItsCaller: what was read is kept for the next one.
func TestViewEndsWithItsCaller(t *testing.T) {
	t.Parallel()
	b := fakebus.New()
	groupedLog(t, b, rand.New(rand.NewPCG(1, 1)), 0, 10, 2)
	v := newQueryView(b, b, fakebus.DataShard, "v")
	over, cancel := context.WithCancel(t.Context())
	cancel()
	key := codecs.AppendKey(nil, codecs.IntValue(1))
	if _, _, err := v.find(over, [][]byte{key}, nil); fault.As(err) == nil || fault.As(err).Code != "view_behind" {
		t.Errorf("got %v", err)
	}
	if _, found, err := v.find(t.Context(), [][]byte{key}, nil); err != nil || !found {
		t.Errorf("found %v, %v", found, err)
	}
}

// FuzzViewKeys: in quotes a text is that string and nothing else; without them it also
// is, unless it is a string in quotes.
func FuzzViewKeys(f *testing.F) {
	for _, seed := range []string{"", "JFK", "5", "-0.0", "1e400", "null", `"a"`, `{"a":[1]}`, " true ", "\xff", `"\ud800"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := groupKeys([]string{text})
		if err != nil || len(keys) < 1 || len(keys) > 2 {
			t.Fatalf("%q: %d keys, %v", text, len(keys), err)
		}
		for _, key := range keys {
			if _, rest, err := codecs.DecodeKey(key); err != nil || len(rest) != 0 {
				t.Fatalf("%q: key %x: %v", text, key, err)
			}
		}
		quoted := codecs.AppendJSONString(nil, text)
		if !utf8.ValidString(text) {
			return
		}
		exact, err := groupKeys([]string{string(quoted)})
		if want := codecs.AppendKey(nil, codecs.StringValue(text)); err != nil || len(exact) != 1 || !bytes.Equal(exact[0], want) {
			t.Fatalf("%q in quotes: %x, %v", text, exact, err)
		} else if !bytes.Equal(keys[len(keys)-1], want) && !strings.Contains(text, `"`) {
			t.Fatalf("%q is not found as a string", text)
		}
	})
}

// TestViewsAreFew: the index of the query that was looked at longest ago goes first.
func TestViewsAreFew(t *testing.T) {
	t.Parallel()
	b := fakebus.New()
	v := New(b, b, nil, 0)
	first := v.of(fakebus.DataShard, "0")
	for i := range maxViews {
		if v.of(fakebus.DataShard, "0") != first {
			t.Fatal("the index in use was dropped")
		}
		v.of(fakebus.DataShard, fmt.Sprint(i+1))
	}
	if len(v.list) != maxViews || v.of(fakebus.DataShard, "0") != first {
		t.Errorf("%d indexes", len(v.list))
	}
	for i := range maxViews {
		v.of(fakebus.DataShard, fmt.Sprint(i+1))
	}
	if v.of(fakebus.DataShard, "0") == first {
		t.Error("an index is never dropped")
	}
}

// blockOf is a block that a test commits by itself.
type blockOf struct{ log.Block }

func (l *blockOf) commit(t testing.TB, b *fakebus.Bus, topic string) {
	t.Helper()
	if l.Count == 0 {
		return
	}
	_, err := b.Transact(t.Context(), bus.Txn{Shard: fakebus.DataShard, Appends: []bus.Append{{Topic: topic, Block: l.Block}}})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTooManyAmbiguousKeys(t *testing.T) {
	t.Parallel()
	if _, err := groupKeys(slices.Repeat([]string{"1"}, maxAmbiguousKeys+1)); fault.KindOf(err) != fault.Invalid {
		t.Errorf("got %v", err)
	}
}
