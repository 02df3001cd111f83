package queries

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"leat/connectors"
	"leat/internal/fault"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
)

// laggingBus applies a pending write only at the next barrier, like a lagging follower.
type laggingBus struct {
	*fakebus.Bus
	pending atomic.Pointer[func()]
}

func (b *laggingBus) Barrier(context.Context, uint64, ...string) error {
	if apply := b.pending.Swap(nil); apply != nil {
		(*apply)()
	}
	return nil
}

// TestSpecAtLaggingNode: a spec is compiled after the node has applied what was acknowledged before the call.
func TestSpecAtLaggingNode(t *testing.T) {
	t.Parallel()
	const text = `{"name":"q","source":{"topic":"in"},"filter":"v > 1"}`
	for name, call := range map[string]func(changes, context.Context, []byte) (string, spec.Warnings, bool, error){
		"create": changes.Create, "edit": changes.Edit, "rebuild": changes.Rebuild,
	} {
		b := &laggingBus{Bus: querytest.Bus(t, nil)}
		m := manage.NewManager(manage.ManagerConfig{Topics: b, Docs: b, SinkKinds: connectors.SinkKinds(), Clock: querytest.Clock{}})
		if name != "create" {
			if _, _, _, err := m.Changes.Create(t.Context(), []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		b.pending.Store(new(func() { _ = b.DeleteTopic(t.Context(), "in") }))
		_, _, _, err := call(changes{m.Changes}, t.Context(), []byte(strings.Replace(text, "1", "2", 1)))
		if f := fault.As(err); f == nil || f.Detail["problems"] == nil {
			t.Errorf("%s of a query whose topic has been deleted: %v", name, err)
		}
	}
}
