package groups

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
)

// TestTwoCallsOfOneMember: of two calls that wait under the same name, only one is given records. The other one does
// not make the group forget them either, and a call that begins later gets them again.
func TestTwoCallsOfOneMember(t *testing.T) {
	t.Parallel()
	node := &fakeLetters{Bus: fakebus.New()}
	topic, err := node.CreateTopic(t.Context(), "t", 1)
	if err != nil {
		t.Fatal(err)
	}
	g := New(node, func(uint64) error { return nil })
	if err := g.enter(t.Context(), 3, &Member{Topic: topic, Group: "g", Name: "a", Timeout: time.Hour}, nil, true); err != nil {
		t.Fatal(err)
	}
	records := map[int32]log.Offset{0: 1}
	for i, call := range []struct {
		waiting bool
		given   map[int32]log.Offset
		want    error
	}{
		{false, nil, nil}, {false, nil, nil}, {true, nil, nil}, {true, records, nil},
		{true, records, ErrOvertaken}, {true, nil, ErrOvertaken}, {false, records, nil},
	} {
		m := Member{Topic: topic, Group: "g", Name: "a", Timeout: time.Hour, Waiting: call.waiting}
		if _, err := g.Give(t.Context(), &m, &Assignment{home: 3}, call.given); !errors.Is(err, call.want) {
			t.Errorf("call %d: %v", i, err)
		}
	}
}

func TestGiveAdmitsNoMember(t *testing.T) {
	t.Parallel()
	g := New(&fakeLetters{Bus: fakebus.New()}, func(uint64) error { return nil })
	m := Member{Group: "g", Name: "left", Timeout: time.Hour}
	if current, err := g.Give(t.Context(), &m, &Assignment{home: 3}, nil); current || err != nil {
		t.Errorf("got %t, %v", current, err)
	}
	if _, _, known, err := g.present(3, m.presence()); known || err != nil {
		t.Errorf("is a member: %t, %v", known, err)
	}
}

// TestOnlyRecentPresencesNeedNoRenewal also checks that a call which has kept committed records in its presence is not
// overtaken by them.
func TestOnlyRecentPresencesNeedNoRenewal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := &committedNode{fakeLetters: fakeLetters{Bus: fakebus.New()}}
		g := New(node, func(uint64) error { return nil })
		m := Member{Group: "g", Name: "a", Timeout: 16 * time.Second}
		if err := g.enter(t.Context(), 3, &m, map[int32]log.Offset{0: 1}, true); err != nil {
			t.Fatal(err)
		}
		for i, wantWrite := range []bool{false, false, true, false} {
			time.Sleep(400 * time.Millisecond)
			before, _ := node.Doc(3, m.presence())
			_, err := g.Give(t.Context(), &m, &Assignment{home: 3}, nil)
			if after, _ := node.Doc(3, m.presence()); err != nil || after.Version != before.Version != wantWrite {
				t.Errorf("call %d: versions %d and %d, %v", i, before.Version, after.Version, err)
			}
			m.Waiting = true
		}
	})
}

// committedNode has committed offset 0 in all partitions, and its documents have an expiry.
type committedNode struct{ fakeLetters }

func (*committedNode) Committed(bus.GroupOffset) (log.Offset, bool, error) { return 0, true, nil }

func (n *committedNode) Doc(shard uint64, key string) (bus.Doc, error) {
	d, err := n.Bus.Doc(shard, key)
	d.ExpiresMs = d.UpdatedMs + d.TTLMs // as in a cluster
	return d, err
}
