package coordinator

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/api/kafka/assignment"
)

const session, rebalance = 10 * time.Second, time.Minute

// memoryStore has the record of one group, as JSON.
type memoryStore struct {
	mu      sync.Mutex
	term    uint64 // 0 = another node coordinates
	value   []byte
	version uint64
	claimed bool
	hold    chan struct{} // if it is not nil, saves wait until it is closed
	failure error         // of all operations; context.DeadlineExceeded makes them wait for it
}

func (s *memoryStore) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *memoryStore) fail(err error) { s.change(func() { s.failure = err }) }

// do calls f with the lock held, unless the store fails.
func (s *memoryStore) do(ctx context.Context, f func() error) (err error) {
	s.change(func() {
		if err = s.failure; err == nil {
			err = f()
		}
	})
	if err == context.DeadlineExceeded {
		<-ctx.Done()
	}
	return err
}

func (s *memoryStore) Term(string) (term uint64, ok bool) {
	s.change(func() { term = s.term })
	return term, term != 0
}

func (s *memoryStore) Load(ctx context.Context, _ string) (r Record, err error) {
	err = s.do(ctx, func() error {
		if r.Version = s.version; r.Version == 0 {
			return nil
		}
		return json.Unmarshal(s.value, &r)
	})
	return r, err
}

func (s *memoryStore) Claim(ctx context.Context, _ string) error {
	return s.do(ctx, func() error { s.claimed = true; return nil })
}

func (s *memoryStore) Save(ctx context.Context, _ string, r *Record) (version uint64, err error) {
	var hold chan struct{}
	s.change(func() { hold = s.hold })
	if hold != nil {
		<-hold
	}
	err = s.do(ctx, func() (err error) {
		if r.Version != s.version {
			return NotCoordinator
		}
		s.value, err = json.Marshal(r)
		s.version, s.claimed = s.version+1, len(r.Members) > 0
		version = s.version
		return err
	})
	return version, err
}

// memoryTopics is a Catalogue.
type memoryTopics struct{ byName sync.Map }

// create creates a topic, or changes its number of partitions.
func (c *memoryTopics) create(name string, partitions int32) {
	c.byName.Store(name, assignment.Topic{Name: name, ID: assignment.TopicID{name[0]}, Partitions: partitions})
}

func (c *memoryTopics) Names() (names []string) {
	for name := range c.byName.Range {
		names = append(names, name.(string))
	}
	slices.Sort(names)
	return names
}

func (c *memoryTopics) Topic(name string) (assignment.Topic, bool) {
	stored, _ := c.byName.Load(name)
	t, found := stored.(assignment.Topic)
	return t, found
}

func (c *memoryTopics) Settle(context.Context) {}

// fixture is a coordinator of the group "g", in a bubble of package synctest.
type fixture struct {
	*Groups
	t      *testing.T
	store  *memoryStore
	topics *memoryTopics
	stop   func()
}

// scenario runs a subtest with a fixture.
func scenario(t *testing.T, name string, run func(f *fixture)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{t: t, store: &memoryStore{term: 1}, topics: new(memoryTopics), stop: func() {}}
			f.topics.create("t", 4)
			f.restart()
			defer func() { f.stop() }()
			run(f)
		})
	})
}

// restart replaces the coordinator with one that has only the store.
func (f *fixture) restart() {
	synctest.Wait()
	f.stop()
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	groups := New(f.store, f.topics, Limits{Members: 3, ConsumerSession: session})
	running.Go(func() { groups.Run(ctx) })
	f.Groups, f.stop = groups, func() { cancel(); running.Wait() }
}

func (f *fixture) want(what string, got, want any) {
	f.t.Helper()
	if got != want {
		f.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func (f *fixture) describe() Description {
	f.t.Helper()
	d, code := f.Describe(f.t.Context(), "g")
	f.want("describe", code, OK)
	return d
}

// consumer is a client of the group.
type consumer struct {
	f       *fixture
	request JoinRequest
	answer  chan JoinAnswer
	joined  JoinAnswer
	share   string
}

func (f *fixture) consumer(instance string) *consumer {
	return &consumer{f: f, answer: make(chan JoinAnswer, 1), request: JoinRequest{
		Member: Member{Group: "g", Instance: instance}, Client: "c", ProtocolType: "consumer",
		Session: session, Rebalance: rebalance,
		Protocols: []Protocol{{Name: "range", Metadata: []byte("owns nothing"), Topics: []string{"t"}}},
	}}
}

// ask sends a join, and returns once the coordinator has it.
func (c *consumer) ask() *consumer {
	groups, request := c.f.Groups, c.request
	go func() { c.answer <- groups.Join(c.f.t.Context(), request) }()
	synctest.Wait()
	return c
}

// await waits for the answer to ask.
func (c *consumer) await() Code {
	if c.joined = <-c.answer; c.joined.Member != "" {
		c.request.ID = c.joined.Member
	}
	if c.joined.Code == OK {
		c.request.Generation = c.joined.Generation
	}
	return c.joined.Code
}

func (c *consumer) join() Code      { return c.ask().await() }
func (c *consumer) heartbeat() Code { return c.f.Heartbeat(c.f.t.Context(), c.request.Member) }

func (c *consumer) commit() Code { return c.f.commit(c.request.Member) }

// commit returns the code for a commit of partitions of the topic "t".
func (f *fixture) commit(m Member, indexes ...int32) Code {
	var partitions []assignment.Partition
	for _, index := range indexes {
		partitions = append(partitions, assignment.Partition{Topic: "t", Index: index})
	}
	permit, code := f.Committing(f.t.Context(), m, partitions...)
	for _, p := range partitions {
		code = cmp.Or(code, permit.Code(p))
	}
	return code
}

func (c *consumer) leave() Code {
	codes, code := c.f.Leave(c.f.t.Context(), "g", c.request.Member)
	if code != OK {
		return code
	}
	return codes[0]
}

// sync asks for the share. A leader gives each member a share with its instance or ID.
func (c *consumer) sync() Code {
	r := SyncRequest{Member: c.request.Member, Shares: make(map[string][]byte)}
	for _, m := range c.joined.Members {
		r.Shares[m.ID] = []byte("for " + cmp.Or(m.Instance, m.ID))
	}
	a := c.f.Sync(c.f.t.Context(), r)
	c.share = string(a.Share)
	return a.Code
}

// beat sends heartbeats for a time.
func (c *consumer) beat(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		c.heartbeat()
	}
}

// settle lets consumers join and get their shares. The first one has to become the leader.
func (f *fixture) settle(all ...*consumer) {
	f.t.Helper()
	for _, c := range all {
		c.ask()
	}
	for _, c := range all {
		f.want("join", c.await(), OK)
		f.want("sync", c.sync(), OK)
		f.want("share", c.share, "for "+cmp.Or(c.request.Instance, c.request.ID))
		f.want("generation", c.request.Generation, all[0].request.Generation)
	}
}

// pair returns the leader and the other member of a stable group in generation 1.
func (f *fixture) pair(first, second string) (a, b *consumer) {
	a, b = f.consumer(first), f.consumer(second)
	f.settle(a, b)
	return a, b
}
