package pgpattern

// Postgres first finds the whole match. It then divides that among the parts of the pattern, from the outside in and
// from left to right. Each part gets its longest or shortest share with which the rest can still match.

// divide sets the bounds of the groups in a fragment that matches the text from begin to end.
func (r *run) divide(f *fragment, begin, end int, m Match) {
	if !f.captures || r.err != nil {
		return
	}
	switch f.op {
	case capture:
		m[f.group] = Span{begin, end}
		r.divide(f.inner[0], begin, end, m)
	case choice:
		for _, branch := range f.inner {
			if r.covers(branch, begin, end) {
				r.divide(branch, begin, end, m)
				return
			}
		}
	case repetition:
		r.divideRounds(f, begin, end, m)
	default:
		r.divideSequence(f, begin, end, m)
	}
}

// divideSequence treats neighbors as one part if they have neither groups nor opposite preferences.
func (r *run) divideSequence(f *fragment, begin, end int, m Match) {
	alone := false // the next part has ended a list of such neighbors
	for rest := f.inner; len(rest) > 0 && r.err == nil; {
		n, prefers := 0, preference(0)
		for ; !alone && n < len(rest) && !rest[n].captures && prefers|rest[n].within != longest|shortest; n++ {
			prefers |= rest[n].within
		}
		if alone = n > 0; !alone {
			n, prefers = 1, rest[0].prefers
		}
		middle := end
		exit := rest[n-1].exit
		if n < len(rest) {
			middle = r.share(rest[0].entry, exit, prefers, begin, r.continuations(f, exit, begin, end))
		}
		r.divide(rest[0], begin, middle, m)
		rest, begin = rest[n:], middle
	}
}

// divideRounds finds the last round of a repetition that may have none. A round is only empty if it is the only one.
func (r *run) divideRounds(f *fragment, begin, end int, m Match) {
	body := f.inner[0]
	if begin == end && body.prefers != shortest && r.covers(body, begin, end) {
		r.divide(body, begin, end, m)
	}
	var possible []bool
	for i := 0; begin < end && r.err == nil; i++ {
		if i < len(f.inner) {
			body, possible = f.inner[i], r.continuations(f, f.inner[i].exit, begin, end)
		}
		possible[0] = false
		middle := r.share(body.entry, body.exit, body.prefers, begin, possible)
		if middle == end {
			r.divide(body, begin, end, m)
		}
		possible, begin = possible[middle-begin:], middle
	}
}

func (r *run) covers(f *fragment, begin, end int) bool {
	return r.continuations(f, f.entry, begin, end)[0]
}

// continuations reports for each position from begin to end whether a path leads from a state at that position to the
// exit of a fragment at end.
func (r *run) continuations(f *fragment, state, begin, end int) []bool {
	possible := make([]bool, end-begin+1)
	r.visits += len(possible) / visitWork
	r.begin(backward, f.exit, f.entry, end)
	for more := true; more; more = r.advance(begin) && len(r.past) > 0 {
		possible[r.at-begin] = r.reached(state)
	}
	return possible
}

// share returns the preferred one of the possible positions at which a path from entry at begin reaches exit.
func (r *run) share(entry, exit int, prefers preference, begin int, possible []bool) int {
	end := begin + len(possible) - 1
	best := end
	r.begin(forward, entry, exit, begin)
	for more := true; more; more = r.advance(end) && len(r.past) > 0 {
		if r.reached(exit) && possible[r.at-begin] {
			best = r.at
			if prefers == shortest {
				break
			}
		}
	}
	return best
}
