package pgpattern

import (
	"slices"
	"unicode/utf8"

	"leat/dataflow"
)

// direction is that in which an automaton reads a text.
type direction uint8

const (
	forward direction = iota
	backward
)

// edge leads to another state. It reads one of some characters, or else nothing, if its constraint holds or is empty.
type edge struct {
	to         int
	reads      *characters
	constraint string
}

// automaton is a nondeterministic one, with the edges of each state for both directions.
type automaton struct {
	states  [][2][]edge
	classes map[string]*characters
}

// fragment is one copy of a node in an automaton. All paths into it lead through entry, and all out of it through exit.
type fragment struct {
	*node
	entry, exit int
	inner       []*fragment
}

func (a *automaton) connect(from int, e edge) {
	a.states[from][forward] = append(a.states[from][forward], e)
	a.states[e.to][backward] = append(a.states[e.to][backward], edge{from, e.reads, e.constraint})
}

// build adds the states for a node.
func (a *automaton) build(n *node) *fragment {
	if n.op == repetition && n.captures && n.least > 0 { // the last round has the groups, and the others choose first
		earlier, whole := *n, *n
		earlier.least, earlier.most, earlier.captures = n.least-1, max(n.most-1, unbounded), false
		whole.op, whole.parts = sequence, []*node{&earlier, n.parts[0]}
		n = &whole
	}
	f := &fragment{node: n, entry: len(a.states), exit: len(a.states) + 1}
	a.states = append(a.states, [2][]edge{}, [2][]edge{})
	switch {
	case n.op == character:
		if a.classes[n.re2] == nil {
			a.classes[n.re2] = newCharacters(n.re2)
		}
		a.connect(f.entry, edge{to: f.exit, reads: a.classes[n.re2]})
	case n.op == constraint:
		a.connect(f.entry, edge{to: f.exit, constraint: n.re2})
	case n.op == choice:
		for _, part := range n.parts {
			a.chain(f, []*node{part}, 1)
		}
	case n.op == repetition && n.most == unbounded:
		a.chain(f, slices.Repeat(n.parts, max(n.least, 1)), n.least)
		last := f.inner[len(f.inner)-1]
		a.connect(last.exit, edge{to: last.entry})
	case n.op == repetition:
		a.chain(f, slices.Repeat(n.parts, n.most), n.least)
	default:
		a.chain(f, n.parts, len(n.parts))
	}
	return f
}

// chain adds a path through a fragment that passes at least the first so many of some parts.
func (a *automaton) chain(f *fragment, parts []*node, least int) {
	at := f.entry
	for i, part := range parts {
		if i >= least {
			a.connect(at, edge{to: f.exit})
		}
		inner := a.build(part)
		a.connect(at, edge{to: inner.entry})
		f.inner, at = append(f.inner, inner), inner.exit
	}
	a.connect(at, edge{to: f.exit})
}

// visitWork is the number of steps for one state at one position.
const visitWork = 16

// thread is an edge that may read the next character, on a path that began at some position.
type thread struct {
	*edge
	began int
}

// run follows all paths of an automaton through a text at once. After an error it does not advance.
type run struct {
	*automaton
	batch *dataflow.Batch
	text  string
	match Match
	err   error

	direction     direction
	goal          int // paths end in this state
	at            int // the position in the text
	threads, past []thread
	round         int   // counts the positions of all searches
	seen          []int // for each state, the last round in which it was reached
	began         int   // of the first path that has reached goal in this round
	visits        int   // not counted in the batch yet
}

// begin starts over with the paths from one state to another.
func (r *run) begin(d direction, from, goal, at int) {
	r.direction, r.goal, r.at, r.threads = d, goal, at, r.threads[:0]
	r.round++
	r.enter(from, at)
}

func (r *run) reached(state int) bool { return r.seen[state] == r.round }

// enter adds a state and those that follow it without a character.
func (r *run) enter(state, began int) {
	if r.reached(state) {
		return
	}
	r.seen[state] = r.round
	r.visits++
	if state == r.goal {
		r.began = began
		return
	}
	edges := r.states[state][r.direction]
	for i := range edges {
		if e := &edges[i]; e.reads != nil {
			r.threads = append(r.threads, thread{e, began})
		} else if e.constraint == "" || r.holds(e.constraint) {
			r.enter(e.to, began)
		}
	}
}

func (r *run) holds(constraint string) bool {
	before, _ := utf8.DecodeLastRuneInString(r.text[:r.at])
	after, _ := utf8.DecodeRuneInString(r.text[r.at:])
	switch constraint {
	case `\A`, lineBegins:
		return r.at == 0 || constraint == lineBegins && before == '\n'
	case `\z`, lineEnds:
		return r.at == len(r.text) || constraint == lineEnds && after == '\n'
	case `\m`:
		return !isWord(before) && isWord(after)
	case `\M`:
		return isWord(before) && !isWord(after)
	}
	return isWord(before) != isWord(after) == (constraint == `\y`)
}

// advance reads a character, unless the run is at the limit. The threads stay in the order in which they began.
func (r *run) advance(limit int) bool {
	if r.err == nil {
		r.err, r.visits = r.batch.Spend(visitWork*(r.visits+1)), 0
	}
	if r.err != nil || r.at == limit {
		return false
	}
	c, size := utf8.DecodeRuneInString(r.text[r.at:])
	if r.direction == backward {
		c, size = utf8.DecodeLastRuneInString(r.text[limit:r.at])
		size = -size
	}
	r.at, r.threads, r.past = r.at+size, r.past[:0], r.threads
	r.round++
	for _, t := range r.past {
		if t.reads.has(c) {
			r.enter(t.to, t.began)
		}
	}
	return true
}

// search finds the first match that begins at a position or later. begin is -1 if there is none.
func (r *run) search(f *fragment, from int) (begin, end int) {
	begin = -1
	for r.begin(forward, f.entry, f.exit, from); ; {
		if r.reached(f.exit) {
			begin, end = r.began, r.at
			r.threads = slices.DeleteFunc(r.threads, func(t thread) bool {
				return t.began > begin || t.began == begin && f.prefers == shortest
			})
		}
		if begin >= 0 && len(r.threads) == 0 || !r.advance(len(r.text)) {
			return begin, end
		}
		if begin < 0 {
			r.enter(f.entry, r.at)
		}
	}
}
