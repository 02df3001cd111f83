package logtime

import (
	"log/slog"
	"testing"
	"time"

	"leat/internal/testenv"
)

const (
	hour      = time.Hour
	second    = time.Second
	pollEvery = second / 2
)

// world is a cluster with one shard, whose time passes only when a test says so.
type world struct {
	began        time.Time
	awake, slept time.Duration
	logTimeMs    int64
	hasLeader    bool
	nodes        []*machine
}

type machine struct {
	offset time.Duration // of the wall clock
	node   *NodeClock    // nil while the node is down
	shard  *ShardClock
	legacy bool // it reports only its wall clock, as release 0.7 does
}

// newWorld returns nodes that are down, with the offsets of their wall clocks. The shard's last write was a minute ago.
func newWorld(offsets ...time.Duration) *world {
	w := &world{began: time.Now()}
	w.logTimeMs = w.now().Add(-time.Minute).UnixMilli()
	for _, offset := range offsets {
		w.nodes = append(w.nodes, &machine{offset: offset})
	}
	return w
}

func (w *world) uptime() time.Duration { return w.awake + w.slept }
func (w *world) now() time.Time        { return ShiftWall(w.began.Add(w.awake), w.slept) }

func (w *world) start(nodes ...int) {
	for _, i := range nodes {
		m := w.nodes[i]
		wall := func() time.Time { return ShiftWall(w.now(), m.offset) }
		m.node = NewNodeClock(wall, w.uptime, slog.New(slog.DiscardHandler))
		m.shard = NewShardClock(m.node, w.logTimeMs)
	}
}

func (w *world) startAll() {
	for i := range w.nodes {
		w.start(i)
	}
	w.run(2 * second)
}

func (w *world) survey(m *machine) Survey {
	v := Survey{Others: len(w.nodes) - 1, LogTimeMs: m.shard.FollowedMs(), HasLeader: w.hasLeader}
	for _, other := range w.nodes {
		if other == m || other.node == nil {
			continue
		}
		report := other.node.Report()
		if other.legacy {
			report = Report{WallMs: report.WallMs, NodeMs: report.WallMs}
		}
		v.Samples = append(v.Samples, Sample{report, w.uptime(), w.uptime()})
	}
	return v
}

// run lets time pass. After each poll, every node whose clock is set writes to the shard, as if it were the leader.
func (w *world) run(d time.Duration) {
	for range d / pollEvery {
		w.awake += pollEvery
		for _, m := range w.nodes {
			if m.node == nil {
				continue
			}
			m.node.Compare(w.survey(m))
			m.shard.Follow(w.logTimeMs)
			if m.node.Report().IsSet && !m.legacy {
				w.logTimeMs = max(w.logTimeMs, m.shard.NowMs())
			}
		}
	}
}

// jump sets the offsets of the first wall clocks, and lets time pass.
func (w *world) jump(d time.Duration, offsets ...time.Duration) {
	for i, offset := range offsets {
		w.nodes[i].offset = offset
	}
	w.run(d)
}

// check fails unless log time is ahead of the true time by want.
func (w *world) check(t *testing.T, want, slack time.Duration) {
	t.Helper()
	if got := time.UnixMilli(w.logTimeMs).Sub(w.now()); (got - want).Abs() > slack+2*precision {
		t.Errorf("after %s, log time is %s ahead, want %s", w.awake, got, want)
	}
}

func TestJumps(t *testing.T) {
	t.Parallel()
	type offsets = []time.Duration
	const long = BelieveAfter + 2*second
	for name, c := range map[string]struct {
		nodes, down int // the last nodes are down
		jumps       offsets
		lasts       time.Duration
		believed    time.Duration
	}{
		"lone, ahead":                  {1, 0, offsets{hour}, BelieveAfter - second, 0},
		"lone, behind":                 {1, 0, offsets{-hour}, BelieveAfter - second, 0},
		"lone, half a second":          {1, 0, offsets{second / 2}, time.Minute, 0},
		"lone, ahead for long":         {1, 0, offsets{hour}, long, hour},
		"lone, behind for long":        {1, 0, offsets{-hour}, long, -hour},
		"one of two":                   {2, 0, offsets{hour}, long, 0},
		"one of three, ahead":          {3, 0, offsets{hour}, long, 0},
		"one of three, behind":         {3, 0, offsets{-hour}, long, 0},
		"one ahead, one behind":        {3, 0, offsets{hour, -hour}, long, 0},
		"one ahead, one down":          {3, 1, offsets{hour}, long, 0},
		"one behind, one down":         {3, 1, offsets{-hour}, long, 0},
		"the only one that is left":    {3, 2, offsets{hour}, long, 0},
		"two of four":                  {4, 0, offsets{hour, hour}, long, 0},
		"two of five, two down":        {5, 2, offsets{hour, hour}, BelieveAfter - second, 0},
		"two of five, two down, long":  {5, 2, offsets{hour, hour}, long, hour},
		"majority, ahead":              {3, 0, offsets{hour, hour}, second, hour},
		"majority, behind":             {3, 0, offsets{-hour, -hour}, second, -hour},
		"majority, different distance": {3, 0, offsets{2 * hour, hour}, second, hour},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(make(offsets, c.nodes)...)
			w.startAll()
			for _, m := range w.nodes[c.nodes-c.down:] {
				m.node = nil
			}
			w.jump(c.lasts, c.jumps...)
			for i, m := range w.nodes[:c.nodes-c.down] {
				if got := wallBetween(w.now(), m.node.Now()); (got - c.believed).Abs() > 2*precision {
					t.Errorf("the time of node %d is %s ahead, want %s", i, got, c.believed)
				}
			}
			if c.believed == 0 {
				w.check(t, 0, 0)
			} else {
				w.check(t, max(0, c.believed), 2*second)
			}
			w.jump(long+2*max(0, c.believed), make(offsets, c.nodes)...)
			w.check(t, 0, 0)
		})
	}
}

