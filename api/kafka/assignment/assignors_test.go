package assignment

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

func topic(name string, partitions int32) Topic {
	return Topic{Name: name, ID: TopicID{name[0]}, Partitions: partitions}
}

// ownersOf returns the position of the seat that has each partition, and checks that each has exactly one, which
// subscribes to it.
func ownersOf(t *testing.T, seats []*seat) map[Partition]int {
	t.Helper()
	owners, want := make(map[Partition]int), 0
	for _, a := range audiencesOf(seats) {
		want += int(a.Partitions)
	}
	for i, s := range seats {
		for name, indexes := range s.share {
			at := slices.IndexFunc(s.topics, func(t Topic) bool { return t.Name == name })
			for _, index := range indexes {
				if _, twice := owners[Partition{name, index}]; twice || at < 0 || index >= s.topics[at].Partitions {
					t.Fatalf("member %d wrongly has %s/%d", i, name, index)
				}
				owners[Partition{name, index}] = i
			}
		}
	}
	if len(owners) != want {
		t.Fatalf("%d of %d partitions are assigned", len(owners), want)
	}
	return owners
}

func TestRanges(t *testing.T) {
	both := []Topic{topic("a", 5), topic("b", 5)}
	seats := []*seat{{topics: both}, {topics: both}, {topics: append(both, topic("c", 2))}, {}}
	assignRanges(seats)
	got := fmt.Sprint(seats[0].share, seats[1].share, seats[2].share, seats[3].share)
	if want := "map[a:[0 1] b:[0 1]] map[a:[2 3] b:[2 3]] map[a:[4] b:[4] c:[0 1]] map[]"; got != want {
		t.Errorf("the shares are %s, want %s", got, want)
	}
}

// TestUniformMovesTheFewest lets members with one subscription come and go. A newcomer takes only its own share from
// the others, and a departure moves only the partitions of the member that has left.
func TestUniformMovesTheFewest(t *testing.T) {
	random := testenv.Rand(t)
	for range 50 {
		var topics []Topic
		for _, name := range strings.Split("abcde"[:1+random.IntN(5)], "") {
			topics = append(topics, topic(name, 1+random.Int32N(30)))
		}
		seats := []*seat{{topics: topics}}
		assignUniformly(seats)
		for range 30 {
			before, earlier := ownersOf(t, seats), slices.Clone(seats)
			var want int
			if len(seats) > 1 && random.IntN(3) == 0 {
				at := random.IntN(len(seats))
				want = seats[at].load
				seats = slices.Delete(seats, at, at+1)
			} else {
				seats = append(seats, &seat{topics: topics})
				want = len(before) / len(seats)
			}
			assignUniformly(seats)
			moved := 0
			for p, owner := range ownersOf(t, seats) {
				if seats[owner] != earlier[before[p]] {
					moved++
				}
			}
			if spread := slices.MaxFunc(seats, byLoad).load - slices.MinFunc(seats, byLoad).load; moved != want || spread > 1 {
				t.Fatalf("%d members of %v: %d partitions have moved, want %d; the loads differ by %d",
					len(seats), topics, moved, want, spread)
			}
		}
	}
}

func TestUniformSpreadsEachTopic(t *testing.T) {
	topics := []Topic{topic("a", 6), topic("b", 6)}
	var seats []*seat
	for range 3 {
		seats = append(seats, &seat{topics: topics})
		assignUniformly(seats)
	}
	for i, s := range seats {
		if len(s.share["a"]) != 2 || len(s.share["b"]) != 2 {
			t.Errorf("member %d has %v", i, s.share)
		}
	}
}

func someOf[T any](random *rand.Rand, all []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(T) bool { return random.IntN(2) == 0 })
}

// TestUniformWithDifferentSubscriptions changes one subscription at a time. No partition can then go to a member with
// two fewer, and a second run moves nothing.
func TestUniformWithDifferentSubscriptions(t *testing.T) {
	random := testenv.Rand(t)
	topics := []Topic{topic("a", 1), topic("b", 4), topic("c", 9), topic("d", 20)}
	seats := []*seat{{}, {}, {}, {}, {}, {}}
	for range 1000 {
		seats[random.IntN(len(seats))].topics = someOf(random, topics)
		assignUniformly(seats)
		owners := ownersOf(t, seats)
		for p, owner := range owners {
			if least := slices.MinFunc(audiencesOf(seats)[p.Topic].seats, byLoad); seats[owner].load > least.load+1 {
				t.Fatalf("%v stays with a member that has %d partitions, beside one with %d", p, seats[owner].load, least.load)
			}
		}
		assignUniformly(seats)
		if again := ownersOf(t, seats); fmt.Sprint(again) != fmt.Sprint(owners) {
			t.Fatalf("a second run changes %v to %v", owners, again)
		}
	}
}

