package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"leat/internal/testenv"
)

const (
	sharedPartitions = 6
	firstPartitions  = 4 // the others are added later
	sharers          = 3
	sharerTimeout    = 600 * time.Millisecond
)

// sharing is what the members of one group saw of a topic. It is safe for concurrent use.
type sharing struct {
	topic string
	watch watch

	mu       sync.Mutex
	history  [sharedPartitions][]porcupine.Operation
	received [sharedPartitions]map[int64]bool
	refused  int // commits of members that had lost the partition
	twice    int // records that were handed out again
	problem  error
}

// shared is one step of a member in one partition.
type shared struct {
	member string
	step   string // "own": it was told that the partition is its own; "read": a page; "commit"
	offset int64  // of the commit
	stands int64  // of the group's commit by the answer, -1 = nothing yet
	known  bool   // there was an answer
}

// sharedModel is a partition of a group: its owner, and the largest offset that owners have committed.
func sharedModel() porcupine.Model {
	type state struct {
		owner  string
		stands int64
	}
	return porcupine.Model{
		Init: func() any { return state{stands: -1} },
		Step: func(now, input, _ any) (bool, any) {
			s, in := now.(state), input.(shared)
			switch in.step {
			case "own":
				s.owner = in.member
			case "read":
				return s.stands == in.stands, s
			case "commit":
				if s.owner == in.member {
					s.stands = max(s.stands, in.offset)
				}
				return !in.known || s.owner == in.member && s.stands == in.stands, s
			}
			return true, s
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
	}
}

func (s *sharing) add(partition int, call int64, step shared) {
	ret := s.watch.now()
	if !step.known {
		ret = math.MaxInt64
	}
	s.history[partition] = append(s.history[partition], porcupine.Operation{Input: step, Call: call, Return: ret})
}

// poll reads as a member, and returns the last offset of each partition that it was given.
func (s *sharing) poll(ctx context.Context, c *client, member string, wait time.Duration) (last map[int]int64, ok bool) {
	call := s.watch.now()
	query := url.Values{"member": {member}, "limit": {"20"}, "wait_ms": {strconv.FormatInt(wait.Milliseconds(), 10)},
		"member_timeout_ms": {strconv.FormatInt(sharerTimeout.Milliseconds(), 10)}}
	a := c.call(ctx, http.MethodGet, "/broker/consume/"+s.topic+"/workers", query, "")
	var page struct {
		Messages []struct {
			Offset    int64 `json:"offset"`
			Partition int   `json:"partition"`
		} `json:"messages"`
		Assigned []int `json:"assigned"`
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.status != http.StatusOK || json.Unmarshal(a.body, &page) != nil {
		if a.status != 0 && a.status != http.StatusServiceUnavailable && a.status != http.StatusRequestTimeout {
			s.problem = fmt.Errorf("poll: %d %s", a.status, a.body)
		}
		if !a.unsent {
			for p := range sharedPartitions {
				s.add(p, call, shared{member: member, step: "own"})
			}
		}
		return nil, false
	}
	for _, p := range page.Assigned {
		s.add(p, call, shared{member: member, step: "own", known: true})
	}
	last = make(map[int]int64)
	for _, m := range page.Messages {
		before, more := last[m.Partition]
		if !more {
			s.add(m.Partition, call, shared{member: member, step: "read", stands: m.Offset - 1, known: true})
		} else if m.Offset != before+1 {
			s.problem = fmt.Errorf("%s got offset %d of partition %d after %d", member, m.Offset, m.Partition, before)
		}
		last[m.Partition] = m.Offset
		if s.received[m.Partition][m.Offset] {
			s.twice++
		}
		s.received[m.Partition][m.Offset] = true
	}
	return last, true
}

func (s *sharing) commit(ctx context.Context, c *client, member string, partition int, offset int64) {
	call := s.watch.now()
	a := c.call(ctx, http.MethodPost, "/broker/commit", nil, fmt.Sprintf(
		`{"topic":%q,"group":"workers","partition":%d,"offset":%d,"member":%q}`, s.topic, partition, offset, member))
	outcome, err := a.result()
	var body struct {
		Committed int64 `json:"committed_offset"`
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil:
		s.problem = err
	case outcome == done && a.read(&body) == nil:
		s.add(partition, call, shared{member, "commit", offset, body.Committed, true})
	case outcome == refused && strings.Contains(string(a.body), "not_assigned"):
		s.refused++
	case outcome != full:
		s.add(partition, call, shared{member: member, step: "commit", offset: offset})
	}
}

// work is a member that polls and commits, and now and then is silent for too long, forgets what it has, or leaves.
func (s *sharing) work(ctx context.Context, c *client, member string, r *rand.Rand) {
	for ctx.Err() == nil {
		last, ok := s.poll(context.WithoutCancel(ctx), c, member, time.Duration(r.IntN(200))*time.Millisecond)
		if !ok {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		switch r.IntN(25) {
		case 0:
			time.Sleep(sharerTimeout + time.Duration(r.IntN(500))*time.Millisecond)
		case 1:
			time.Sleep(sharerTimeout + time.Duration(r.IntN(500))*time.Millisecond)
			continue
		case 2:
			c.call(context.WithoutCancel(ctx), http.MethodDelete, "/broker/consume/"+s.topic+"/workers",
				url.Values{"member": {member}}, "")
		}
		for partition, offset := range last {
			s.commit(context.WithoutCancel(ctx), c, member, partition, max(0, offset-int64(r.IntN(2))))
		}
	}
}

// produce appends records anywhere until ctx ends.
func (s *sharing) produce(ctx context.Context, c *client) {
	for i := 0; ctx.Err() == nil; i++ {
		c.call(context.WithoutCancel(ctx), http.MethodPost, "/broker/topics/"+s.topic+"/produce-ndjson",
			url.Values{"partition": {strconv.Itoa(i % sharedPartitions)}}, "a\nb\nc")
		time.Sleep(5 * time.Millisecond)
	}
}

// drain reads what is left as one more member, and holds the history against the model.
func (s *sharing) drain(t *testing.T, c *client) {
	t.Helper()
	var topic struct {
		Detail []struct {
			Next int64 `json:"next_offset"`
		} `json:"detail"`
	}
	if err := c.must(t, http.MethodGet, "/broker/topics/"+s.topic, nil, "").read(&topic); err != nil {
		t.Fatal(err)
	}
	testenv.Succeeds(t, "all records are received", func() error {
		last, _ := s.poll(t.Context(), c, "last", 0)
		for partition, offset := range last {
			s.commit(t.Context(), c, "last", partition, offset)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for p, d := range topic.Detail {
			if int64(len(s.received[p])) != d.Next {
				return fmt.Errorf("%d of %d records of partition %d came", len(s.received[p]), d.Next, p)
			}
		}
		return s.problem
	})
	for p, history := range s.history {
		if err := linearizable(sharedModel(), history); err != nil {
			t.Errorf("partition %d: %v", p, err)
		}
	}
}

// TestSharedGroup: members share a topic while some are silent for longer than their timeout, lose what they have, or
// leave, while the leaders of its partitions are killed, stopped or moved, and while partitions are added. Every record
// comes; none comes again once a commit of it was answered; and of two members only one can commit a partition.
// LEAT_FAULT_ROUNDS says how often for each fault.
func TestSharedGroup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	f := startFleet(t, 3)
	refused, twice := 0, 0
	for round := range 3 * variable(t, "LEAT_FAULT_ROUNDS", 1) {
		s := &sharing{topic: fmt.Sprint("shared", round), watch: newWatch()}
		for p := range s.received {
			s.received[p] = make(map[int64]bool)
		}
		f.dial(t).must(t, http.MethodPost, "/broker/topics", nil,
			fmt.Sprintf(`{"name":%q,"partitions":%d}`, s.topic, firstPartitions))
		f.level(t, s.topic)
		ctx, end := context.WithCancel(t.Context())
		var working sync.WaitGroup
		working.Go(func() { s.produce(ctx, f.dial(t)) })
		for i := range sharers {
			c, own := f.dial(t), rand.New(rand.NewPCG(r.Uint64(), r.Uint64()))
			c.spread = true
			working.Go(func() { s.work(ctx, c, fmt.Sprint("m", i), own) })
		}
		time.Sleep(time.Second)
		f.disturb(t, round%3, place{topic: s.topic, partition: r.IntN(firstPartitions)}, r)
		testenv.Succeeds(t, "partitions are added", func() error {
			a := f.dial(t).call(t.Context(), http.MethodPatch, "/broker/topics/"+s.topic, nil,
				fmt.Sprintf(`{"partitions":%d}`, sharedPartitions))
			if a.status != http.StatusOK {
				return fmt.Errorf("%d %s", a.status, a.body)
			}
			return nil
		})
		testenv.Eventually(t, "a member loses a partition and what it has read", func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.refused > 0 && s.twice > 0 || s.problem != nil
		})
		end()
		working.Wait()
		s.drain(t, f.dial(t))
		refused, twice = refused+s.refused, twice+s.twice
	}
	t.Logf("summary: %d commits refused, %d records handed out again", refused, twice)
	f.end(t)
}

// disturb kills the leader of a partition and starts it again, stops it for a while, or makes another node the leader.
func (f *fleet) disturb(t *testing.T, fault int, p place, r *rand.Rand) {
	t.Helper()
	leader := f.leader(t, p)
	switch fault {
	case 0:
		f.kill(leader)
		time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
		f.launch(t, leader)
		f.await(t, leader)
	case 1:
		f.nodes[leader].Signal(t, syscall.SIGSTOP)
		time.Sleep(time.Duration(1000+r.IntN(1000)) * time.Millisecond)
		f.nodes[leader].Signal(t, syscall.SIGCONT)
	default:
		f.move(t, p, (leader+1)%len(f.nodes))
	}
}