func TestStart(t *testing.T) {
	t.Parallel()
	type offsets = []time.Duration
	for name, c := range map[string]struct {
		offsets offsets
		running []int // they have been running with correct clocks
		starts  []int
		legacy  bool // node 0 has release 0.7
		leader  bool
		want    time.Duration
	}{
		"two of five, with a leader":      {offsets: offsets{hour, 0, 0, 0, 0}, starts: []int{0, 1}, leader: true},
		"a leader, but no answer":         {offsets: offsets{hour, 0, 0}, starts: []int{0}, leader: true, want: -time.Minute - 3*second},
		"lone":                            {offsets: offsets{hour}, starts: []int{0}, want: hour},
		"one of three ahead":              {offsets: offsets{hour, 0, 0}, starts: []int{0, 1, 2}},
		"one of three a little behind":    {offsets: offsets{-10 * second, 0, 0}, starts: []int{0, 1, 2}},
		"one of two ahead":                {offsets: offsets{hour, 0, 0}, starts: []int{0, 1}},
		"one of two behind":               {offsets: offsets{-hour, 0, 0}, starts: []int{0, 1}},
		"one of two behind, 0.7":          {offsets: offsets{-hour, 0, 0}, starts: []int{0, 1}, legacy: true},
		"behind beside 0.7":               {offsets: offsets{0, -hour, 0}, starts: []int{0, 1}, legacy: true},
		"ahead beside a running one":      {offsets: offsets{0, hour, 0}, running: []int{0, 2}, starts: []int{1}},
		"both wrong, one has kept time":   {offsets: offsets{-hour, hour, 0}, running: []int{0, 2}, starts: []int{1}},
		"two of five ahead, without more": {offsets: offsets{hour, hour, 0, 0, 0}, starts: []int{0, 1}, want: -time.Minute - 3*second},
		"majority ahead":                  {offsets: offsets{hour, hour, 0}, starts: []int{0, 1, 2}, want: hour},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(make(offsets, len(c.offsets))...)
			w.nodes[0].legacy, w.hasLeader = c.legacy, c.leader
			if c.running != nil {
				w.start(c.running...)
				w.run(2 * second)
				w.nodes[2].node = nil
			}
			w.jump(0, c.offsets...)
			w.start(c.starts...)
			w.run(3 * second)
			w.check(t, c.want, 0)
		})
	}
}

// TestGuessIsRevised: a node with an outdated replica takes its slow clock for plausible, until it has caught up.
func TestGuessIsRevised(t *testing.T) {
	t.Parallel()
	w := newWorld(-hour, 0, 0)
	w.start(0, 1)
	slow := w.nodes[0]
	slow.shard = NewShardClock(slow.node, w.now().Add(-2*hour).UnixMilli())
	for range 4 {
		w.awake += pollEvery
		slow.node.Compare(w.survey(slow))
	}
	if got := wallBetween(w.now(), slow.node.Now()); !slow.node.Report().IsSet || got != -hour {
		t.Fatalf("the guess is %s ahead", got)
	}
	w.run(3 * second)
	if got := wallBetween(w.now(), slow.node.Now()); got.Abs() > 2*precision {
		t.Errorf("the node's time is %s ahead", got)
	}
}

// TestOutdatedSampleMakesNoMajority: two clocks jump one after the other, and the second node still has a sample of the
// first jump.
func TestOutdatedSampleMakesNoMajority(t *testing.T) {
	t.Parallel()
	w := newWorld(0, 0, 0)
	w.startAll()
	w.jump(second, hour)
	m := w.nodes[1]
	outdated := w.survey(m)
	w.jump(0, 0, hour)
	for range 3 {
		w.awake += second / 10
		m.node.Compare(outdated)
	}
	if got := wallBetween(w.now(), m.node.Now()); got != 0 {
		t.Errorf("the node's time is %s ahead", got)
	}
}

