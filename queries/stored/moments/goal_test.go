package moments

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// shard is a log with one shard. It belongs to one goroutine.
type shard struct {
	bus.TopicReader
	bus.Documents
	bus.Clock

	ends map[string][]log.Offset
	docs map[string]bus.Doc
}

func (s *shard) Topic(name string) (bus.Topic, bool) {
	ends, exists := s.ends[name]
	return bus.Topic{Name: name, ID: 7, Partitions: int32(len(ends)), Owned: name == "shop.orders"}, exists
}

func (s *shard) Partition(topic string, p int32) (at bus.Partition, _ error) {
	if s.ends[topic] == nil {
		return at, fault.New(fault.NotFound, "unknown_topic", "there is no topic %q", topic)
	}
	at.Shard, at.Next = 2, s.ends[topic][p]
	return at, nil
}

func (s *shard) Doc(_ uint64, key string) (bus.Doc, error) { return s.docs[key], nil }
func (*shard) DocsChanged(uint64) <-chan struct{}          { return nil }
func (*shard) Now() time.Time                              { return time.Now() }

func (s *shard) put(key, value string) {
	s.docs[key] = bus.Doc{Key: key, Value: []byte(value), Version: s.docs[key].Version + 1}
}

func TestBacklogHasTheEndsOfNewest(t *testing.T) {
	t.Parallel()
	s := &shard{docs: map[string]bus.Doc{}, ends: map[string][]log.Offset{
		"clicks": {3, 4}, "shop.orders": {9}, "$results/rounds": {20}, "$results/epochs": {30}, "$results/new": {0},
	}}
	s.put(bus.CutKey("shop"), `{"topics":{"7":{"end":8,"whole":true}}}`)
	s.put(checkpoint.Key("rounds"), `{"whole":15}`)
	s.put(checkpoint.Key("epochs"), `{}`)
	f := &Finder{Topics: s, Docs: s}
	for topic, want := range map[string][]log.Offset{
		"clicks": {3, 4}, "shop.orders": {8}, "$results/rounds": {15}, "$results/epochs": {30},
		"$results/new": nil, "$results/deleted": nil, "deleted": nil,
	} {
		backlog, err := f.Backlog([]*spec.Source{{Topic: topic}})
		if err != nil || !slices.Equal(backlog[0], want) {
			t.Errorf("the backlog in %s is %v, %v; want %v", topic, backlog, err, want)
		}
		cut, err := f.Newest([]string{topic})
		if err != nil {
			t.Fatal(err)
		}
		if ends, _ := (&search{Finder: f, cut: cut}).endsOf(topic); !slices.Equal(ends, want) {
			t.Errorf("the newest cut of %s ends at %v, want %v", topic, ends, want)
		}
	}
}

func TestProgressTowardsAGoal(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		offset int
		more   string
		want   Progress
	}{
		{4, ``, Underway}, {5, ``, Reached}, {6, ``, Reached}, {5, `,"draining":true`, Underway},
		{4, `,"completed":true`, Reached}, {5, `,"ends":{}`, Reached},
		{4, `,"ends":{}`, Ending}, {4, `,"ends":{},"completed":true`, Ended},
	} {
		s := &shard{docs: map[string]bus.Doc{}, ends: map[string][]log.Offset{"clicks": {5}}}
		goal, err := (&Finder{Topics: s, Docs: s}).NewGoal(Query{ID: "q", Shard: 2}, []*spec.Source{{Topic: "clicks"}}, s)
		if err != nil {
			t.Fatal(err)
		}
		s.ends["clicks"][0] = 100 // later records are no part of the goal
		saved := fmt.Sprintf(`{"epoch":1,"sources":[{"partitions":[{"offset":%d}]}]%s}`, c.offset, c.more)
		s.put(checkpoint.Key("q"), saved)
		if got, err := goal.Try(&checkpoint.Live{}, true); got != c.want || err != nil {
			t.Errorf("%s: got %d, %v; want %d", saved, got, err, c.want)
		}
	}
}

// TestAClientNeverPausesLong: a job that is awaited gets no long wait for its turn, and the client notices soon when
// the job has come to rest without a commit.
func TestAClientNeverPausesLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &shard{docs: map[string]bus.Doc{}}
		var woken time.Time
		f := &Finder{Topics: s, Docs: s, Wake: func(context.Context, string, uint64) { woken = time.Now() }}
		goal, err := f.NewGoal(Query{ID: "q", Shard: 2}, nil, s)
		for began := time.Now(); err == nil && time.Since(began) < 2*stalledAfter; {
			before := time.Now()
			err = goal.Wait(t.Context())
			if time.Since(before) > maxUrgentPause || time.Since(woken) > 2*maxUrgentPause {
				t.Fatalf("after %v, a pause took %v, and the job was last woken %v ago",
					before.Sub(began), time.Since(before), time.Since(woken))
			}
		}
		if err != nil {
			t.Error(err)
		}
	})
}

func TestGoalsShareTheirEnds(t *testing.T) {
	t.Parallel()
	shared := map[string][]log.Offset{}
	for _, c := range []struct {
		topic      string
		ends, want []log.Offset
	}{
		{"clicks", []log.Offset{5}, []log.Offset{5}},
		{"clicks", []log.Offset{9}, []log.Offset{5}},
		{"orders", []log.Offset{7}, []log.Offset{7}},
		{"clicks", []log.Offset{9, 1}, []log.Offset{9, 1}}, // with a new partition
	} {
		goal := Goal{ends: [][]log.Offset{slices.Clone(c.ends)}}
		goal.Share([]*spec.Source{{Topic: c.topic}}, shared)
		if !slices.Equal(goal.ends[0], c.want) {
			t.Errorf("the goal for %s at %v is %v, want %v", c.topic, c.ends, goal.ends[0], c.want)
		}
	}
}
