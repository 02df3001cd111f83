package groups

import (
	"slices"
	"testing"

	"leat/log/bus"
)

type behind []bus.GroupLag

func (b *behind) GroupLags(int, func(topic, group string) bool) ([]bus.GroupLag, error) {
	return *b, nil
}

// TestLags: an hour of samples is kept, and groups that are gone are forgotten.
func TestLags(t *testing.T) {
	t.Parallel()
	now := behind{{Topic: "t", Group: "a"}, {Topic: "t", Group: "b", Records: 5}}
	l := NewLags(&now)
	var want []int64
	for i := range 100 {
		now[0].Records = int64(i)
		l.sample()
		want = append(want, int64(i))
	}
	if got := l.LastHour("t", "a"); !slices.Equal(got, want[40:]) {
		t.Errorf("the lags are %v", got)
	}
	now = now[:1]
	l.sample()
	if got := l.LastHour("t", "b"); len(got) != 0 {
		t.Errorf("a deleted group has %v", got)
	}
}