// TestChangingJump: a lone node follows the smallest distance of the last ten minutes.
func TestChangingJump(t *testing.T) {
	t.Parallel()
	const minute = time.Minute
	type offsets = []time.Duration // each lasts four minutes
	for name, c := range map[string]struct {
		offsets  offsets
		believed time.Duration
	}{
		"grows":            {offsets{minute, 1000 * hour, 1000 * hour}, minute},
		"grows, and stays": {offsets{minute, hour, hour, hour}, hour},
		"shrinks":          {offsets{hour, hour, minute}, minute},
		"dips":             {offsets{hour, minute, hour}, minute},
		"grows backward":   {offsets{-minute, -hour, -hour}, -minute},
		"is interrupted":   {offsets{hour, hour, 0, hour, hour}, 0},
		"changes its sign": {offsets{hour, hour, -hour, -hour, hour}, 0},
	} {
		w := newWorld(0)
		w.startAll()
		for _, offset := range c.offsets {
			w.jump(4*minute, offset)
		}
		if got := wallBetween(w.now(), w.nodes[0].node.Now()); got != c.believed {
			t.Errorf("%s: the node's time is %s ahead, want %s", name, got, c.believed)
		}
	}
}

// TestSteppedClock: a wall clock that is stepped every 30 seconds, as in WSL 2, is followed at a constant distance.
func TestSteppedClock(t *testing.T) {
	t.Parallel()
	const every = 30 * second
	for _, step := range []time.Duration{second / 5, second, 3 * second, -second, -3 * second} {
		w := newWorld(0)
		w.startAll()
		m := w.nodes[0]
		for range 2 * hour / every {
			w.jump(every, m.offset+step)
		}
		if behind, want := -m.shard.Offset(), step*(BelieveAfter/every); (behind - want).Abs() > 2*precision {
			t.Errorf("with steps of %s, log time is %s behind the clock, want %s", step, behind, want)
		}
		w.run(BelieveAfter + time.Minute)
		if behind := -m.shard.Offset(); behind.Abs() > 2*precision {
			t.Errorf("after steps of %s have ended, log time is %s behind the clock", step, behind)
		}
	}
}

// TestNowBetweenComparisons: the first reading after a jump ignores it, and the first one after sleep includes it.
func TestNowBetweenComparisons(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		w := newWorld(make([]time.Duration, nodes)...)
		w.startAll()
		m := w.nodes[0]
		before := m.node.Now()
		m.offset = hour
		if now := m.node.Now(); wallBetween(before, now) != 0 || now.Sub(before) != 0 || m.shard.Offset() != -hour {
			t.Errorf("a jump has moved the time from %s to %s; the offset is %s", before, now, m.shard.Offset())
		}
		w.slept = 8 * hour
		if now := m.node.Now(); wallBetween(before, now) != w.slept || m.shard.NowMs() != now.UnixMilli() {
			t.Errorf("sleep has moved the time from %s to %s", before, now)
		}
	}
}

// TestPauseBetweenReadings: the process is stopped after it has read the uptime, and before it reads the wall clock.
func TestPauseBetweenReadings(t *testing.T) {
	t.Parallel()
	w := newWorld()
	var pause time.Duration
	c := NewNodeClock(w.now, func() time.Duration {
		uptime := w.uptime()
		w.awake += pause
		pause = 0
		return uptime
	}, slog.New(slog.DiscardHandler))
	c.Compare(Survey{})
	pause = hour
	c.Compare(Survey{})
	if got := wallBetween(w.now(), c.Now()); got != 0 {
		t.Errorf("the node's time is %s ahead", got)
	}
}

func TestProposalWaitsUntilSet(t *testing.T) {
	t.Parallel()
	testenv.VirtualTime(t, func(t *testing.T) {
		for name, c := range map[string]struct{ behind, setAfter, wantWait, wantBehind time.Duration }{
			"long outage":    {hour, second, second, 0},
			"log time ahead": {-hour, second, second, -hour},
			"no answer":      {hour, hour, maxAwait, hour},
		} {
			began, node := time.Now(), NewNodeClock(time.Now, nil, slog.New(slog.DiscardHandler))
			setting := time.AfterFunc(c.setAfter, func() { node.Compare(Survey{}) })
			ms := NewShardClock(node, began.Add(-c.behind).UnixMilli()).ProposalMs()
			setting.Stop()
			if wait, behind := time.Since(began), time.Since(time.UnixMilli(ms)); wait != c.wantWait || behind != c.wantBehind {
				t.Errorf("%s: after %s the time is %s behind, want %s and %s", name, wait, behind, c.wantWait, c.wantBehind)
			}
		}
	})
}
