package state

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"

	"leat/internal/testenv"
)

// TestRestoredStateIsTheSame replays documents that are put, deleted and expire under few keys that resemble each
// other, in one go and step by step.
func TestRestoredStateIsTheSame(t *testing.T) {
	t.Parallel()
	keys := []string{"", "a", "a\x00", "a\x00\x00", "ab", "kv/users/1", "kv/users/10", "kv/users/10000001", "kv/users/10000002", "z"}
	for seed := range testenv.Seeds(t, 300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		live := New()
		var ops []byte
		do := func(op Op) {
			ops = op.Append(ops)
			op.Apply(live)
		}
		expires := rng.IntN(2) == 0
		for version := range 1 + rng.Uint64N(100) {
			key := keys[rng.IntN(len(keys))]
			switch rng.IntN(8) {
			case 0:
				if live.Doc(key).Version > 0 {
					do(Delete{Key: key, Version: live.DocVersion() + 1})
				}
			case 1:
				do(Clock{TimeMs: int64(version)})
			case 2:
				do(Clock{TimeMs: int64(version) + rng.Int64N(2)*RememberExpiredMs})
			default:
				d := Doc{Value: fmt.Append(nil, "value ", version), Version: live.DocVersion() + 1}
				if expires && rng.IntN(2) == 0 {
					d.ExpiresMs = live.LogTimeMs() + 1 + rng.Int64N(20)
				}
				do(Put{Key: key, Doc: d})
			}
		}
		restored := New()
		restored.SetReplaying(true)
		if err := restored.Replay(ops); err != nil {
			t.Fatal(err)
		}
		restored.SetReplaying(false)
		if !restored.Equal(live) || restored.DocBytes() != live.DocBytes() || restored.NextExpiryMs() != live.NextExpiryMs() {
			t.Fatalf("seed %d: the restored state differs", seed)
		}
		if got, want := restored.TakeChanges(), live.TakeChanges(); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: the changes are %v, want %v", seed, got, want)
		}
	}
}

// TestManyReplayedWrites: writes of the same keys in several runs, replayed into no documents, into fewer than there are
// writes, and into far more.
func TestManyReplayedWrites(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rng := testenv.Rand(t)
	live, restored := New(), New()
	for _, writes := range []int{30_000, 2*docRunWrites + 1000, 100} {
		var ops []byte
		for range writes {
			key, version := strconv.Itoa(rng.IntN(100_000)), live.DocVersion()+1
			var op Op = Put{Key: key, Doc: Doc{Value: []byte(key), Version: version}}
			if live.Doc(key).Version > 0 && rng.IntN(4) == 0 {
				op = Delete{Key: key, Version: version}
			}
			ops = op.Append(ops)
			op.Apply(live)
		}
		restored.SetReplaying(true)
		if err := restored.Replay(ops); err != nil {
			t.Fatal(err)
		}
		restored.SetReplaying(false)
		if !restored.Equal(live) || restored.DocBytes() != live.DocBytes() {
			t.Fatalf("after %d more writes the restored state differs", writes)
		}
	}
}

func TestNamespacesRevision(t *testing.T) {
	t.Parallel()
	s, prefix := New(), PrefixOf("users")
	if s.NamespacesRevision() == New().NamespacesRevision() {
		t.Error("a state that replaces another one has the same revision")
	}
	for _, c := range []struct {
		op      Op
		changes bool
	}{
		{Put{Key: prefix + "a", Doc: Doc{Version: 1}}, true},
		{Put{Key: prefix + "b", Doc: Doc{Version: 2, ExpiresMs: 10}}, true},
		{Put{Key: "checkpoint", Doc: Doc{Version: 3}}, false},
		{Delete{Key: prefix + "a", Version: 4}, true},
		{Clock{TimeMs: 9}, false},
		{Clock{TimeMs: 10}, true},
	} {
		before := s.NamespacesRevision()
		c.op.Apply(s)
		if changed := s.NamespacesRevision() != before; changed != c.changes {
			t.Errorf("%+v has changed the revision: %t", c.op, changed)
		}
	}
}