// TestUniformMovesInBatches adds a member to a group with 8,000 partitions. Each round looks at all topics, so there
// must be far fewer rounds than partitions that move.
func TestUniformMovesInBatches(t *testing.T) {
	var topics []Topic
	for i := range 1000 {
		topics = append(topics, topic(fmt.Sprintf("t%03d", i), 8))
	}
	for _, subscribed := range [][]Topic{topics, topics[:900]} {
		seats := []*seat{{topics: topics}, {topics: topics}, {topics: topics}}
		assignUniformly(seats)
		seats = append(seats, &seat{topics: subscribed, share: map[string][]int32{}})
		rounds := 0
		for audiences := audiencesOf(seats); moveSome(seats, audiences); rounds++ {
		}
		if rounds > 2*len(seats) || slices.MinFunc(seats, byLoad).load != 2000 {
			t.Errorf("%d rounds leave a member with %d partitions", rounds, slices.MinFunc(seats, byLoad).load)
		}
	}
}

func lookUp(t *testing.T, catalogue Catalogue, previous Matches, subscriptions ...Subscription) Matches {
	matches, err := LookUp(t.Context(), catalogue, subscriptions, previous)
	if err != nil {
		t.Fatal(err)
	}
	return matches
}

// TestPatternIsMatchedOnce gives later lookups no time to match. That is enough until a topic is added.
func TestPatternIsMatchedOnce(t *testing.T) {
	all, wanted := topicsByName{"a": topic("a", 1)}, []Subscription{{Pattern: "[ab]", Prefixes: []string{""}}}
	first := lookUp(t, all, Matches{}, wanted...)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	all["a"] = topic("a", 2)
	if again, err := LookUp(ended, all, wanted, first); err != nil || again.topics[wanted[0].key()][0] != all["a"] {
		t.Errorf("a lookup among the same names finds %v: %v", again.topics, err)
	}
	all["b"] = topic("b", 1)
	if _, err := LookUp(ended, all, wanted, first); err == nil {
		t.Error("a lookup matches names after its context has ended")
	}
}

func TestPatterns(t *testing.T) {
	all := topicsByName{}
	for _, name := range []string{"orders", "orders.eu", "old.orders", "pay"} {
		all[name] = topic(name, 1)
	}
	for _, c := range []struct {
		subscription Subscription
		want         string
	}{
		{Subscription{Pattern: "orders", Prefixes: []string{""}}, "orders"},
		{Subscription{Pattern: "orders|orders.eu", Prefixes: []string{""}}, "orders orders.eu"},
		{Subscription{Pattern: "o.*?", Prefixes: []string{""}}, "old.orders orders orders.eu"},
		{Subscription{Pattern: `\Qpay`, Prefixes: []string{""}}, "pay"},
		{Subscription{Pattern: ".*", Prefixes: []string{"orders.", "p"}}, "orders.eu pay"},
		{Subscription{Topics: []string{"missing", "orders", "pay"}, Pattern: "(^p.*)", Prefixes: []string{""}}, "orders pay"},
	} {
		var got []string
		for _, found := range lookUp(t, all, Matches{}, c.subscription).topics[c.subscription.key()] {
			got = append(got, found.Name)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v has the topics %v, want %s", c.subscription, got, c.want)
		}
	}
	for _, pattern := range []string{"(", "a)(b", `(?=a)`, strings.Repeat("a", 33<<10), strings.Repeat("(?:.?){1000}", 14),
		strings.Repeat(`\pL`, 1501),
		"(?:" + strings.Repeat("a", 3000) + "){1000}"} {
		if CheckPattern(pattern) == nil {
			t.Errorf("the pattern %.20q is accepted", pattern)
		}
	}
}

// TestManyPatterns joins patterns as librdkafka does.
func TestManyPatterns(t *testing.T) {
	var patterns, names, want []string
	for i := range 1000 {
		patterns = append(patterns, fmt.Sprintf(`(^tenant-%04d\.orders.*)`, i))
	}
	for _, i := range []int{0, 500, 999} {
		name := fmt.Sprintf("tenant-%04d.orders.eu", i)
		names, want = append(names, "old."+name, name), append(want, name)
	}
	s := Subscription{Pattern: strings.Join(patterns, "|") + `|\Qa.b`, Prefixes: []string{""}}
	if err := CheckPattern(s.Pattern); err != nil {
		t.Fatal(err)
	}
	got, err := s.matching(t.Context(), append(names, "tenant-1000.orders", "a.b", "a.bc", "a-b"))
	if err != nil || !slices.Equal(got, append(want, "a.b")) {
		t.Errorf("the patterns match %v, %v", got, err)
	}
}

// BenchmarkJoin adds a member to a group of 999 with 25,600 partitions.
func BenchmarkJoin(b *testing.B) {
	var topics []Topic
	for i := range 100 {
		topics = append(topics, topic(fmt.Sprintf("t%02d", i), 256))
	}
	seats := make([]*seat, 1000)
	for i := range seats {
		seats[i] = &seat{topics: topics}
	}
	for b.Loop() {
		seats[999].share = nil
		assignUniformly(seats[:999])
		assignUniformly(seats)
	}
}
