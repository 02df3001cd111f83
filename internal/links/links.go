// Package links finds the broken links between the live nodes of a cluster, from the results of their polls.
//
// A failed poll alone does not show whether the link is at fault, or one of its two nodes. It counts against the link
// only if there is a witness: a third node that was in contact with both throughout that poll. So a node that dies,
// restarts, pauses or is isolated has no broken link.
package links

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// These assume two polls a second, each with a timeout of one second.
const (
	// maxGap is the longest time between two answers of a node that is in contact. A node that pauses long enough for a
	// poll to fail exceeds it.
	maxGap = 900 * time.Millisecond
	// reconnectTime is how long it may take all nodes to reach a node again, once the first one has.
	reconnectTime = 4 * time.Second
	// witnessTime is how long a failed poll waits for a witness.
	witnessTime = 3 * time.Second
	// A link is broken after two failures within firstHold, until it has had none for that long. The time doubles, up
	// to maxHold, each time the link breaks again within relapseTime of its last failure.
	firstHold   = 20 * time.Second
	maxHold     = 5 * time.Minute
	relapseTime = 10 * time.Minute
)

// Broken is one direction of a broken link: the calls of node From to node To fail, or did so recently.
type Broken struct {
	From, To string
	Down     bool // they fail now
}

// Report is what a node tells the others. It is part of the protocol between nodes.
type Report struct {
	Contacts map[string]Span // of the nodes that have answered its last poll
	Broken   []Broken        // from the node itself
}

// Span is a time in which a node was in contact, relative to that of the Report. It is empty if From is after To.
type Span struct{ From, To time.Duration }

type interval struct{ from, to time.Time }

func (i interval) covers(other interval) bool {
	return !i.from.After(other.from) && !i.to.Before(other.to)
}

// peer is another node, and the link to it.
type peer struct {
	answers bool
	contact interval // ends with its last answer; valid if answers
	report  Report   // from that answer; zero unless answers

	suspects []interval // failed polls that have no witness yet
	failed   time.Time  // the end of the last one that had
	broken   bool
	hold     time.Duration // of the last time that it was broken; 0 if that was long ago
}

// Monitor is one node's knowledge of the links. It is safe for concurrent use once its fields are set.
type Monitor struct {
	Self   string
	Logger *slog.Logger

	mu    sync.Mutex
	peers map[string]*peer
}

func (m *Monitor) peer(node string) *peer {
	if m.peers == nil {
		m.peers = make(map[string]*peer)
	}
	if m.peers[node] == nil {
		m.peers[node] = new(peer)
	}
	return m.peers[node]
}

// Answered records a successful poll. The caller must not change the report afterwards.
func (m *Monitor) Answered(node string, report Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, now := m.peer(node), time.Now()
	switch {
	case !p.answers:
		p.contact.from = now.Add(reconnectTime)
	case now.Sub(p.contact.to) > maxGap && now.After(p.contact.from):
		p.contact.from = now
	}
	p.answers, p.contact.to, p.report = true, now, report
	for name, other := range m.peers {
		m.judge(name, other)
	}
}

// Failed records a poll that has just failed. suspect is false if the caller knows that the link works.
func (m *Monitor) Failed(node string, began time.Time, suspect bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peer(node)
	p.answers, p.report = false, Report{}
	if suspect {
		p.suspects = append(p.suspects, interval{began, time.Now()})
	}
	m.judge(node, p)
}

// Forget forgets a node that is no longer polled.
func (m *Monitor) Forget(node string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.peers, node)
}

// judge updates whether the link to a node is broken.
func (m *Monitor) judge(node string, p *peer) {
	for ; len(p.suspects) > 0; p.suspects = p.suspects[1:] {
		poll := p.suspects[0]
		if m.isWitnessed(node, poll) {
			m.countFailure(node, p, poll.to)
		} else if time.Since(poll.to) < witnessTime {
			break
		}
	}
	if p.broken && time.Since(p.failed) > p.hold && m.detour(node) == "" {
		p.broken = false
		if p.answers {
			m.Logger.Info("the link to a node is steady again", "node", node)
		}
	}
}

func (m *Monitor) isWitnessed(node string, poll interval) bool {
	for _, witness := range m.peers {
		span, reaches := witness.report.Contacts[node]
		theirs := interval{witness.contact.to.Add(span.From), witness.contact.to.Add(span.To)}
		if reaches && theirs.covers(poll) && witness.contact.covers(poll) {
			return true
		}
	}
	return false
}

func (m *Monitor) countFailure(node string, p *peer, at time.Time) {
	calm := at.Sub(p.failed)
	p.failed = at
	if p.broken {
		return
	}
	if calm > relapseTime {
		p.hold = 0
	}
	if calm <= firstHold {
		p.broken, p.hold = true, min(max(firstHold, 2*p.hold), maxHold)
		m.Logger.Warn("the link to a node is broken, while others reach it: leaders avoid both nodes until it is steady",
			"node", node, "steady_after", p.hold)
	}
}

// Detour returns a node that can pass on calls to one whose link is down. It returns "" if the link is not down.
func (m *Monitor) Detour(node string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.detour(node)
}

func (m *Monitor) detour(node string) string {
	if p := m.peers[node]; p == nil || !p.broken || p.answers {
		return ""
	}
	for name, other := range m.peers {
		if _, reaches := other.report.Contacts[node]; reaches {
			return name
		}
	}
	return ""
}

// Report returns the report of this node.
func (m *Monitor) Report() Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := Report{Contacts: make(map[string]Span, len(m.peers)), Broken: m.own()}
	for name, p := range m.peers {
		if p.answers {
			r.Contacts[name] = Span{time.Until(p.contact.from), time.Until(p.contact.to)}
		}
	}
	return r
}

func (m *Monitor) own() (all []Broken) {
	for name, p := range m.peers {
		if p.broken {
			all = append(all, Broken{From: m.Self, To: name, Down: m.detour(name) != ""})
		}
	}
	return all
}

// Broken returns the broken links from this node and from those that it reaches, sorted.
func (m *Monitor) Broken() []Broken {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.own()
	for _, p := range m.peers {
		all = append(all, p.report.Broken...)
	}
	slices.SortFunc(all, func(a, b Broken) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return all
}

// Count returns with how many other nodes a node has a broken link in either direction, and how many of these are down.
func Count(all []Broken, node string) (broken, down int) {
	isDown := make(map[string]bool)
	for _, link := range all {
		switch node {
		case link.From:
			isDown[link.To] = isDown[link.To] || link.Down
		case link.To:
			isDown[link.From] = isDown[link.From] || link.Down
		}
	}
	for _, is := range isDown {
		if is {
			down++
		}
	}
	return len(isDown), down
}
