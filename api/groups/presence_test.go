package groups

import (
	"errors"
	"testing"
	"time"

	"leat/log"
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
