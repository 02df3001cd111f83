package readscope

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// fakeNode has the shards 1 to 5. A confirmation takes a second, and that of the shard down fails after ten.
type fakeNode struct {
	revision, down uint64
	near           bool
}

var errDown = errors.New("down")

func (n fakeNode) Available() []uint64    { return []uint64{1, 2, 3, 4, 5} }
func (n fakeNode) Near() bool             { return n.near }
func (n fakeNode) Revision(uint64) uint64 { return n.revision }

func (n fakeNode) Confirm(_ context.Context, shard uint64) error {
	if shard == n.down {
		time.Sleep(10 * time.Second)
		return errDown
	}
	time.Sleep(time.Second)
	return nil
}

func (n fakeNode) Start(ctx context.Context, shard uint64, done func(error)) {
	go func() { done(n.Confirm(ctx, shard)) }()
}

func TestScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := fakeNode{down: 3}, With(t.Context(), Of(1, 2, 3))
		check := func(what string, seconds float64, want error, shards ...uint64) {
			t.Helper()
			began := time.Now()
			for _, shard := range shards {
				if err := FromContext(ctx).Confirm(ctx, n, shard); !errors.Is(err, want) {
					t.Errorf("%s: the error of shard %d is %v, want %v", what, shard, err, want)
				}
			}
			if took := time.Since(began).Seconds(); took != seconds {
				t.Errorf("%s: %v seconds, want %v", what, took, seconds)
			}
		}
		check("expected shards, beside one that is down", 1, nil, 1, 2, 1, 2)
		check("an unexpected shard", 1, nil, 4, 4)
		if used := FromContext(ctx).Used(); used != Of(1, 2, 4) {
			t.Errorf("the used shards are %b", used)
		}
		check("the shard that is down", 8, errDown, 3)
		n.down = 0
		check("the next attempt", 1, nil, 3, 3)
		n.revision++
		check("after a change of the metadata", 1, nil, 1, 2, 3)
		n.revision++
		check("after another change", 2, nil, 1, 2, 2)
		Restart(ctx)
		With(ctx, All)
		check("after a restart", 1, nil, 2)
		check("the others after a restart", 0, nil, 1, 3, 4)
		n.near, ctx = true, With(t.Context(), All)
		check("a lookup between near nodes", 3, nil, 1, 2, 3)
		check("further shards between near nodes", 1, nil, 4, 5)
		if FromContext(Without(ctx)) != nil {
			t.Error("Without has kept the scope")
		}
	})
}
